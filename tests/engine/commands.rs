//! Which cluster the commands of `cmd` tasks reach.

use crate::assertions::assert_contains;
use crate::support::{Rig, plan};

const PRINT_KUBECONFIG: &str = "cmd: sh, args: [-c, 'cat $KUBECONFIG']";

async fn output_of(rig: &Rig, keys: &str, tasks: &str) -> String {
    let workflow = format!("{{version: 2, {keys} tasks: [{tasks}]}}");
    let run = rig.run_in_real_time(&plan(&workflow)).await;
    run.assert_no_failure();
    run.output().concat()
}

#[tokio::test]
async fn the_kubeconfig_leads_to_the_test_cluster_at_each_stage() {
    let print = format!("{{name: print, {PRINT_KUBECONFIG}}}");
    let create = "{name: create, create: {}}";
    let delete = "{name: delete, delete: {}}";

    for (tasks, has_nodes) in [
        (format!("{print}, {create}"), false),
        (format!("{create}, {print}"), true),
        (format!("{create}, {delete}, {print}"), false),
    ] {
        let output = output_of(&Rig::with_empty_nodes(), "", &tasks).await;

        assert_contains(&output, r#""server":"https://127.0.0.1:"#);
        assert_eq!(output.contains("127.0.0.1:0"), !has_nodes, "{tasks}");
    }
}

#[tokio::test]
async fn a_change_to_the_kubeconfig_lasts_until_the_next_task() {
    let tasks = format!(
        "{{name: init, init: {{}}}},
         {{name: change, cmd: sh, args: [-c, 'case $KUBECONFIG in $ARTIFACTS/*) echo changed >>$KUBECONFIG; esac']}},
         {{name: print, {PRINT_KUBECONFIG}}}"
    );

    let output = output_of(&Rig::new(), "", &tasks).await;

    assert_contains(&output, "server: https://127.0.0.1:");
    assert_contains(&output, "changed");
}

#[tokio::test]
async fn the_workflow_can_name_another_kubeconfig() {
    let tasks = "{name: create, create: {}}, {name: print, cmd: printenv, args: [KUBECONFIG]}";

    let output = output_of(&Rig::new(), "env: {KUBECONFIG: /chosen},", tasks).await;

    assert_eq!(output, ": /chosen");
}
