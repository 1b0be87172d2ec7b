//! Checks that the container engine, its kernel and its images can run nodes at all.

use super::diagnosis::{Diagnosis, MACHINE_NOT_VISIBLE, NO_ENGINE};
use super::facts::Facts;
use joinder_cluster::node::{CAPABILITIES, STATIC_INSTALL_COMMAND};
use joinder_containers::image::host_arch;
use joinder_containers::image::lookup::local_images::{NodeImageChoice, image_reference};

const UNKNOWN_KERNEL: &str = "its kernel is not known";

/// Capabilities by the kernel's numbers (`linux/capability.h`): the engine's default set, and joinder's additions.
pub(super) const REQUIRED_CAPABILITIES: &[(&str, u8)] = &[
    ("CHOWN", 0),
    ("DAC_OVERRIDE", 1),
    ("FOWNER", 3),
    ("FSETID", 4),
    ("KILL", 5),
    ("SETGID", 6),
    ("SETUID", 7),
    ("SETPCAP", 8),
    ("NET_BIND_SERVICE", 10),
    ("NET_ADMIN", 12),
    ("NET_RAW", 13),
    ("SYS_CHROOT", 18),
    ("SYS_PTRACE", 19),
    ("SYS_ADMIN", 21),
    ("MKNOD", 27),
    ("AUDIT_WRITE", 29),
    ("SETFCAP", 31),
    ("SYSLOG", 34),
];

const LAUNCHER_DOCS: &str = "docs/install.md#as-a-container";

/// Checks that the engine answers, and warns if it is rootless or uses nftables.
pub(super) fn check_engine(facts: &Facts) -> Diagnosis {
    let Some(engine) = &facts.engine else {
        let error = facts.engine_error.clone().unwrap_or_default();
        return Diagnosis::from_error(
            &error,
            "start the engine, or name its socket in DOCKER_HOST",
        );
    };

    let description = match &facts.endpoint {
        Some(endpoint) => format!("{} at {endpoint}", engine.describe()),
        None => engine.describe(),
    };
    if engine.host.is_rootless {
        return Diagnosis::warn(
            format!("{description}, rootless: not tested with joinder"),
            "use an engine that runs as root: DOCKER_HOST=unix:///var/run/docker.sock",
        );
    }
    // A node rewrites the iptables rules of the engine's DNS server, as kind's nodes do.
    if engine.host.uses_nftables {
        return Diagnosis::warn(
            format!("{description}, with the nftables firewall backend: nodes may have no DNS"),
            "set \"firewall-backend\" to \"iptables\" in /etc/docker/daemon.json, and restart Docker",
        );
    }
    Diagnosis::ok(description)
}

/// Checks that the engine runs on this machine, judged by the kernel's release, and has the same architecture. The nodes run
/// joinder's own binary as their agent, and their time stamps must come from the same clock.
pub(super) fn check_machine(facts: &Facts) -> Diagnosis {
    let Some(engine) = &facts.engine else {
        return Diagnosis::not_known(NO_ENGINE);
    };
    let Some(local_kernel) = &facts.local_kernel else {
        return Diagnosis::not_known(UNKNOWN_KERNEL);
    };
    let engine_kernel = &engine.host.kernel;
    if engine_kernel.is_empty() {
        return Diagnosis::not_known(UNKNOWN_KERNEL);
    }

    if engine_kernel != local_kernel {
        return Diagnosis::fail(
            format!(
                "another machine or a virtual one, with another clock: its kernel is {engine_kernel}, not {local_kernel}"
            ),
            format!(
                "run joinder on that machine, or use `joinder-in-docker` in its place: {LAUNCHER_DOCS}"
            ),
        );
    }

    let local_arch = host_arch();
    let is_engine_arch_known = !engine.arch.is_empty();
    if is_engine_arch_known && engine.arch != local_arch {
        return Diagnosis::fail(
            format!(
                "its CPU architecture is {}, but this joinder is for {local_arch}",
                engine.arch
            ),
            format!("install joinder for {}", engine.arch),
        );
    }
    Diagnosis::ok(format!("this one: Linux {engine_kernel}, {local_arch}"))
}

/// Warns if joinder is linked dynamically, because its binary is copied into the nodes and must run there.
pub(super) fn check_linking(facts: &Facts) -> Diagnosis {
    if !facts.is_linked_dynamically {
        return Diagnosis::ok("static");
    }
    Diagnosis::warn(
        "dynamic: joinder cannot start in images with an older glibc than this machine's, or with none",
        STATIC_INSTALL_COMMAND,
    )
}

/// Checks that the engine manages control groups, without which a kubelet cannot run.
pub(super) fn check_cgroups(facts: &Facts) -> Diagnosis {
    let Some(engine) = &facts.engine else {
        return Diagnosis::not_known(NO_ENGINE);
    };
    let version = engine.cgroup_version.as_str();
    let driver = engine.host.cgroup_driver.as_str();

    let detail = format!("v{version}, driver {driver}");
    if driver == "none" {
        Diagnosis::fail(
            detail,
            "let the engine manage control groups: run it as root, or delegate them to its user (systemd: Delegate=yes)",
        )
    } else if matches!(version, "1" | "2") {
        Diagnosis::ok(detail)
    } else {
        Diagnosis::not_known("the engine does not say")
    }
}

/// Checks that the engine's process has all Linux capabilities that it must grant to a node.
pub(super) fn check_capabilities(facts: &Facts) -> Diagnosis {
    let Some(capability_bits) = facts.capabilities else {
        return Diagnosis::not_known("the engine's process cannot be inspected from here");
    };

    let mut missing = Vec::new();
    for (name, number) in REQUIRED_CAPABILITIES {
        let has_capability = capability_bits & (1 << number) != 0;
        if !has_capability {
            missing.push(*name);
        }
    }
    if missing.is_empty() {
        let beyond_default_set = CAPABILITIES.join(", ");
        return Diagnosis::ok(format!(
            "the engine can grant the default set and {beyond_default_set}"
        ));
    }
    Diagnosis::fail(
        format!("the engine itself lacks {}", missing.join(", ")),
        "start the engine with them; if it runs in a container, start that with `--cap-add` for each one (see docs/reference/platforms.md)",
    )
}

/// Checks that the engine's machine has `/dev/kmsg`.
pub(super) fn check_kmsg(facts: &Facts) -> Diagnosis {
    match facts.has_kmsg {
        None => Diagnosis::not_known(MACHINE_NOT_VISIBLE),
        Some(true) => Diagnosis::ok("there"),
        Some(false) => Diagnosis::fail(
            "missing; the kubelet exits without it",
            "sudo mknod -m 600 /dev/kmsg c 1 11",
        ),
    }
}

/// Checks that the default node image is in the engine, and warns if it has to be pulled.
pub(super) fn check_image(facts: &Facts) -> Diagnosis {
    match &facts.image {
        // The image was not looked up, because the engine cannot be reached.
        None => Diagnosis::not_known(NO_ENGINE),
        // `PresentByName` has the right name but another digest, for example because it came from a mirror.
        Some(Ok(NodeImageChoice::Present(image) | NodeImageChoice::PresentByName(image))) => {
            Diagnosis::ok(image_reference(image))
        }
        Some(Ok(NodeImageChoice::ToPull(image))) => Diagnosis::warn(
            format!("not in the engine yet; the first run pulls {image}"),
            "without access to a registry: joinder build node-image",
        ),
        Some(Err(error)) => Diagnosis::from_error(error, "joinder build node-image"),
    }
}
