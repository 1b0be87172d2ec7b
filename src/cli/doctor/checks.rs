//! The checks: pure functions from facts to a verdict, each with what was found and how to fix it.

use serde::Serialize;

use super::facts::Facts;
use crate::cluster;
use crate::cluster::node::{CAPABILITIES, STATIC_INSTALL_COMMAND};
use crate::engine::label;
use crate::image::host_arch;
use crate::image::lookup::local_images::{NodeImageChoice, image_reference};

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// Free memory fell by 2.5 GB while three control planes joined. The measurements for this and the values below are in
/// docs/results/performance.md.
const MEMORY_PER_NODE: u64 = 850 * MIB;
/// A node's files are little more than joinder's program, but etcd allocates two write-ahead log segments of 64 MB in advance
/// (`SegmentSizeBytes` and its file pipeline), and logs and events need space too.
const DISK_PER_NODE: u64 = 200 * MIB;
/// A node of kind's image has a copy of the component images, and unpacks them. Stand-ins with two releases took 905 to 1,105 MiB.
const DISK_PER_NODE_OF_KIND: u64 = 1024 * MIB;
/// kind's image in the engine.
const DISK_FOR_PULL: u64 = 1024 * MIB;
/// A node's systemd, containerd, kubelet and pods used 24; the limit applies to all processes of root together.
const INOTIFY_INSTANCES_PER_NODE: u64 = 25;
/// On cgroup v2, containerd opens one more per container (`MemoryEventFD` in containerd/cgroups): 14 on a control-plane node
/// with CoreDNS, plus one for the node itself.
const INOTIFY_INSTANCES_PER_NODE_V2: u64 = 40;
/// In use on a machine without nodes.
const INOTIFY_INSTANCES_BASE: u64 = 10;
/// A node's processes used 210 watches, mostly for cgroups and mounted volumes; more pods need more.
const INOTIFY_WATCHES_PER_NODE: u64 = 500;
/// All processes of a node together had 880 files open.
const FILES_PER_NODE: u64 = 2000;
/// joinder's connections to the engine.
const JOINDER_FILES_BASE: u64 = 64;
/// joinder's connections to each node.
const JOINDER_FILES_PER_NODE: u64 = 8;
/// A container's processes inherit the engine's limit; etcd and kube-apiserver need a file for each connection.
const CONTAINER_FILES: u64 = 4096;

/// The file in which fixes keep the kernel's settings for the next boot.
const SYSCTL_FILE: &str = "/etc/sysctl.d/99-joinder.conf";

/// Capabilities by the kernel's numbers (`linux/capability.h`): the engine's default set, and joinder's additions.
const CAPABILITY_NUMBERS: &[(&str, u8)] = &[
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

/// The engine may run in a virtual machine, or not at all.
const MACHINE_NOT_VISIBLE: &str = "the engine's machine cannot be inspected from here";
const NO_ENGINE: &str = "the engine does not answer";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    Ok,
    /// Runs may fail.
    Warn,
    /// Runs will fail.
    Fail,
    /// It cannot be checked from here.
    NotKnown,
}

impl Verdict {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "fail",
            Self::NotKnown => "not known",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) verdict: Verdict,
    /// What was found.
    #[serde(rename = "saw")]
    pub(super) detail: String,
    /// How to fix it, as a command if possible.
    pub(super) fix: Option<String>,
}

/// A [`Check`] without its name.
struct Diagnosis {
    verdict: Verdict,
    detail: String,
    fix: Option<String>,
}

impl Diagnosis {
    fn ok(detail: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Ok,
            detail: detail.into(),
            fix: None,
        }
    }

    fn not_known(reason: &str) -> Self {
        Self {
            verdict: Verdict::NotKnown,
            detail: reason.into(),
            fix: None,
        }
    }

    fn warn(detail: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Warn,
            detail: detail.into(),
            fix: Some(fix.into()),
        }
    }

    fn fail(detail: impl Into<String>, fix: impl Into<String>) -> Self {
        Self {
            verdict: Verdict::Fail,
            detail: detail.into(),
            fix: Some(fix.into()),
        }
    }

    /// A failure whose fix is the hint in an error's message, if that has one.
    fn from_error(message: &str, default_fix: &str) -> Self {
        match message.split_once("\nhint: ") {
            Some((detail, hint)) => Self::fail(detail, hint),
            None => Self::fail(message, default_fix),
        }
    }

    fn named(self, name: &'static str) -> Check {
        Check {
            name,
            verdict: self.verdict,
            detail: self.detail,
            fix: self.fix,
        }
    }
}

/// In the order in which to fix them.
pub(super) fn run_all_checks(facts: &Facts) -> Vec<Check> {
    vec![
        check_engine(facts).named("engine"),
        check_machine(facts).named("engine's machine"),
        check_linking(facts).named("linking"),
        check_cgroups(facts).named("cgroups"),
        check_capabilities(facts).named("capabilities"),
        check_kmsg(facts).named("/dev/kmsg"),
        check_image(facts).named("images"),
        check_memory(facts).named("memory"),
        check_disk(facts).named("disk"),
        check_inotify_instances(facts).named("inotify instances"),
        check_inotify_watches(facts).named("inotify watches"),
        check_system_files(facts).named("open files"),
        check_joinder_files(facts).named("joinder's open files"),
        check_container_files(facts).named("a container's open files"),
        check_subnets(facts).named("subnets"),
        check_proxies(facts).named("proxy variables"),
    ]
}

/// The failed checks that no retry and no end of another program can cure. etcd alone needs less than Kubernetes.
pub(super) fn blocking_failures(facts: &Facts, has_kubernetes: bool) -> Vec<Check> {
    let mut checks = vec![check_machine(facts).named("engine's machine")];
    if has_kubernetes {
        let without_other_programs = Facts {
            inotify_in_use: 0,
            ..facts.clone()
        };
        checks.extend([
            check_cgroups(facts).named("cgroups"),
            check_capabilities(facts).named("capabilities"),
            check_kmsg(facts).named("/dev/kmsg"),
            check_inotify_instances(&without_other_programs).named("inotify instances"),
        ]);
    }

    checks.retain(|check| check.verdict == Verdict::Fail);
    checks
}

/// The check of inotify instances, as a warning before nodes are made.
pub(super) fn inotify_warning(facts: &Facts) -> Option<String> {
    let Diagnosis {
        verdict: Verdict::Fail,
        detail,
        fix: Some(fix),
    } = check_inotify_instances(facts)
    else {
        return None;
    };
    Some(format!(
        "too few inotify instances for this cluster ({detail}): kubelets may keep restarting. To raise the limit: {fix}"
    ))
}

fn check_engine(facts: &Facts) -> Diagnosis {
    let Some(engine) = &facts.engine else {
        let error = facts.engine_error.as_deref().unwrap_or_default();
        return Diagnosis::from_error(error, "start the engine, or name its socket in DOCKER_HOST");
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
    Diagnosis::ok(description)
}

/// Nodes run joinder itself, and share its clock.
fn check_machine(facts: &Facts) -> Diagnosis {
    let Some(engine) = &facts.engine else {
        return Diagnosis::not_known(NO_ENGINE);
    };
    let kernel = &engine.host.kernel;
    let local_kernel = match &facts.local_kernel {
        Some(local_kernel) if !kernel.is_empty() => local_kernel,
        _ => return Diagnosis::not_known("its kernel is not known"),
    };

    if kernel != local_kernel {
        let launcher_docs = concat!(
            env!("CARGO_PKG_REPOSITORY"),
            "/blob/main/docs/install.md#as-a-container"
        );
        return Diagnosis::fail(
            format!(
                "another machine or a virtual one, with another clock: its kernel is {kernel}, not {local_kernel}"
            ),
            format!(
                "run joinder on that machine, or use `joinder-in-docker` in its place: {launcher_docs}"
            ),
        );
    }

    let local_arch = host_arch();
    if !engine.arch.is_empty() && engine.arch != local_arch {
        return Diagnosis::fail(
            format!(
                "its processor is {}, but this joinder is for {local_arch}",
                engine.arch
            ),
            format!("install joinder for {}", engine.arch),
        );
    }
    Diagnosis::ok(format!("this one: Linux {kernel}, {local_arch}"))
}

fn check_linking(facts: &Facts) -> Diagnosis {
    if !facts.is_dynamic {
        return Diagnosis::ok("static");
    }
    Diagnosis::warn(
        "dynamic: joinder cannot start in images with an older glibc than this machine's, or with none",
        STATIC_INSTALL_COMMAND,
    )
}

fn check_cgroups(facts: &Facts) -> Diagnosis {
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

fn check_capabilities(facts: &Facts) -> Diagnosis {
    let Some(capability_bits) = facts.capabilities else {
        return Diagnosis::not_known("the engine's process cannot be inspected from here");
    };

    let mut missing = Vec::new();
    for (name, number) in CAPABILITY_NUMBERS {
        if capability_bits & (1 << number) == 0 {
            missing.push(*name);
        }
    }
    if missing.is_empty() {
        return Diagnosis::ok(format!(
            "the engine can grant the default set and {}",
            CAPABILITIES.join(", ")
        ));
    }
    Diagnosis::fail(
        format!("the engine itself lacks {}", missing.join(", ")),
        "start the engine with them; if it runs in a container, start that with `--cap-add` for each one (see docs/reference/platforms.md)",
    )
}

fn check_kmsg(facts: &Facts) -> Diagnosis {
    match facts.has_kmsg {
        None => Diagnosis::not_known(MACHINE_NOT_VISIBLE),
        Some(true) => Diagnosis::ok("there"),
        Some(false) => Diagnosis::fail(
            "missing; the kubelet exits without it",
            "sudo mknod -m 600 /dev/kmsg c 1 11",
        ),
    }
}

fn check_image(facts: &Facts) -> Diagnosis {
    match &facts.image {
        None => Diagnosis::not_known(NO_ENGINE),
        Some(Ok(NodeImageChoice::Present(image) | NodeImageChoice::PresentByName(image))) => {
            Diagnosis::ok(image_reference(image))
        }
        Some(Ok(NodeImageChoice::ToPull(image))) => Diagnosis::warn(
            format!("not built yet; the engine will pull {image}"),
            "without access to a registry: joinder build node-image",
        ),
        Some(Err(error)) => Diagnosis::from_error(error, "joinder build node-image"),
    }
}

fn check_memory(facts: &Facts) -> Diagnosis {
    let needed = MEMORY_PER_NODE * facts.nodes;
    check_amount(
        facts.available_memory,
        needed,
        format_bytes,
        "stop other programs, or use fewer nodes",
    )
}

fn check_disk(facts: &Facts) -> Diagnosis {
    let needed = match &facts.image {
        Some(Ok(NodeImageChoice::ToPull(_))) => DISK_PER_NODE_OF_KIND * facts.nodes + DISK_FOR_PULL,
        Some(Ok(NodeImageChoice::Present(image) | NodeImageChoice::PresentByName(image)))
            if !image.labels.contains_key(label::IMAGE) =>
        {
            DISK_PER_NODE_OF_KIND * facts.nodes
        }
        _ => DISK_PER_NODE * facts.nodes,
    };
    let fix = "joinder gc; docker system prune (see `docker system df` first), or move the engine's data-root";
    check_amount(facts.free_disk, needed, format_bytes, fix)
}

fn check_inotify_instances(facts: &Facts) -> Diagnosis {
    let per_node = match &facts.engine {
        Some(engine) if engine.cgroup_version == "2" => INOTIFY_INSTANCES_PER_NODE_V2,
        _ => INOTIFY_INSTANCES_PER_NODE,
    };
    let needed = INOTIFY_INSTANCES_BASE + per_node * facts.nodes;
    let available = facts
        .inotify_limit
        .map(|limit| limit.saturating_sub(facts.inotify_in_use));

    let fix = sysctl_command("fs.inotify.max_user_instances", (4 * needed).max(8192));
    check_amount(available, needed, format_count, &fix)
}

fn check_inotify_watches(facts: &Facts) -> Diagnosis {
    let needed = INOTIFY_WATCHES_PER_NODE * facts.nodes;
    let fix = sysctl_command("fs.inotify.max_user_watches", needed.max(524_288));
    check_amount(facts.inotify_watches, needed, format_count, &fix)
}

fn check_system_files(facts: &Facts) -> Diagnosis {
    let needed = FILES_PER_NODE * facts.nodes;
    let fix = sysctl_command("fs.file-max", (10 * needed).max(1_000_000));
    check_amount(facts.files_left, needed, format_count, &fix)
}

fn check_joinder_files(facts: &Facts) -> Diagnosis {
    if facts.joinder_file_limit.is_none() {
        return Diagnosis::not_known("/proc/self/limits does not say");
    }

    let needed = JOINDER_FILES_BASE + JOINDER_FILES_PER_NODE * facts.nodes;
    let fix = format!("ulimit -n {}", (4 * needed).max(1024));
    check_amount(facts.joinder_file_limit, needed, format_count, &fix)
}

fn check_container_files(facts: &Facts) -> Diagnosis {
    let fix = "raise the engine's limit: LimitNOFILE=1048576 in its systemd unit, or `ulimit -n 1048576` before dockerd";
    check_amount(facts.engine_file_limit, CONTAINER_FILES, format_count, fix)
}

fn check_subnets(facts: &Facts) -> Diagnosis {
    let Some(free) = facts.free_subnets else {
        return Diagnosis::not_known(NO_ENGINE);
    };

    let detail = format!("{free} of 256 in {} are free", cluster::NETWORK_RANGE);
    match free {
        0 => Diagnosis::fail(
            detail,
            "joinder gc; docker network prune; or set another `subnet` for the cluster",
        ),
        1..=8 => Diagnosis::warn(detail, "joinder gc; docker network prune"),
        _ => Diagnosis::ok(detail),
    }
}

fn check_proxies(facts: &Facts) -> Diagnosis {
    if facts.proxy_variables.is_empty() {
        return Diagnosis::ok("no proxy set");
    }
    let variables = facts.proxy_variables.join(", ");
    if facts.no_proxy.split(',').any(covers_cluster_subnets) {
        return Diagnosis::ok(format!(
            "{variables} set; NO_PROXY contains the clusters' subnets"
        ));
    }

    let mut no_proxy = vec!["localhost", "127.0.0.1", cluster::NETWORK_RANGE];
    if !facts.no_proxy.is_empty() {
        no_proxy.insert(0, &facts.no_proxy);
    }
    Diagnosis::warn(
        format!(
            "{variables} set, but NO_PROXY lacks the clusters' subnets: kubectl with an internal kubeconfig, and commands in workflows, would use the proxy"
        ),
        format!("export NO_PROXY={}", no_proxy.join(",")),
    )
}

fn covers_cluster_subnets(no_proxy_entry: &str) -> bool {
    if no_proxy_entry.trim() == "*" {
        return true;
    }
    match (
        cluster::parse_address_range(no_proxy_entry),
        cluster::parse_address_range(cluster::NETWORK_RANGE),
    ) {
        (Some((entry_start, entry_end)), Some((clusters_start, clusters_end))) => {
            entry_start <= clusters_start && clusters_end <= entry_end
        }
        _ => false,
    }
}

/// Fails below `needed`, and warns below 1.5 times that.
fn check_amount(
    available: Option<u64>,
    needed: u64,
    format_amount: fn(u64) -> String,
    fix: &str,
) -> Diagnosis {
    let Some(available) = available else {
        return Diagnosis::not_known(MACHINE_NOT_VISIBLE);
    };

    let detail = format!(
        "{}, needed {}",
        format_amount(available),
        format_amount(needed)
    );
    if available < needed {
        Diagnosis::fail(detail, fix)
    } else if available < needed + needed / 2 {
        Diagnosis::warn(detail, fix)
    } else {
        Diagnosis::ok(detail)
    }
}

fn format_bytes(bytes: u64) -> String {
    if bytes < GIB {
        return format!("{} MiB", bytes / MIB);
    }
    let tenths = bytes % GIB * 10 / GIB;
    format!("{}.{tenths} GiB", bytes / GIB)
}

/// A practically unlimited value is not printed with its nineteen digits.
fn format_count(count: u64) -> String {
    if count > u64::from(u32::MAX) {
        "unlimited".into()
    } else {
        count.to_string()
    }
}

/// Changes a setting of the kernel now and at each boot. `sysctl -w` prints a line in the file's format.
fn sysctl_command(setting: &str, value: u64) -> String {
    format!("sudo sysctl -w {setting}={value} | sudo tee -a {SYSCTL_FILE}")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::engine::api::EngineHost;
    use crate::engine::{EngineInfo, Image};

    /// A machine that passes all checks.
    fn healthy() -> Facts {
        let host = EngineHost {
            kernel: "6.1".into(),
            data_dir: "/var/lib/docker".into(),
            cgroup_driver: "cgroupfs".into(),
            ..EngineHost::default()
        };
        let engine = EngineInfo {
            name: "Docker 20.10".into(),
            api_version: "1.41".into(),
            cgroup_version: "1".into(),
            arch: host_arch().into(),
            host,
        };
        let image = Image {
            id: "sha256:0".into(),
            tags: vec!["joinder/node:v1.36.3-etcd3.6.16".into()],
            labels: label::from_pairs([(label::IMAGE, "node")]),
            ..Image::default()
        };

        Facts {
            nodes: 3,
            engine: Some(engine),
            local_kernel: Some("6.1".into()),
            capabilities: Some(u64::MAX),
            inotify_limit: Some(8192),
            inotify_watches: Some(524_288),
            files_left: Some(u64::MAX),
            joinder_file_limit: Some(1024),
            engine_file_limit: Some(1_048_576),
            free_disk: Some(100 * GIB),
            available_memory: Some(16 * GIB),
            free_subnets: Some(256),
            has_kmsg: Some(true),
            image: Some(Ok(NodeImageChoice::Present(image))),
            ..Facts::default()
        }
    }

    fn facts_with(change: impl FnOnce(&mut Facts)) -> Facts {
        let mut facts = healthy();
        change(&mut facts);
        facts
    }

    fn engine_with(change: impl FnOnce(&mut EngineInfo)) -> Facts {
        facts_with(|facts| change(facts.engine.as_mut().expect("an engine")))
    }

    fn blocking_names(facts: &Facts, has_kubernetes: bool) -> Vec<&'static str> {
        blocking_failures(facts, has_kubernetes)
            .iter()
            .map(|check| check.name)
            .collect()
    }

    fn names_with_verdict(facts: &Facts, verdict: Verdict) -> Vec<&'static str> {
        run_all_checks(facts)
            .iter()
            .filter(|check| check.verdict == verdict)
            .map(|check| check.name)
            .collect()
    }

    #[test]
    fn three_nodes_need_more_than_the_usual_128_inotify_instances_on_cgroup_v2_only() {
        let v1 = Facts {
            inotify_limit: Some(128),
            inotify_in_use: 10,
            ..healthy()
        };
        assert_eq!(inotify_warning(&v1), None);
        assert_eq!(blocking_failures(&v1, true), []);

        let v2 = Facts {
            inotify_limit: Some(128),
            ..engine_with(|engine| engine.cgroup_version = "2".into())
        };
        let fix = "sudo sysctl -w fs.inotify.max_user_instances=8192 | sudo tee -a /etc/sysctl.d/99-joinder.conf";
        assert_eq!(blocking_failures(&v2, true)[0].fix.as_deref(), Some(fix));
        assert_eq!(blocking_failures(&Facts { nodes: 2, ..v2 }, true), []);
    }

    #[test]
    fn instances_that_others_use_only_cause_a_warning() {
        let busy = facts_with(|facts| facts.inotify_in_use = 8190);

        assert!(inotify_warning(&busy).is_some_and(|text| text.contains("(2, needed 85)")));
        assert_eq!(blocking_failures(&busy, true), []);
    }

    #[test]
    fn etcd_alone_is_only_blocked_by_another_machine() {
        let poor = Facts {
            capabilities: Some(0),
            has_kmsg: Some(false),
            inotify_limit: Some(1),
            available_memory: Some(1),
            ..healthy()
        };
        assert_eq!(
            blocking_names(&poor, true),
            ["capabilities", "/dev/kmsg", "inotify instances"]
        );
        assert_eq!(blocking_failures(&poor, false), []);

        let virtual_machine = engine_with(|engine| engine.host.kernel = "6.12-linuxkit".into());
        assert_eq!(
            blocking_names(&virtual_machine, false),
            ["engine's machine"]
        );

        let unknown_kernel = engine_with(|engine| engine.host.kernel.clear());
        assert_eq!(blocking_failures(&unknown_kernel, true), []);
    }

    #[test]
    fn a_healthy_machine_passes_all_checks() {
        for check in run_all_checks(&healthy()) {
            assert_eq!(check.verdict, Verdict::Ok, "{check:?}");
            assert_eq!(check.fix, None, "{check:?}");
        }
    }

    /// A check's name, facts that it finds fault with, and a part of its fix.
    type BadFacts = (&'static str, Facts, &'static str);

    fn failing_engines() -> Vec<BadFacts> {
        let unreachable = Facts {
            engine: None,
            engine_error: Some("cannot reach it: no\nhint: start it".into()),
            ..healthy()
        };
        let no_image = "no node image\nhint: joinder build node-image --kubernetes v1.36.3";
        vec![
            ("engine", unreachable, "start it"),
            (
                "engine's machine",
                engine_with(|engine| engine.host.kernel = "6.12-linuxkit".into()),
                "joinder-in-docker",
            ),
            (
                "engine's machine",
                engine_with(|engine| engine.arch = "s390x".into()),
                "joinder for s390x",
            ),
            (
                "cgroups",
                engine_with(|engine| engine.host.cgroup_driver = "none".into()),
                "Delegate",
            ),
            (
                "capabilities",
                facts_with(|facts| facts.capabilities = Some(!(1 << 21))),
                "--cap-add",
            ),
            (
                "/dev/kmsg",
                facts_with(|facts| facts.has_kmsg = Some(false)),
                "mknod",
            ),
            (
                "images",
                facts_with(|facts| facts.image = Some(Err(no_image.into()))),
                "joinder build node-image --kubernetes v1.36.3",
            ),
        ]
    }

    fn lacking_resources() -> Vec<BadFacts> {
        let too_small_for_kind = Facts {
            free_disk: Some(2 * GIB),
            image: Some(Ok(NodeImageChoice::PresentByName(Image::default()))),
            ..healthy()
        };
        vec![
            (
                "memory",
                facts_with(|facts| facts.available_memory = Some(GIB)),
                "fewer nodes",
            ),
            (
                "disk",
                facts_with(|facts| facts.free_disk = Some(500 * MIB)),
                "prune",
            ),
            ("disk", too_small_for_kind, "prune"),
            (
                "inotify instances",
                facts_with(|facts| facts.inotify_limit = Some(16)),
                "sysctl -w fs.inotify.max_user_instances=",
            ),
            (
                "inotify watches",
                facts_with(|facts| facts.inotify_watches = Some(16)),
                "sysctl -w fs.inotify.max_user_watches=",
            ),
            (
                "open files",
                facts_with(|facts| facts.files_left = Some(100)),
                "sysctl -w fs.file-max=",
            ),
            (
                "joinder's open files",
                facts_with(|facts| facts.joinder_file_limit = Some(20)),
                "ulimit -n",
            ),
            (
                "a container's open files",
                facts_with(|facts| facts.engine_file_limit = Some(1024)),
                "LimitNOFILE",
            ),
            (
                "subnets",
                facts_with(|facts| facts.free_subnets = Some(0)),
                "joinder gc",
            ),
        ]
    }

    fn risky_machines() -> Vec<BadFacts> {
        let published = NodeImageChoice::ToPull("kindest/node:x".into());
        let with_proxy = Facts {
            proxy_variables: vec!["HTTPS_PROXY"],
            no_proxy: "localhost,10.96.0.0/12".into(),
            ..healthy()
        };
        vec![
            (
                "engine",
                engine_with(|engine| engine.host.is_rootless = true),
                "DOCKER_HOST",
            ),
            (
                "linking",
                facts_with(|facts| facts.is_dynamic = true),
                "+crt-static",
            ),
            (
                "images",
                facts_with(|facts| facts.image = Some(Ok(published))),
                "joinder build node-image",
            ),
            (
                "memory",
                facts_with(|facts| facts.available_memory = Some(3 * GIB)),
                "fewer nodes",
            ),
            (
                "subnets",
                facts_with(|facts| facts.free_subnets = Some(3)),
                "joinder gc",
            ),
            (
                "proxy variables",
                with_proxy,
                "export NO_PROXY=localhost,10.96.0.0/12,localhost,127.0.0.1,10.213.0.0/16",
            ),
        ]
    }

    #[test]
    fn each_check_fails_where_its_fact_is_bad_and_says_what_to_do() {
        let mut tested_names = BTreeSet::new();
        for (verdict, table) in [
            (Verdict::Fail, failing_engines()),
            (Verdict::Fail, lacking_resources()),
            (Verdict::Warn, risky_machines()),
        ] {
            for (name, facts, expected_fix) in table {
                let mut checks = run_all_checks(&facts);
                checks.retain(|check| check.name == name);
                assert_eq!(checks.len(), 1, "{name}");

                let check = &checks[0];
                assert_eq!(check.verdict, verdict, "{check:?}");
                assert!(
                    check
                        .fix
                        .as_ref()
                        .is_some_and(|fix| fix.contains(expected_fix)),
                    "{check:?}"
                );
                tested_names.insert(name);
            }
        }

        let all_names = run_all_checks(&healthy())
            .iter()
            .map(|check| check.name)
            .collect();
        assert_eq!(
            tested_names, all_names,
            "each check has a case in which it is not fine"
        );
    }

    #[test]
    fn what_cannot_be_seen_is_not_known_and_never_fine() {
        let without_engine = Facts {
            nodes: 3,
            engine_error: Some("no".into()),
            local_kernel: Some("6.1".into()),
            ..Facts::default()
        };

        assert_eq!(
            names_with_verdict(&without_engine, Verdict::Ok),
            ["linking", "proxy variables"]
        );
    }

    #[test]
    fn more_nodes_need_more() {
        assert_eq!(names_with_verdict(&healthy(), Verdict::Fail), [""; 0]);

        let failures = names_with_verdict(&facts_with(|facts| facts.nodes = 200), Verdict::Fail);
        assert!(failures.len() >= 2, "{failures:?}");
    }

    #[test]
    fn a_no_proxy_that_has_the_subnets_is_fine() {
        for no_proxy in ["*", "10.0.0.0/8", "localhost, 10.213.0.0/16"] {
            let facts = Facts {
                proxy_variables: vec!["http_proxy"],
                no_proxy: no_proxy.into(),
                ..healthy()
            };
            assert_eq!(check_proxies(&facts).verdict, Verdict::Ok, "{no_proxy}");
        }
    }

    #[test]
    fn the_capabilities_of_a_node_all_have_a_number() {
        for capability in CAPABILITIES {
            assert!(
                CAPABILITY_NUMBERS
                    .iter()
                    .any(|(name, _)| name == capability),
                "{capability}"
            );
        }
    }
}
