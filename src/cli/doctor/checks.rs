//! The checks: pure functions from facts to a verdict, each with what was found and how to fix it.

use serde::Serialize;

use crate::cluster;
use crate::cluster::node::{CAPABILITIES, STATIC_INSTALL_COMMAND};
use crate::engine::docker::Endpoint;
use crate::engine::{Engine, label};
use crate::image::arch;
use crate::image::lookup::local_images::{NodeImage, reference};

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
/// joinder's connections to the engine, and to each node.
const OWN_FILES: (u64, u64) = (64, 8);
/// A container's processes inherit the engine's limit; etcd and kube-apiserver need a file for each connection.
const CONTAINER_FILES: u64 = 4096;

/// The file in which fixes keep the kernel's settings for the next boot.
const SYSCTL_FILE: &str = "/etc/sysctl.d/99-joinder.conf";

/// Capabilities by the kernel's numbers (`linux/capability.h`): the engine's default set, and joinder's additions.
const NUMBERS: &[(&str, u8)] = &[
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

/// Everything that was gathered; `None` means unknown.
#[derive(Clone, Debug, Default)]
pub(super) struct Facts {
    /// Number of nodes that the cluster will have.
    pub(super) nodes: u64,
    /// The engine.
    pub(super) engine: Option<Engine>,
    /// Its address, and why it was chosen.
    pub(super) endpoint: Option<Endpoint>,
    /// The release of the kernel that joinder runs on.
    pub(super) own_kernel: Option<String>,
    /// Is joinder linked dynamically?
    pub(super) is_dynamic: bool,
    /// Why the engine cannot be reached.
    pub(super) trouble: String,
    /// The capabilities of the engine's process, as the kernel's bit set.
    pub(super) capabilities: Option<u64>,
    /// `fs.inotify.max_user_instances`.
    pub(super) inotify_limit: Option<u64>,
    /// How many of them the engine's user has, at least.
    pub(super) inotify_in_use: u64,
    /// `fs.inotify.max_user_watches`.
    pub(super) inotify_watches: Option<u64>,
    /// `fs.file-max` minus the open files.
    pub(super) files_left: Option<u64>,
    /// joinder's own limit of open files.
    pub(super) own_files: Option<u64>,
    /// The engine's limit of open files, which containers inherit.
    pub(super) engine_files: Option<u64>,
    /// Free bytes where the engine stores its data.
    pub(super) disk: Option<u64>,
    /// Available memory in bytes.
    pub(super) memory: Option<u64>,
    /// Free subnets for clusters.
    pub(super) subnets: Option<usize>,
    /// Proxy variables that are set: name and value.
    pub(super) proxies: Vec<(String, String)>,
    /// `NO_PROXY` or `no_proxy`.
    pub(super) no_proxy: String,
    /// Does `/dev/kmsg` exist?
    pub(super) kmsg: Option<bool>,
    /// The default node image, or why it is missing.
    pub(super) image: Option<Result<NodeImage, String>>,
}

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Verdict {
    /// Fine.
    Ok,
    /// Runs may fail.
    Warn,
    /// Runs will fail.
    Fail,
    /// It cannot be checked from here.
    NotKnown,
}

impl Verdict {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "fail",
            Self::NotKnown => "not known",
        }
    }
}

/// One check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) verdict: Verdict,
    /// What was found.
    pub(super) saw: String,
    /// How to fix it, as a command if possible.
    pub(super) fix: Option<String>,
}

/// All checks, in the order in which to fix them.
pub(super) fn all(facts: &Facts) -> Vec<Check> {
    let checks = [
        ("engine", engine(facts)),
        ("engine's machine", machine(facts)),
        ("linking", linking(facts)),
        ("cgroups", cgroups(facts)),
        ("capabilities", capabilities(facts)),
        ("/dev/kmsg", kmsg(facts)),
        ("images", image(facts)),
        ("memory", memory(facts)),
        ("disk", disk(facts)),
        ("inotify instances", inotify_instances(facts)),
        ("inotify watches", inotify_watches(facts)),
        ("open files", open_files(facts)),
        ("joinder's open files", own_files(facts)),
        ("a container's open files", container_files(facts)),
        ("subnets", subnets(facts)),
        ("proxy variables", proxies(facts)),
    ];
    checks.map(|(name, check)| Check { name, ..check }).into()
}

/// The failed checks that no retry and no end of another program can cure. etcd alone needs less than Kubernetes.
pub(super) fn blocking(facts: &Facts, has_kubernetes: bool) -> Vec<Check> {
    let mut checks = vec![("engine's machine", machine(facts))];
    if has_kubernetes {
        checks.extend([
            ("cgroups", cgroups(facts)),
            ("capabilities", capabilities(facts)),
            ("/dev/kmsg", kmsg(facts)),
            (
                "inotify instances",
                inotify_instances(&Facts {
                    inotify_in_use: 0,
                    ..facts.clone()
                }),
            ),
        ]);
    }

    checks
        .into_iter()
        .filter(|(_, check)| check.verdict == Verdict::Fail)
        .map(|(name, check)| Check { name, ..check })
        .collect()
}

/// The result of a check, which gets its name from [`all`].
fn check(verdict: Verdict, saw: impl Into<String>) -> Check {
    Check {
        name: "",
        verdict,
        saw: saw.into(),
        fix: None,
    }
}

impl Check {
    fn fix(mut self, fix: impl Into<String>) -> Self {
        if matches!(self.verdict, Verdict::Warn | Verdict::Fail) {
            self.fix = Some(fix.into());
        }
        self
    }
}

fn not_known(why: &str) -> Check {
    check(Verdict::NotKnown, why)
}

/// The engine may run in a virtual machine, or not at all.
const ELSEWHERE: &str = "the engine's machine cannot be inspected from here";

/// Fails below `need`, warns below 1.5 times `need`.
fn amount(has: Option<u64>, need: u64, show: impl Fn(u64) -> String) -> Check {
    let Some(has) = has else {
        return not_known(ELSEWHERE);
    };
    let verdict = if has < need {
        Verdict::Fail
    } else if has < need + need / 2 {
        Verdict::Warn
    } else {
        Verdict::Ok
    };
    check(verdict, format!("{}, needed {}", show(has), show(need)))
}

fn bytes(n: u64) -> String {
    if n < GIB {
        format!("{} MiB", n / MIB)
    } else {
        format!("{}.{} GiB", n / GIB, n % GIB * 10 / GIB)
    }
}

/// A practically unlimited value is not printed with its nineteen digits.
fn count(n: u64) -> String {
    if n > u64::from(u32::MAX) {
        "unlimited".into()
    } else {
        n.to_string()
    }
}

fn engine(facts: &Facts) -> Check {
    let Some(engine) = &facts.engine else {
        let usual = (
            facts.trouble.as_str(),
            "start the engine, or name its socket in DOCKER_HOST",
        );
        let (said, hint) = facts.trouble.split_once("\nhint: ").unwrap_or(usual);
        return check(Verdict::Fail, said).fix(hint);
    };

    let address = facts
        .endpoint
        .as_ref()
        .map(|endpoint| format!(" at {endpoint}"))
        .unwrap_or_default();
    let description = format!("{}{address}", engine.describe());
    if engine.host.rootless {
        return check(
            Verdict::Warn,
            format!("{description}, rootless: not tested with joinder"),
        )
        .fix("use an engine that runs as root: DOCKER_HOST=unix:///var/run/docker.sock");
    }
    check(Verdict::Ok, description)
}

/// Nodes run joinder itself, and share its clock.
fn machine(facts: &Facts) -> Check {
    let Some(engine) = &facts.engine else {
        return not_known("the engine does not answer");
    };
    let (kernel, own_arch) = (&engine.host.kernel, arch());
    let Some(own_kernel) = facts.own_kernel.as_ref().filter(|_| !kernel.is_empty()) else {
        return not_known("its kernel is not known");
    };

    if kernel != own_kernel {
        let launcher = concat!(
            env!("CARGO_PKG_REPOSITORY"),
            "/blob/main/docs/install.md#as-a-container"
        );
        return check(
            Verdict::Fail,
            format!("another machine or a virtual one, with another clock: its kernel is {kernel}, not {own_kernel}"),
        )
        .fix(format!("run joinder on that machine, or use `joinder-in-docker` in its place: {launcher}"));
    }
    if !engine.arch.is_empty() && engine.arch != own_arch {
        return check(
            Verdict::Fail,
            format!(
                "its processor is {}, but this joinder is for {own_arch}",
                engine.arch
            ),
        )
        .fix(format!("install joinder for {}", engine.arch));
    }
    check(Verdict::Ok, format!("this one: Linux {kernel}, {own_arch}"))
}

fn linking(facts: &Facts) -> Check {
    if !facts.is_dynamic {
        return check(Verdict::Ok, "static");
    }
    check(Verdict::Warn, "dynamic: joinder cannot start in images with an older glibc than this machine's, or with none")
        .fix(STATIC_INSTALL_COMMAND)
}

fn cgroups(facts: &Facts) -> Check {
    let Some(engine) = &facts.engine else {
        return not_known("the engine does not answer");
    };
    let saw = format!(
        "v{}, driver {}",
        engine.cgroup_version, engine.host.cgroup_driver
    );
    match (engine.cgroup_version.as_str(), engine.host.cgroup_driver.as_str()) {
        (_, "none") => check(Verdict::Fail, saw)
            .fix("let the engine manage control groups: run it as root, or delegate them to its user (systemd: Delegate=yes)"),
        ("1" | "2", _) => check(Verdict::Ok, saw),
        _ => not_known("the engine does not say"),
    }
}

fn capabilities(facts: &Facts) -> Check {
    let Some(has) = facts.capabilities else {
        return not_known("the engine's process cannot be inspected from here");
    };
    let lacks: Vec<&str> = NUMBERS
        .iter()
        .filter(|(_, bit)| has >> bit & 1 == 0)
        .map(|(name, _)| *name)
        .collect();
    if lacks.is_empty() {
        return check(
            Verdict::Ok,
            format!(
                "the engine can grant the default set and {}",
                CAPABILITIES.join(", ")
            ),
        );
    }
    check(Verdict::Fail, format!("the engine itself lacks {}", lacks.join(", "))).fix(
        "start the engine with them; if it runs in a container, start that with `--cap-add` for each one (see docs/reference/platforms.md)",
    )
}

fn kmsg(facts: &Facts) -> Check {
    match facts.kmsg {
        None => not_known(ELSEWHERE),
        Some(true) => check(Verdict::Ok, "there"),
        Some(false) => check(Verdict::Fail, "missing; the kubelet exits without it")
            .fix("sudo mknod -m 600 /dev/kmsg c 1 11"),
    }
}

fn image(facts: &Facts) -> Check {
    match &facts.image {
        None => not_known("the engine does not answer"),
        Some(Ok(NodeImage::Here(image) | NodeImage::Tagged(image))) => {
            check(Verdict::Ok, reference(image))
        }
        Some(Ok(NodeImage::Published(image))) => check(
            Verdict::Warn,
            format!("not built yet; the engine will pull {image}"),
        )
        .fix("without access to a registry: joinder build node-image"),
        Some(Err(why)) => {
            let (why, fix) = why
                .split_once("\nhint: ")
                .unwrap_or((why, "joinder build node-image"));
            check(Verdict::Fail, why).fix(fix)
        }
    }
}

fn memory(facts: &Facts) -> Check {
    amount(facts.memory, MEMORY_PER_NODE * facts.nodes, bytes)
        .fix("stop other programs, or use fewer nodes")
}

fn disk(facts: &Facts) -> Check {
    let need = match &facts.image {
        Some(Ok(NodeImage::Published(_))) => DISK_PER_NODE_OF_KIND * facts.nodes + DISK_FOR_PULL,
        Some(Ok(NodeImage::Here(image) | NodeImage::Tagged(image)))
            if !image.labels.contains_key(label::IMAGE) =>
        {
            DISK_PER_NODE_OF_KIND * facts.nodes
        }
        _ => DISK_PER_NODE * facts.nodes,
    };
    amount(facts.disk, need, bytes).fix("joinder gc; docker system prune (see `docker system df` first), or move the engine's data-root")
}

fn inotify_instances(facts: &Facts) -> Check {
    let is_v2 = facts
        .engine
        .as_ref()
        .is_some_and(|engine| engine.cgroup_version == "2");
    let each = if is_v2 {
        INOTIFY_INSTANCES_PER_NODE_V2
    } else {
        INOTIFY_INSTANCES_PER_NODE
    };
    let need = INOTIFY_INSTANCES_BASE + each * facts.nodes;
    let left = facts
        .inotify_limit
        .map(|limit| limit.saturating_sub(facts.inotify_in_use));

    amount(left, need, count).fix(sysctl_command(
        "fs.inotify.max_user_instances",
        (4 * need).max(8192),
    ))
}

/// The same check as a warning before nodes are made.
pub(super) fn inotify_warning(facts: &Facts) -> Option<String> {
    let Check {
        verdict: Verdict::Fail,
        saw,
        fix: Some(fix),
        ..
    } = inotify_instances(facts)
    else {
        return None;
    };
    Some(format!(
        "too few inotify instances for this cluster ({saw}): kubelets may keep restarting. To raise the limit: {fix}"
    ))
}

fn inotify_watches(facts: &Facts) -> Check {
    let need = INOTIFY_WATCHES_PER_NODE * facts.nodes;
    amount(facts.inotify_watches, need, count).fix(sysctl_command(
        "fs.inotify.max_user_watches",
        need.max(524_288),
    ))
}

fn open_files(facts: &Facts) -> Check {
    let need = FILES_PER_NODE * facts.nodes;
    amount(facts.files_left, need, count)
        .fix(sysctl_command("fs.file-max", (10 * need).max(1_000_000)))
}

/// Changes a setting of the kernel now and at each boot. `sysctl -w` prints a line in the file's format.
fn sysctl_command(setting: &str, value: u64) -> String {
    format!("sudo sysctl -w {setting}={value} | sudo tee -a {SYSCTL_FILE}")
}

fn own_files(facts: &Facts) -> Check {
    let (base, each) = OWN_FILES;
    let need = base + each * facts.nodes;
    let Some(has) = facts.own_files else {
        return not_known("/proc/self/limits does not say");
    };
    amount(Some(has), need, count).fix(format!("ulimit -n {}", (4 * need).max(1024)))
}

fn container_files(facts: &Facts) -> Check {
    amount(facts.engine_files, CONTAINER_FILES, count)
        .fix("raise the engine's limit: LimitNOFILE=1048576 in its systemd unit, or `ulimit -n 1048576` before dockerd")
}

fn subnets(facts: &Facts) -> Check {
    let saw = |free: usize| format!("{free} of 256 in {} are free", cluster::RANGE);
    match facts.subnets {
        None => not_known("the engine does not answer"),
        Some(0) => check(Verdict::Fail, saw(0))
            .fix("joinder gc; docker network prune; or set another `subnet` for the cluster"),
        Some(few @ 1..=8) => check(Verdict::Warn, saw(few)).fix("joinder gc; docker network prune"),
        Some(free) => check(Verdict::Ok, saw(free)),
    }
}

fn proxies(facts: &Facts) -> Check {
    if facts.proxies.is_empty() {
        return check(Verdict::Ok, "no proxy set");
    }
    let set: Vec<&str> = facts
        .proxies
        .iter()
        .map(|(name, _)| name.as_str())
        .collect();
    let set = set.join(", ");
    let range = cluster::span(cluster::RANGE);
    let covers = |entry: &str| {
        entry.trim() == "*"
            || (cluster::span(entry).zip(range))
                .is_some_and(|(own, all)| own.0 <= all.0 && all.1 <= own.1)
    };
    if facts.no_proxy.split(',').any(covers) {
        return check(
            Verdict::Ok,
            format!("{set} set; NO_PROXY contains the clusters' subnets"),
        );
    }
    let saw = format!(
        "{set} set, but NO_PROXY lacks the clusters' subnets: kubectl with an internal kubeconfig, and commands in workflows, would use the proxy"
    );
    let before = if facts.no_proxy.is_empty() {
        String::new()
    } else {
        format!("{},", facts.no_proxy)
    };
    check(Verdict::Warn, saw).fix(format!(
        "export NO_PROXY={before}localhost,127.0.0.1,{}",
        cluster::RANGE
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Image;
    use crate::engine::api::Host;

    /// A machine that passes all checks.
    fn well() -> Facts {
        let host = Host {
            kernel: "6.1".into(),
            store: "/var/lib/docker".into(),
            cgroup_driver: "cgroupfs".into(),
            ..Host::default()
        };
        Facts {
            nodes: 3,
            engine: Some(Engine {
                name: "Docker 20.10".into(),
                api: "1.41".into(),
                cgroup_version: "1".into(),
                arch: arch().into(),
                host,
            }),
            endpoint: None,
            own_kernel: Some("6.1".into()),
            is_dynamic: false,
            trouble: String::new(),
            capabilities: Some(u64::MAX),
            inotify_limit: Some(8192),
            inotify_in_use: 0,
            inotify_watches: Some(524_288),
            files_left: Some(u64::MAX),
            own_files: Some(1024),
            engine_files: Some(1_048_576),
            disk: Some(100 * GIB),
            memory: Some(16 * GIB),
            subnets: Some(256),
            proxies: Vec::new(),
            no_proxy: String::new(),
            kmsg: Some(true),
            image: Some(Ok(NodeImage::Here(Image {
                id: "sha256:0".into(),
                tags: vec!["joinder/node:v1.36.3-etcd3.6.16".into()],
                labels: label::of([(label::IMAGE, "node")]),
                created: 0,
                arch: String::new(),
            }))),
        }
    }

    fn engine_with(change: impl FnOnce(&mut Engine)) -> Facts {
        let mut facts = well();
        if let Some(engine) = &mut facts.engine {
            change(engine);
        }
        facts
    }

    fn blocking_names(facts: &Facts, has_kubernetes: bool) -> Vec<&'static str> {
        blocking(facts, has_kubernetes)
            .iter()
            .map(|check| check.name)
            .collect()
    }

    #[test]
    fn three_nodes_need_more_than_the_usual_128_inotify_instances_on_cgroup_v2_only() {
        let v1 = Facts {
            inotify_limit: Some(128),
            inotify_in_use: 10,
            ..well()
        };
        assert_eq!(
            (inotify_warning(&v1), blocking(&v1, true)),
            (None, Vec::new())
        );

        let v2 = Facts {
            inotify_limit: Some(128),
            ..engine_with(|e| e.cgroup_version = "2".into())
        };
        let fix = "sudo sysctl -w fs.inotify.max_user_instances=8192 | sudo tee -a /etc/sysctl.d/99-joinder.conf";
        assert_eq!(blocking(&v2, true)[0].fix.as_deref(), Some(fix));
        assert_eq!(blocking(&Facts { nodes: 2, ..v2 }, true), []);
    }

    #[test]
    fn instances_that_others_use_only_cause_a_warning() {
        let busy = Facts {
            inotify_in_use: 8190,
            ..well()
        };
        assert!(inotify_warning(&busy).is_some_and(|text| text.contains("(2, needed 85)")));
        assert_eq!(blocking(&busy, true), []);
    }

    #[test]
    fn etcd_alone_is_only_blocked_by_another_machine() {
        let poor = Facts {
            capabilities: Some(0),
            kmsg: Some(false),
            inotify_limit: Some(1),
            memory: Some(1),
            ..well()
        };
        assert_eq!(
            blocking_names(&poor, true),
            ["capabilities", "/dev/kmsg", "inotify instances"]
        );
        assert_eq!(blocking(&poor, false), []);

        assert_eq!(
            blocking_names(
                &engine_with(|e| e.host.kernel = "6.12-linuxkit".into()),
                false
            ),
            ["engine's machine"]
        );
        assert_eq!(blocking(&engine_with(|e| e.host.kernel.clear()), true), []);
    }

    #[test]
    fn on_a_machine_where_all_is_well_all_is_ok() {
        for check in all(&well()) {
            assert_eq!(
                (check.verdict, &check.fix),
                (Verdict::Ok, &None),
                "{check:?}"
            );
        }
    }

    #[test]
    fn each_check_fails_where_its_fact_is_bad_and_says_what_to_do() {
        let proxy = || vec![("HTTPS_PROXY".to_owned(), "http://proxy:3128".to_owned())];
        let cases: Vec<(&str, Verdict, Facts, &str)> = vec![
            (
                "engine",
                Verdict::Fail,
                Facts {
                    engine: None,
                    trouble: "cannot reach it: no\nhint: start it".into(),
                    ..well()
                },
                "start it",
            ),
            (
                "engine",
                Verdict::Warn,
                engine_with(|e| e.host.rootless = true),
                "DOCKER_HOST",
            ),
            (
                "engine's machine",
                Verdict::Fail,
                engine_with(|e| e.host.kernel = "6.12-linuxkit".into()),
                "joinder-in-docker",
            ),
            (
                "engine's machine",
                Verdict::Fail,
                engine_with(|e| e.arch = "s390x".into()),
                "joinder for s390x",
            ),
            (
                "linking",
                Verdict::Warn,
                Facts {
                    is_dynamic: true,
                    ..well()
                },
                "+crt-static",
            ),
            (
                "cgroups",
                Verdict::Fail,
                engine_with(|e| e.host.cgroup_driver = "none".into()),
                "Delegate",
            ),
            (
                "capabilities",
                Verdict::Fail,
                Facts {
                    capabilities: Some(!(1 << 21)),
                    ..well()
                },
                "--cap-add",
            ),
            (
                "/dev/kmsg",
                Verdict::Fail,
                Facts {
                    kmsg: Some(false),
                    ..well()
                },
                "mknod",
            ),
            (
                "images",
                Verdict::Fail,
                Facts {
                    image: Some(Err(
                        "no node image\nhint: joinder build node-image --kubernetes v1.36.3".into(),
                    )),
                    ..well()
                },
                "joinder build node-image --kubernetes v1.36.3",
            ),
            (
                "images",
                Verdict::Warn,
                Facts {
                    image: Some(Ok(NodeImage::Published("kindest/node:x".into()))),
                    ..well()
                },
                "joinder build node-image",
            ),
            (
                "memory",
                Verdict::Fail,
                Facts {
                    memory: Some(GIB),
                    ..well()
                },
                "fewer nodes",
            ),
            (
                "memory",
                Verdict::Warn,
                Facts {
                    memory: Some(3 * GIB),
                    ..well()
                },
                "fewer nodes",
            ),
            (
                "disk",
                Verdict::Fail,
                Facts {
                    disk: Some(500 * MIB),
                    ..well()
                },
                "prune",
            ),
            (
                "disk",
                Verdict::Fail,
                Facts {
                    disk: Some(2 * GIB),
                    image: Some(Ok(NodeImage::Tagged(Image::default()))),
                    ..well()
                },
                "prune",
            ),
            (
                "inotify instances",
                Verdict::Fail,
                Facts {
                    inotify_limit: Some(16),
                    ..well()
                },
                "sysctl -w fs.inotify.max_user_instances=",
            ),
            (
                "inotify watches",
                Verdict::Fail,
                Facts {
                    inotify_watches: Some(16),
                    ..well()
                },
                "sysctl -w fs.inotify.max_user_watches=",
            ),
            (
                "open files",
                Verdict::Fail,
                Facts {
                    files_left: Some(100),
                    ..well()
                },
                "sysctl -w fs.file-max=",
            ),
            (
                "joinder's open files",
                Verdict::Fail,
                Facts {
                    own_files: Some(20),
                    ..well()
                },
                "ulimit -n",
            ),
            (
                "a container's open files",
                Verdict::Fail,
                Facts {
                    engine_files: Some(1024),
                    ..well()
                },
                "LimitNOFILE",
            ),
            (
                "subnets",
                Verdict::Fail,
                Facts {
                    subnets: Some(0),
                    ..well()
                },
                "joinder gc",
            ),
            (
                "subnets",
                Verdict::Warn,
                Facts {
                    subnets: Some(3),
                    ..well()
                },
                "joinder gc",
            ),
            (
                "proxy variables",
                Verdict::Warn,
                Facts {
                    proxies: proxy(),
                    no_proxy: "localhost,10.96.0.0/12".into(),
                    ..well()
                },
                "export NO_PROXY=localhost,10.96.0.0/12,localhost,127.0.0.1,10.213.0.0/16",
            ),
        ];
        let names: std::collections::BTreeSet<&str> =
            cases.iter().map(|(name, ..)| *name).collect();
        for (name, verdict, facts, fix) in &cases {
            let found: Vec<Check> = all(facts)
                .into_iter()
                .filter(|c| c.verdict != Verdict::Ok && c.name == *name)
                .collect();
            assert_eq!(found.len(), 1, "{name}");
            assert_eq!(found[0].verdict, *verdict, "{:?}", found[0]);
            assert!(
                found[0].fix.as_ref().is_some_and(|f| f.contains(fix)),
                "{:?}",
                found[0]
            );
        }
        assert_eq!(
            names,
            all(&well()).iter().map(|c| c.name).collect(),
            "each check has a case in which it is not fine"
        );
    }

    #[test]
    fn what_cannot_be_seen_is_not_known_and_never_fine() {
        let blind = Facts {
            engine: None,
            trouble: "no".into(),
            capabilities: None,
            inotify_limit: None,
            inotify_watches: None,
            files_left: None,
            own_files: None,
            engine_files: None,
            disk: None,
            memory: None,
            subnets: None,
            kmsg: None,
            image: None,
            ..well()
        };
        let fine: Vec<&str> = all(&blind)
            .iter()
            .filter(|c| c.verdict == Verdict::Ok)
            .map(|c| c.name)
            .collect();
        assert_eq!(fine, ["linking", "proxy variables"]);
    }

    #[test]
    fn more_nodes_need_more() {
        let failing = |nodes| {
            all(&Facts { nodes, ..well() })
                .into_iter()
                .filter(|c| c.verdict == Verdict::Fail)
                .count()
        };
        assert!(
            failing(3) == 0 && failing(200) >= 2,
            "{} {}",
            failing(3),
            failing(200)
        );
    }

    #[test]
    fn a_no_proxy_that_has_the_subnets_is_fine() {
        for no_proxy in ["*", "10.0.0.0/8", "localhost, 10.213.0.0/16"] {
            let facts = Facts {
                proxies: vec![("http_proxy".into(), "x".into())],
                no_proxy: no_proxy.into(),
                ..well()
            };
            assert_eq!(proxies(&facts).verdict, Verdict::Ok, "{no_proxy}");
        }
    }

    #[test]
    fn the_capabilities_of_a_node_all_have_a_number() {
        for capability in CAPABILITIES {
            assert!(
                NUMBERS.iter().any(|(name, _)| name == capability),
                "{capability}"
            );
        }
    }
}
