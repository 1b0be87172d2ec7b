//! The nodes of a workflow are offline unless it says otherwise.

use crate::support::{Rig, plan};

#[tokio::test(start_paused = true)]
async fn only_the_workflow_opens_its_nodes() {
    for (setting, is_offline) in [
        ("", true),
        ("offline: true", true),
        ("offline: false", false),
    ] {
        let rig = Rig::new();
        let workflow = format!(
            "{{version: 2, cluster: {{name: one, {setting}}}, tasks: [{{name: create, create: {{}}}}]}}"
        );

        rig.run_and_retain(&plan(&workflow)).await.assert_passed();

        let read = |path| rig.read_file("one-control-plane-1", path);
        let rules = read("/kind/firewall/offline.nft");
        let name_server = read("/etc/systemd/system/joinder-name-server.service");
        assert_eq!(rules.contains("reject"), is_offline, "{setting}");
        assert_eq!(name_server.contains("127.0.0.1,10.213.0.11"), is_offline);
        assert_eq!(
            read("/kind/resolv.conf").contains("10.213.0.11"),
            is_offline
        );
    }
}
