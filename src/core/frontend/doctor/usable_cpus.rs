//! How many CPUs the nodes can use: those of this process, or fewer if the engine's containers have a quota.

use std::fs;
use std::thread::available_parallelism;

use serde_json::Value;

use super::gather::engine_pid;
use joinder_containers::engine::EngineInfo;
use joinder_system::cpu_quota::{CpuCgroups, CpuQuota};

const DOCKER_CONFIG: &str = "/etc/docker/daemon.json";

/// At least 1.
pub fn count_usable_cpus(engine: &EngineInfo) -> usize {
    let default_parent = match engine.host.cgroup_driver.as_str() {
        "systemd" => "system.slice",
        _ => "/docker",
    };
    let parent = read_cgroup_parent(engine).unwrap_or_else(|| default_parent.to_owned());

    // This takes joinder's own quota into account.
    let own_cpus = available_parallelism().map_or(1, usize::from);
    limit_by_quotas(own_cpus, &CpuCgroups::of_machine(), &parent)
}

fn limit_by_quotas(cpus: usize, cgroups: &CpuCgroups, parent: &str) -> usize {
    let quotas = cgroups.list_quotas_of(&cgroups.resolve_parent(parent));
    let Some(millicpus) = quotas.iter().map(CpuQuota::millicpus).min() else {
        return cpus;
    };
    usize::try_from(millicpus / 1_000).map_or(cpus, |allowed| allowed.clamp(1, cpus))
}

/// Docker's API does not report this setting.
fn read_cgroup_parent(engine: &EngineInfo) -> Option<String> {
    let command_line = fs::read_to_string(format!("/proc/{}/cmdline", engine_pid(engine)?)).ok()?;
    let config_path = find_flag_value(&command_line, "--config-file").unwrap_or(DOCKER_CONFIG);
    let config = fs::read_to_string(config_path).unwrap_or_default();
    find_cgroup_parent(&command_line, &config)
}

fn find_cgroup_parent(command_line: &str, config: &str) -> Option<String> {
    let config: Value = serde_json::from_str(config).unwrap_or_default();
    find_flag_value(command_line, "--cgroup-parent")
        .or(config["cgroup-parent"].as_str())
        .filter(|parent| !parent.is_empty())
        .map(str::to_owned)
}

fn find_flag_value<'a>(command_line: &'a str, flag: &str) -> Option<&'a str> {
    let words = command_line.split(['\0', '=']);
    words.skip_while(|word| *word != flag).nth(1)
}

#[cfg(test)]
mod tests {
    use joinder_system::cpu_quota::test_support::CgroupVersion;

    use super::*;

    #[test]
    fn the_tightest_quota_above_the_containers_limits_the_cpus() {
        for version in CgroupVersion::ALL {
            for (outer, inner, expected) in [
                (None, None, 16),
                (None, Some(250), 1),
                (Some(4_500), Some(8_000), 4),
                (Some(64_000), None, 16),
            ] {
                let mount = tempfile::tempdir().unwrap();
                version.write(mount.path(), "", outer, 0);
                version.write(mount.path(), "docker", inner, 0);
                let cgroups = CpuCgroups::mounted_at(mount.path());

                assert_eq!(limit_by_quotas(16, &cgroups, "/docker"), expected);
            }
        }
    }

    #[test]
    fn the_parent_is_set_by_a_flag_or_in_the_configuration() {
        for (command_line, config, expected) in [
            ("dockerd\0--cgroup-parent=/ci\0", "", Some("/ci")),
            ("dockerd\0--cgroup-parent\0/ci\0", "{}", Some("/ci")),
            (
                "dockerd\0",
                r#"{"cgroup-parent": "ci.slice"}"#,
                Some("ci.slice"),
            ),
            ("dockerd\0", r#"{"cgroup-parent": ""}"#, None),
            ("dockerd\0", "[", None),
        ] {
            assert_eq!(
                find_cgroup_parent(command_line, config).as_deref(),
                expected
            );
        }
    }
}
