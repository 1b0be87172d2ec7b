//! `smoke-test`: runs one pod behind a Service, requests the Service from each node, and sends the pod a DNS query. The pod's image is
//! that of CoreDNS, which each node has, so nothing is pulled.

use std::time::Duration;

use super::{ActionContext, ActionError, Result};
use crate::cluster::deployment::{APPLY, REMOVE};
use crate::cluster::node::{Node, path};
use crate::sys::wait::{Attempt, Patience, wait};

const LIMIT: Duration = Duration::from_secs(30);
/// kube-proxy applies the rules of a new Service within seconds.
const REACHED: Duration = Duration::from_secs(30);
/// Default timeout, the same as kinder's.
const ROLLOUT: Duration = Duration::from_mins(5);
const NAME: &str = "smoke-test";

const PORT: &str =
    r#"kubectl --kubeconfig "$1" get service "$2" -o 'jsonpath={.spec.ports[0].nodePort}'"#;
const POD: &str = r#"kubectl --kubeconfig "$1" get pods -l "app=$2" -o 'jsonpath={.items[0].metadata.name} {.items[0].status.podIP}'"#;
/// Sends a DNS query for the Service `kubernetes`, and prints the response code and the number of answers.
/// Only bash has `/dev/udp`. `dd` sends it as one packet; bash would split it at the byte that is a line feed.
const LOOK_UP: &str = r#"exec 3<>"/dev/udp/$1/5353"
printf '\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x0akubernetes\x07default\x03svc\x07cluster\x05local\x00\x00\x01\x00\x01' | dd obs=512 status=none >&3
answer=$(timeout 5 dd bs=512 count=1 <&3 2>/dev/null | od -An -v -tx1 | tr -d ' \n')
echo "code ${answer:7:1} records $((16#0${answer:12:4}))""#;
const ASKED_FOR: &str = "kubernetes.default.svc.cluster.local.";

/// Creates pod and Service, tests them, and removes them, also after a failure.
pub(super) async fn test(context: &ActionContext) -> Result<()> {
    let node = context.serving().await?;
    context
        .script(&node, REMOVE, &[path::ADMIN_CONF, NAME], LIMIT)
        .await?;
    let tried = tried(context, &node).await;
    let removed = node.script(REMOVE, &[path::ADMIN_CONF, NAME], LIMIT).await;
    tried?;
    removed?;
    context.say(&node.name, "Smoke test passed!");
    Ok(())
}

async fn tried(context: &ActionContext, node: &Node) -> Result<()> {
    let limit = if context.options.wait.is_zero() {
        ROLLOUT
    } else {
        context.options.wait
    };
    let within = format!("--timeout={}s", limit.as_secs());
    // the pod forwards queries to the cluster's DNS, which starts only when the first node is Ready
    context
        .kubectl(
            node,
            &[
                "rollout",
                "status",
                &within,
                "--namespace=kube-system",
                "deployment/coredns",
            ],
        )
        .await?;
    context.note(format!("{}: a pod and a service {NAME}", node.name));
    context
        .script(node, APPLY, &[path::ADMIN_CONF, NAME], LIMIT)
        .await?;
    context
        .kubectl(
            node,
            &["rollout", "status", &within, "deployment/smoke-test"],
        )
        .await?;
    if context.options.dry_run {
        context.note("then: request the service on each node, send the pod a DNS query, read its log, run a command in it");
        return Ok(());
    }
    let port = context
        .script(node, PORT, &[path::ADMIN_CONF, NAME], LIMIT)
        .await?;
    let patience = Patience {
        limit: REACHED,
        ..context.patience()
    };
    for from in &context.cluster.nodes {
        let url = format!("http://{}:{}/health", from.address, port.trim());
        wait(format!("{} serves {url}", from.name), &patience, || async {
            match from
                .run_quietly(&["curl", "-fsS", "--max-time", "5", &url], LIMIT)
                .await
            {
                Ok(body) if body.trim() == "OK" => Attempt::Done(()),
                Ok(body) => Attempt::NotYet(format!("it answered {body:?}")),
                Err(e) => Attempt::NotYet(e.to_string()),
            }
        })
        .await?;
        context.say(&from.name, &format!("{url}: OK"));
    }
    let pod = context
        .script(node, POD, &[path::ADMIN_CONF, NAME], LIMIT)
        .await?;
    let Some((pod, address)) = pod.trim().split_once(' ') else {
        return Err(ActionError::Saw {
            what: "the pod has no address".into(),
            saw: pod,
        });
    };
    // the pod forwards the query to the cluster's DNS
    let answer = context
        .script(
            node,
            r#"bash -c "$1" joinder "$2""#,
            &[LOOK_UP, address],
            LIMIT,
        )
        .await?;
    if !resolved(answer.trim()) {
        return Err(ActionError::Saw {
            what: format!("the pod does not resolve {ASKED_FOR}"),
            saw: answer.trim().to_owned(),
        });
    }
    context.say(&node.name, &format!("the pod resolves {ASKED_FOR}"));
    let logs = context.kubectl(node, &["logs", pod]).await?;
    if !logs.contains(ASKED_FOR) {
        return Err(ActionError::Saw {
            what: format!("the pod's log does not mention {ASKED_FOR}"),
            saw: logs,
        });
    }
    let version = context
        .kubectl(node, &["exec", pod, "--", "/coredns", "-version"])
        .await?;
    if !version.contains("CoreDNS") {
        return Err(ActionError::Saw {
            what: "a command in the pod does not print its version".into(),
            saw: version,
        });
    }
    Ok(())
}

fn resolved(answer: &str) -> bool {
    answer
        .strip_prefix("code 0 records ")
        .and_then(|n| n.parse::<u32>().ok())
        .is_some_and(|n| n > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_without_a_record_is_none() {
        for (answer, good) in [
            ("code 0 records 1", true),
            ("code 0 records 0", false),
            ("code 3 records 0", false),
            ("code  records 0", false),
        ] {
            assert_eq!(resolved(answer), good, "{answer}");
        }
    }
}
