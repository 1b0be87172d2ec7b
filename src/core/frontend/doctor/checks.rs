//! The list of all checks, and those that also run before a cluster is created. Each is a pure function from facts to a diagnosis.

use super::diagnosis::{Check, Verdict};
use super::engine_checks::{
    check_capabilities, check_cgroups, check_engine, check_image, check_kmsg, check_linking,
    check_machine,
};
use super::facts::Facts;
use super::network_checks::{check_proxies, check_subnets};
use super::resource_checks::{
    check_container_files, check_disk, check_inotify_instances, check_inotify_watches,
    check_memory, check_own_open_file_limit, check_system_files,
};

/// Runs all checks, in the order in which the user should fix their failures.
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
        check_own_open_file_limit(facts).named("joinder's open files"),
        check_container_files(facts).named("a container's open files"),
        check_subnets(facts).named("subnets"),
        check_proxies(facts).named("proxy variables"),
    ]
}

/// Runs the checks whose failure would break a cluster on every attempt, and returns those that fail. A cluster without
/// Kubernetes only needs the engine to be on this machine.
pub(super) fn blocking_failures(facts: &Facts, has_kubernetes: bool) -> Vec<Check> {
    let mut checks = vec![check_machine(facts).named("engine's machine")];
    if has_kubernetes {
        // Other programs may soon release their inotify instances, so only a limit that is too low in itself counts.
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

/// A warning if too few inotify instances are left for the nodes; otherwise `None`.
pub(super) fn inotify_warning(facts: &Facts) -> Option<String> {
    let diagnosis = check_inotify_instances(facts);
    if diagnosis.verdict != Verdict::Fail {
        return None;
    }

    let detail = diagnosis.detail;
    // A check that has failed always has a fix.
    let fix = diagnosis.fix?;
    Some(format!(
        "too few inotify instances for this cluster ({detail}): kubelets may keep restarting. To raise the limit: {fix}"
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::doctor::engine_checks::REQUIRED_CAPABILITIES;
    use crate::doctor::facts::ErrorMessage;
    use crate::doctor::resource_checks::{GIB, MIB};
    use joinder_cluster::node::CAPABILITIES;
    use joinder_containers::engine::api::EngineHost;
    use joinder_containers::engine::{EngineInfo, Image, label};
    use joinder_containers::image::host_arch;
    use joinder_containers::image::lookup::local_images::NodeImageChoice;

    /// A machine that passes all checks.
    fn healthy() -> Facts {
        let host = EngineHost {
            kernel: "6.1".into(),
            data_dir: "/var/lib/docker".into(),
            cgroup_driver: "cgroupfs".into(),
            ..EngineHost::default()
        };
        let engine = EngineInfo {
            address: String::new(),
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

    fn error_with_hint(text: &str, hint: &str) -> ErrorMessage {
        ErrorMessage {
            text: text.into(),
            hint: Some(hint.into()),
        }
    }

    fn failing_engines() -> Vec<BadFacts> {
        let unreachable = Facts {
            engine: None,
            engine_error: Some(error_with_hint("cannot reach it: no", "start it")),
            ..healthy()
        };
        let no_image = error_with_hint(
            "no node image",
            "joinder build node-image --kubernetes v1.36.3",
        );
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
                facts_with(|facts| facts.image = Some(Err(no_image))),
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
                "engine",
                engine_with(|engine| engine.host.uses_nftables = true),
                "firewall-backend",
            ),
            (
                "linking",
                facts_with(|facts| facts.is_linked_dynamically = true),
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
            engine_error: Some(ErrorMessage {
                text: "no".into(),
                hint: None,
            }),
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
                REQUIRED_CAPABILITIES
                    .iter()
                    .any(|(name, _)| name == capability),
                "{capability}"
            );
        }
    }
}
