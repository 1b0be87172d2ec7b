//! Decides whether the process that owns an object has ended. Several machines may share one engine.
//!
//! Only what has certainly ended is removed. The form of the owner's label is fixed, because released versions remove what they
//! cannot parse.

use jiff::Timestamp;

use super::api::Container;
use super::label::{self, Labels};
use joinder_system::owner::{Liveness, Owner, Uncertainty, boot_time, machine_fingerprint};

/// The states of a container without processes.
const STOPPED_STATES: [&str; 4] = ["created", "exited", "stopped", "dead"];

/// Finds out whether the joinder process that created an object with these labels, its owner, is still running.
/// Returns `None` if the labels name no owner.
///
/// `containers` must include all containers of that owner.
pub fn owner_liveness(labels: &Labels, containers: &[Container]) -> Option<Liveness> {
    let owner = labels.get(label::OWNER)?;
    let has_active_container = containers
        .iter()
        .filter(|container| container.labels.get(label::OWNER) == Some(owner))
        .any(is_active);

    let machine = Machine {
        fingerprint: machine_fingerprint(),
        boot_time: boot_time(),
    };
    Some(machine.judge_owner(owner, labels, has_active_container))
}

fn is_active(container: &Container) -> bool {
    !STOPPED_STATES.contains(&container.state.as_str())
}

/// The machine on which an object was created.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    ThisMachine,
    OtherMachine,
    /// The object or this machine has no fingerprint.
    Unknown,
}

/// The machine that this process runs on.
struct Machine {
    fingerprint: Option<String>,
    boot_time: Option<Timestamp>,
}

impl Machine {
    /// Decides whether the joinder process that has created a Docker object, its owner, still runs. `owner` identifies
    /// that process, `labels` are those of the object, and `has_active_container` says whether any container of the
    /// owner still runs.
    ///
    /// This machine's process table is asked first. But several machines may share one Docker engine, so its answer is
    /// corrected by what the labels say about the owner's machine.
    fn judge_owner(&self, owner: &str, labels: &Labels, has_active_container: bool) -> Liveness {
        let Ok(owner_process) = owner.parse::<Owner>() else {
            return Liveness::Unknown(Uncertainty::Unidentified);
        };

        let liveness = owner_process.liveness();

        // An owner from another kernel ran on another machine, or on this one before a restart, which has ended it.
        let is_from_other_kernel = liveness == Liveness::Unknown(Uncertainty::OtherKernel);
        if is_from_other_kernel && self.was_restarted_since_creating(labels, has_active_container) {
            return Liveness::Ended;
        }

        // Virtual machines from one snapshot look like one kernel, so an owner that is missing here may run on another
        // of them.
        let is_missing_here = liveness == Liveness::Ended;
        if is_missing_here && self.origin_of(labels) == Origin::OtherMachine {
            return Liveness::Unknown(Uncertainty::OtherKernel);
        }
        liveness
    }

    /// Whether this machine has created the object with these labels, and was restarted since.
    ///
    /// A clone of this machine can have the same fingerprint. So all containers of the object's owner must be stopped
    /// too, as they would be after a restart.
    fn was_restarted_since_creating(&self, labels: &Labels, has_active_container: bool) -> bool {
        self.origin_of(labels) == Origin::ThisMachine
            && self.has_booted_after(labels)
            && !has_active_container
    }

    /// On which machine an object with these labels was created, according to the fingerprint in them.
    fn origin_of(&self, labels: &Labels) -> Origin {
        let Some(creator) = labels.get(label::MACHINE) else {
            return Origin::Unknown;
        };
        match &self.fingerprint {
            Some(own) if own == creator => Origin::ThisMachine,
            Some(_) => Origin::OtherMachine,
            None => Origin::Unknown,
        }
    }

    /// Whether this machine was started after the object with these labels was created; `false` if either time is unknown.
    fn has_booted_after(&self, labels: &Labels) -> bool {
        match (label::creation_time(labels), self.boot_time) {
            (Some(created), Some(booted)) => created < booted,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BEFORE_BOOT: &str = "2030-01-01T00:00:00Z";
    const BOOT: &str = "2030-01-02T00:00:00Z";
    const AFTER_BOOT: &str = "2030-01-03T00:00:00Z";
    const UNKNOWN: Liveness = Liveness::Unknown(Uncertainty::OtherKernel);

    fn machine(fingerprint: Option<&str>) -> Machine {
        Machine {
            fingerprint: fingerprint.map(str::to_owned),
            boot_time: BOOT.parse().ok(),
        }
    }

    fn labels(fingerprint: Option<&str>, created: &str) -> Labels {
        let mut labels = label::from_pairs([(label::CREATED, created)]);
        if let Some(fingerprint) = fingerprint {
            labels.insert(label::MACHINE.to_owned(), fingerprint.to_owned());
        }
        labels
    }

    #[test]
    fn another_boot_id_means_a_restart_only_if_everything_fits() {
        for (ours, theirs, created, is_active, liveness) in [
            (Some("a"), Some("a"), BEFORE_BOOT, false, Liveness::Ended),
            (Some("a"), Some("a"), BEFORE_BOOT, true, UNKNOWN),
            (Some("a"), Some("a"), AFTER_BOOT, false, UNKNOWN),
            (Some("a"), Some("a"), "damaged", false, UNKNOWN),
            (Some("a"), Some("b"), BEFORE_BOOT, false, UNKNOWN),
            (Some("a"), None, BEFORE_BOOT, false, UNKNOWN),
            (None, None, BEFORE_BOOT, false, UNKNOWN),
        ] {
            let judged =
                machine(ours).judge_owner("1@1@00000000@1", &labels(theirs, created), is_active);
            assert_eq!(
                judged, liveness,
                "{ours:?} {theirs:?} {created} {is_active}"
            );
        }
    }

    #[test]
    fn our_boot_id_is_enough_unless_the_machine_differs() {
        let current = Owner::current().to_string();
        let (_, rest) = current.split_once('@').expect("several parts");
        let ended = format!("{}@{rest}", i32::MAX);

        for (theirs, liveness) in [
            (None, Liveness::Ended),
            (Some("a"), Liveness::Ended),
            (Some("b"), UNKNOWN),
        ] {
            assert_eq!(
                machine(Some("a")).judge_owner(&ended, &labels(theirs, AFTER_BOOT), true),
                liveness,
                "{theirs:?}"
            );
        }
    }
}
