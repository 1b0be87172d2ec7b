//! The reason why a scheduler or a controller manager does not work, from its own log.

use std::time::Duration;

use crate::step::{ElectedComponent, StepError};
use joinder_cluster::node::Node;

const PRINT_LAST_ERROR: &str = include_str!("shell/print_last_error.sh");
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);

/// Adds the last error of the first of `nodes` that has one to a timeout. A standby may have logged it ever since its start, so the
/// summary would not quote it as a new error.
pub(super) async fn add_last_error(
    error: StepError,
    component: &ElectedComponent,
    nodes: impl IntoIterator<Item = &Node>,
) -> StepError {
    let StepError::TimedOut(problem) = &error else {
        return error;
    };

    let args = [component.name()];
    for node in nodes {
        let output = node.run_script(PRINT_LAST_ERROR, &args, COMMAND_TIMEOUT);
        let line = output.await.unwrap_or_default();
        if !line.trim().is_empty() {
            let text = format!(
                "{problem}\nits last error on {}: {}",
                node.name,
                line.trim()
            );
            return StepError::TimedOut(text);
        }
    }
    error
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    const AT_START: &str = "E0110 03:29:04.047107 1 leaderelection.go:461] leases are forbidden";
    const LEADS: &str =
        r#"I0110 03:29:09.547433 1 leaderelection.go:272] "Successfully acquired lease""#;
    const AS_LEADER: &str = "E0110 03:29:10.000000 1 controllermanager.go:1] no signer";

    fn last_error_in(log: &[&str]) -> String {
        let crictl = r#"crictl() { if [ "$1" = ps ]; then echo id; else echo "$LOG"; fi; }"#;
        let output = Command::new("sh")
            .args(["-c", &format!("{crictl}\n{PRINT_LAST_ERROR}")])
            .env("LOG", log.join("\n"))
            .output()
            .expect("sh");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    #[test]
    fn an_error_from_before_the_leadership_is_not_quoted() {
        assert_eq!(last_error_in(&[AT_START]), "leases are forbidden");
        assert_eq!(last_error_in(&[AT_START, LEADS]), "");
        assert_eq!(last_error_in(&[AT_START, LEADS, AS_LEADER]), "no signer");
    }
}
