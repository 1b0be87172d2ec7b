//! The lines of the kubelet's journal about its certificate request, and about etcd's mirror pod.

use std::io;
use std::time::Duration;

use tokio::time::sleep;

use super::journal::JournalReader;
use super::protocol::Responder;
use joinder_model::event::Notice;
use joinder_system::clock::Stamp;

/// Pause before the journal is opened again after it was closed.
const REOPEN_DELAY: Duration = Duration::from_secs(5);
/// The source files whose lines are reported: `client-go/util/certificate` and `kubelet/certificate/bootstrap`.
const CERTIFICATE_SOURCE_FILES: [&str; 3] =
    [" certificate_manager.go:", " csr.go:", " bootstrap.go:"];

/// Reports these lines, forever. If the journal cannot be read, it is tried again after a
/// pause.
pub(super) async fn follow_kubelet_log(responder: &Responder) {
    loop {
        let _ = report_lines(responder).await;
        sleep(REOPEN_DELAY).await;
    }
}

/// Follows the kubelet's journal with `journalctl` until that exits, and sends the host a notice for each line of interest.
async fn report_lines(responder: &Responder) -> io::Result<()> {
    let mut journal = JournalReader::follow(&["--unit=kubelet", "--output=cat"])?;
    while let Some(line) = journal.next_line().await? {
        if let Some(message) = certificate_message(&line) {
            let notice = Notice::CertificateRequest {
                message: message.to_owned(),
            };
            responder.send_notice(Stamp::now(), notice);
        } else if is_timeout_for_etcd_mirror_pod(&line) {
            responder.send_notice(Stamp::now(), Notice::MirrorPodTimeout);
        }
    }
    Ok(())
}

/// A refused connection gives the same message, but at once.
fn is_timeout_for_etcd_mirror_pod(line: &str) -> bool {
    line.contains("Failed deleting a mirror pod")
        && line.contains("pod=\"kube-system/etcd-")
        && ["Timeout", "deadline exceeded"]
            .iter()
            .any(|text| line.contains(text))
}

/// The message of a line of the kubelet's log, if the line comes from the code that requests its certificate, as in
/// `I1201 16:53:45.3  526 csr.go:274] "Certificate signing request is issued"`.
pub(super) fn certificate_message(line: &str) -> Option<&str> {
    let (_, after_file) = CERTIFICATE_SOURCE_FILES
        .iter()
        .find_map(|file| line.split_once(file))?;
    let (_line_number, message) = after_file.split_once("] ")?;
    Some(message.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_timeout_for_the_mirror_pod_of_etcd_is_reported() {
        let timeout = "Timeout: request did not complete within requested timeout - context deadline exceeded";
        for (error, pod, is_reported) in [
            (timeout, "etcd-cp1", true),
            (timeout, "kube-scheduler-cp1", false),
            ("connect: connection refused", "etcd-cp1", false),
        ] {
            let line = format!(
                r#"mirror_client.go:139] "Failed deleting a mirror pod" err="{error}" pod="kube-system/{pod}""#
            );

            assert_eq!(is_timeout_for_etcd_mirror_pod(&line), is_reported, "{line}");
        }
    }

    #[test]
    fn only_lines_about_the_certificate_request_are_reported() {
        let refused = r#"E1201 17:01:02.1     526 certificate_manager.go:596] "Failed while requesting a signed certificate from the control plane" err="connection refused""#;
        assert_eq!(
            certificate_message(refused),
            Some(
                r#""Failed while requesting a signed certificate from the control plane" err="connection refused""#
            )
        );
        for line in [
            "",
            "I1201 17:01:02.1 526 kubelet.go:1] \"about csr.go: nothing\"",
            "csr.go:1] x",
            " csr.go:1 x",
        ] {
            assert_eq!(certificate_message(line), None, "{line}");
        }
    }
}
