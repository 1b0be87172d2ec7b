//! `smoke-test`: runs one pod behind a Service, requests the Service from each node, and sends the pod a DNS query. The pod's image is
//! that of CoreDNS, which each node has, so nothing is pulled.

use std::time::Duration;

use super::{ActionContext, Result, SmokeFailure};
use joinder_cluster::node::{Node, path};
use joinder_cluster::probe_deployment::{APPLY_SCRIPT, REMOVE_SCRIPT};
use joinder_cluster::url_host;
use joinder_system::wait::{Attempt, WaitOptions, wait};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(30);
/// kube-proxy applies the rules of a new Service within seconds.
const SERVICE_TIMEOUT: Duration = Duration::from_secs(30);
/// The same as kinder's.
const DEFAULT_ROLLOUT_TIMEOUT: Duration = Duration::from_mins(5);
/// The name of the Deployment and of its Service.
const APP_NAME: &str = "smoke-test";

const NODE_PORT_SCRIPT: &str =
    r#"kubectl --kubeconfig "$1" get service "$2" -o 'jsonpath={.spec.ports[0].nodePort}'"#;
const POD_NAME_AND_ADDRESS_SCRIPT: &str = r#"kubectl --kubeconfig "$1" get pods -l "app=$2" -o 'jsonpath={.items[0].metadata.name} {.items[0].status.podIP}'"#;
const DNS_QUERY_SCRIPT: &str = include_str!("shell/dns_query.sh");
const QUERIED_NAME: &str = "kubernetes.default.svc.cluster.local.";

/// Deploys one pod behind a Service, checks that both work, and removes them again, also after a failure.
pub(super) async fn run_smoke_test(context: &ActionContext) -> Result<()> {
    let node = context.node_with_ready_api_server().await?;
    let test = SmokeTest {
        context,
        node: &node,
    };
    // An earlier test may have left its Deployment and Service behind.
    test.run_app_script(REMOVE_SCRIPT).await?;

    let test_result = test.deploy_and_check().await;
    // This calls the node directly, because `run_app_script` does nothing once a stop has been requested.
    let removal_result = node
        .run_script(REMOVE_SCRIPT, &[path::ADMIN_CONF, APP_NAME], SCRIPT_TIMEOUT)
        .await;
    test_result?;
    removal_result?;

    context.print(&node, "Smoke test passed!");
    Ok(())
}

struct SmokeTest<'a> {
    context: &'a ActionContext,
    /// Where kubectl runs.
    node: &'a Node,
}

impl SmokeTest<'_> {
    /// Deploys the test pod, which runs CoreDNS, and checks its Service on each node, a DNS query, `kubectl logs` and
    /// `kubectl exec`.
    async fn deploy_and_check(&self) -> Result<()> {
        self.deploy().await?;
        if self.context.options.dry_run {
            self.context.note(
                "then: request the service on each node, send the pod a DNS query, read its log, run a command in it",
            );
            return Ok(());
        }

        let port = self.run_app_script(NODE_PORT_SCRIPT).await?;
        for node in &self.context.cluster.nodes {
            self.check_service_on(node, port.trim()).await?;
        }

        let output = self.run_app_script(POD_NAME_AND_ADDRESS_SCRIPT).await?;
        let Some((pod, address)) = output.trim().split_once(' ') else {
            return Err(SmokeFailure::NoAddress { output }.into());
        };
        self.check_dns(address).await?;
        self.check_log(pod).await?;
        self.check_exec(pod).await
    }

    /// Waits for the cluster's DNS, creates the test's Deployment and Service, and waits until they are rolled out.
    async fn deploy(&self) -> Result<()> {
        let timeout = if self.context.options.wait.is_zero() {
            DEFAULT_ROLLOUT_TIMEOUT
        } else {
            self.context.options.wait
        };
        let timeout_flag = format!("--timeout={}s", timeout.as_secs());

        // The test's pod forwards queries to the cluster's DNS, which starts only when the first node is Ready.
        self.run_kubectl(&[
            "rollout",
            "status",
            &timeout_flag,
            "--namespace=kube-system",
            "deployment/coredns",
        ])
        .await?;

        self.context.note(format!(
            "{}: a pod and a service {APP_NAME}",
            self.node.name
        ));
        self.run_app_script(APPLY_SCRIPT).await?;
        self.run_kubectl(&["rollout", "status", &timeout_flag, "deployment/smoke-test"])
            .await?;
        Ok(())
    }

    /// Waits until the pod's health check answers through the Service's node port on this node.
    async fn check_service_on(&self, node: &Node, port: &str) -> Result<()> {
        let url = format!("http://{}:{port}/health", url_host(node.address));
        let curl = ["curl", "-fsS", "--max-time", "5", &url];
        let wait_options = WaitOptions {
            limit: SERVICE_TIMEOUT,
            ..self.context.wait_options()
        };

        let subject = format!("{} serves {url}", node.name);
        wait(subject, &wait_options, || async {
            match node.run(&curl, SCRIPT_TIMEOUT).await {
                Ok(body) if body.trim() == "OK" => Attempt::Done(()),
                Ok(body) => Attempt::NotYet(format!("it answered {body:?}")),
                Err(error) => Attempt::NotYet(error.to_string()),
            }
        })
        .await?;

        self.context.print(node, &format!("{url}: OK"));
        Ok(())
    }

    /// Sends the pod a DNS query for [`QUERIED_NAME`], and fails unless the answer has a record.
    async fn check_dns(&self, pod_address: &str) -> Result<()> {
        // Scripts run in `sh`, but the DNS query needs bash. In the inner script, `$0` is `joinder` and `$1` is the
        // pod's address.
        let run_in_bash = r#"bash -c "$1" joinder "$2""#;
        let args = [DNS_QUERY_SCRIPT, pod_address];
        let output = self
            .context
            .run_script(self.node, run_in_bash, &args, SCRIPT_TIMEOUT)
            .await?;

        let answer = output.trim().to_owned();
        if !has_dns_records(&answer) {
            return Err(SmokeFailure::NotResolved {
                name: QUERIED_NAME,
                answer,
            }
            .into());
        }
        self.context
            .print(self.node, &format!("the pod resolves {QUERIED_NAME}"));
        Ok(())
    }

    /// Checks that `kubectl logs` works: the pod's log must show the DNS query that was sent to it before.
    async fn check_log(&self, pod: &str) -> Result<()> {
        let log = self.run_kubectl(&["logs", pod]).await?;
        if !log.contains(QUERIED_NAME) {
            return Err(SmokeFailure::QueryNotLogged {
                name: QUERIED_NAME,
                log,
            }
            .into());
        }
        Ok(())
    }

    /// Checks that `kubectl exec` works, by asking the pod's CoreDNS for its version.
    async fn check_exec(&self, pod: &str) -> Result<()> {
        let output = self
            .run_kubectl(&["exec", pod, "--", "/coredns", "-version"])
            .await?;
        if !output.contains("CoreDNS") {
            return Err(SmokeFailure::NoVersion { output }.into());
        }
        Ok(())
    }

    async fn run_kubectl(&self, args: &[&str]) -> Result<String> {
        self.context.run_kubectl(self.node, args).await
    }

    /// Runs a script that takes a kubeconfig and the name of the app.
    async fn run_app_script(&self, script: &str) -> Result<String> {
        let args = [path::ADMIN_CONF, APP_NAME];
        self.context
            .run_script(self.node, script, &args, SCRIPT_TIMEOUT)
            .await
    }
}

/// Whether a DNS answer is a success (response code 0) with at least one record. `answer` is what [`DNS_QUERY_SCRIPT`]
/// prints: `code CODE records COUNT`.
fn has_dns_records(answer: &str) -> bool {
    let Some(count) = answer.strip_prefix("code 0 records ") else {
        return false;
    };
    count.parse::<u32>().is_ok_and(|count| count > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_without_a_record_is_none() {
        for (answer, expected) in [
            ("code 0 records 1", true),
            ("code 0 records 0", false),
            ("code 3 records 0", false),
            ("code  records 0", false),
        ] {
            assert_eq!(has_dns_records(answer), expected, "{answer}");
        }
    }
}
