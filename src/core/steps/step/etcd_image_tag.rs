//! The tag of etcd's image in the configuration that kubeadm keeps in the cluster.

use std::time::Duration;

use super::Result;
use joinder_cluster::Cluster;
use joinder_cluster::node::path;
use joinder_system::stop::Stop;

const COMMAND_TIMEOUT: Duration = Duration::from_mins(1);

const SET_IMAGE_TAG: &str = include_str!("shell/set_etcd_image_tag.sh");

/// Sets etcd's `imageTag` in the `ConfigMap` `kubeadm-config`, which later joins and upgrades read. `None` removes the tag, so
/// that kubeadm uses its default.
pub(super) async fn set_etcd_image_tag(
    cluster: &Cluster,
    tag: Option<&str>,
    stop: &Stop,
) -> Result<()> {
    let node = cluster.wait_for_ready_control_plane(stop).await?;
    let args = [path::ADMIN_CONF, tag.unwrap_or_default()];
    node.run_script(SET_IMAGE_TAG, &args, COMMAND_TIMEOUT)
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use joinder_system::file::write_atomic;

    const CONFIG_MAP: &str = "data:\n  ClusterConfiguration: |\n    dns:\n      imageTag: v1\n    etcd:\n      local:\n        dataDir: /var/lib/etcd\n        imageTag: 3.6.16-0\n    networking:\n      imageTag: x\n";

    fn config_map_after_setting(tag: &str) -> String {
        let dir = tempfile::tempdir().expect("a folder");
        // `get` prints the map, `replace` what it gets
        let kubectl = format!(
            "#!/bin/sh\ncase \"$*\" in *replace*) cat ;; *) cat <<'END'\n{CONFIG_MAP}END\n;; esac"
        );
        write_atomic(&dir.path().join("kubectl"), kubectl.as_bytes(), 0o755).expect("written");

        let output = Command::new("sh")
            .args(["-c", SET_IMAGE_TAG, "joinder", "conf", tag])
            .env("PATH", format!("{}:/usr/bin:/bin", dir.path().display()))
            .output()
            .expect("sh");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    #[test]
    fn only_the_tag_of_etcd_changes_in_kubeadms_configuration() {
        assert_eq!(
            config_map_after_setting("3.7.4-0"),
            CONFIG_MAP.replace("3.6.16-0", "3.7.4-0")
        );
        assert_eq!(
            config_map_after_setting(""),
            CONFIG_MAP.replace("        imageTag: 3.6.16-0\n", "")
        );
    }
}
