//! The key `once`: a repeated task only gets the faults that earlier attempts have not reached.

use std::num::NonZeroU32;

use super::workflow_keys::{Fault, Trigger};

/// `was_injected` gets the ID of a fault.
pub fn remaining_faults(faults: &[Fault], was_injected: impl Fn(&str) -> bool) -> Vec<Fault> {
    let mut left_out: Vec<&Trigger> = Vec::new();
    let mut remaining = Vec::new();
    for fault in faults {
        if fault.once && was_injected(&fault.id) {
            left_out.push(&fault.on);
            continue;
        }

        let mut fault = fault.clone();
        for earlier in &left_out {
            if fault.on.counts_call_of(earlier) {
                fault.on.nth = NonZeroU32::new(fault.on.occurrence() - 1);
            }
        }
        remaining.push(fault);
    }
    remaining
}

impl Trigger {
    fn counts_call_of(&self, other: &Self) -> bool {
        self.call().is_some()
            && self.call() == other.call()
            && self.since == other.since
            && self.node == other.node
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(id: &str, call: &str, nth: u32, once: bool) -> Fault {
        let fault = serde_json::json!({"id": id, "once": once, "on": {"one of": {"call": call}, "nth": nth}, "do": {"refuse": {}}});
        serde_json::from_value(fault).expect("a fault")
    }

    #[test]
    fn an_injected_fault_is_left_out_and_only_later_faults_of_its_call_move_up() {
        let faults = [
            refusal("injected", "list nodes", 1, true),
            refusal("same call", "list nodes", 3, true),
            refusal("other call", "list pods", 3, true),
            refusal("injected, but not once", "get nodes", 1, false),
        ];

        let remaining = remaining_faults(&faults, |id| id.starts_with("injected"));

        let occurrences: Vec<_> = remaining
            .iter()
            .map(|fault| (fault.id.as_str(), fault.on.occurrence()))
            .collect();
        assert_eq!(
            occurrences,
            [
                ("same call", 2),
                ("other call", 3),
                ("injected, but not once", 1)
            ]
        );
    }
}
