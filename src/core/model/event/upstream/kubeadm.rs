//! kubeadm's output: versions 1.29 to 1.38 with `--v=5`, unless noted otherwise. Paths are below `cmd/kubeadm/app/`.

use std::net::SocketAddr;

pub(crate) use super::kubeadm_error::is_source_location;
pub use super::kubeadm_error::{
    failed_phase, find_error, has_preflight_error, is_failed_check, is_hint_about_stack_trace,
    strip_phase,
};
use crate::event::SpanKind;

/// The minor versions of Kubernetes 1 that joinder was tested with. `docs/reference/platforms.md` has their table.
const OLDEST_KNOWN_MINOR: u64 = 29;
pub const NEWEST_KNOWN_MINOR: u64 = 38;

/// kubeadm is about to ask etcd to add its member (`phases/etcd/local.go`).
pub const ADDING_MEMBER: &str = "[etcd] Adding etcd member";

/// Texts in kubeadm's lines, and the span of a join that begins with them.
const SPAN_MARKERS: [(&str, SpanKind); 8] = [
    // cmd/join.go
    ("[preflight] Discovering cluster-info", SpanKind::Discovery),
    // cmd/join.go
    (
        "[preflight] Fetching init configuration",
        SpanKind::Preflight,
    ),
    // util/etcd/etcd.go
    ("Failed to add etcd member: ", SpanKind::SlotWait),
    // phases/etcd/local.go
    ("[etcd] Announced new etcd member", SpanKind::EtcdStart),
    // util/etcd/etcd.go
    ("[etcd] The learner was promoted", SpanKind::EtcdPublish),
    // phases/etcd/local.go
    (
        "[etcd] Waiting for the new etcd member to join the cluster",
        SpanKind::EtcdPublish,
    ),
    // cmd/phases/join/kubelet.go
    (
        "[kubelet-start] Waiting for the kubelet to perform the TLS",
        SpanKind::KubeletCertificate,
    ),
    // util/apiclient/wait.go
    (
        "[kubelet-check] Waiting for a healthy kubelet",
        SpanKind::KubeletCertificate,
    ),
];

/// `None` if joinder was tested with the minor version of a Kubernetes such as `v1.38.0`, or if the text is no version.
pub fn warn_of_untested_version(version: &str) -> Option<String> {
    let semver::Version { major, minor, .. } = version.trim_start_matches('v').parse().ok()?;
    let is_tested = major == 1 && (OLDEST_KNOWN_MINOR..=NEWEST_KNOWN_MINOR).contains(&minor);

    (!is_tested).then(|| {
        format!(
            "joinder was tested with Kubernetes 1.{OLDEST_KNOWN_MINOR} to 1.{NEWEST_KNOWN_MINOR}. With {major}.{minor}, a test may \
             fail or give no result only because kubeadm words its output differently."
        )
    })
}

/// The time of a join is divided into named parts, called spans. Returns the span that begins when kubeadm prints this line, if any.
/// A few exact messages are looked for first; otherwise the phase in brackets at the start of the line decides.
pub fn span_begun_by(line: &str) -> Option<SpanKind> {
    for (marker, span) in SPAN_MARKERS {
        if line.contains(marker) {
            return Some(span);
        }
    }

    match parse_phase(line)? {
        "download-certs" | "certs" | "kubeconfig" | "control-plane" | "check-etcd"
        | "kubelet-start" => Some(SpanKind::Prepare),
        "mark-control-plane" | "control-plane-check" => Some(SpanKind::WaitForNodeReady),
        _ => None,
    }
}

/// The phase that a line of kubeadm begins with: `[etcd] Waiting …` gives `etcd`. Returns `None` for other lines, such as the log
/// lines of `--v`, which begin with `I0512 12:00:00`.
pub fn parse_phase(line: &str) -> Option<&str> {
    let (label, _) = line.strip_prefix('[')?.split_once(']')?;
    let looks_like_phase = !label.is_empty()
        && label
            .bytes()
            .all(|byte| matches!(byte, b'a'..=b'z' | b'-' | b'/'));

    // `[apiclient]` is the label of a helper that several phases use.
    if looks_like_phase && label != "apiclient" {
        Some(label)
    } else {
        None
    }
}

/// The text of a warning that kubeadm has logged: `W0512 12:00:00.000000 42 reset.go:141] TEXT`.
pub fn parse_warning(line: &str) -> Option<&str> {
    let (header, text) = line.strip_prefix('W')?.split_once("] ")?;
    header
        .starts_with(|c: char| c.is_ascii_digit())
        .then_some(text)
}

/// The address of the API server in an error about a request, as in `Get "https://10.0.0.1:6443/api/v1/…"`; `None` if it has a name.
pub fn called_api_server(error: &str) -> Option<SocketAddr> {
    let (before_path, _) = error.split_once("/api/v1/")?;
    let (_, address) = before_path.rsplit_once("https://")?;

    address.parse().ok()
}

/// As in `[patches] Applied patch of type "application/json-patch+json" to target "etcd"` (`util/patches/patches.go`).
pub fn is_patch_of_etcd(line: &str) -> bool {
    line.starts_with("[patches] Applied patch") && line.ends_with("to target \"etcd\"")
}

/// Whether an error only says that a wait timed out, but not what it waited for. The texts are from Go's `context` and `wait`.
pub fn is_only_a_timeout(reason: &str) -> bool {
    [
        "timed out waiting for the condition",
        "context deadline exceeded",
        "context canceled",
    ]
    .contains(&reason)
}

/// `kubeadm join` found no API server that it can trust (`discovery/discovery.go`). This and the next three were seen with 1.34.4 and 1.36.3.
pub const NO_API_SERVER: &str = "couldn't validate the identity of the API Server";
/// `check-etcd` failed (`phases/etcd/local.go`).
pub const ETCD_UNHEALTHY: &str = "etcd cluster is not healthy";
/// etcd was not healthy after the promotion (`util/etcd/etcd.go`).
pub const ETCD_UNAVAILABLE: &str = "timeout waiting for etcd cluster to be available";
/// The kubelet got no certificate (`cmd/phases/join/kubelet.go`).
pub const NO_CERTIFICATE: &str = "failed while waiting for TLS bootstrap";

/// When kubeadm failed, for a message.
pub fn describe_phase(phase: Option<&str>) -> String {
    match phase {
        Some(phase) => format!("in phase {phase}"),
        None => "before its first phase".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_version_outside_the_table_gets_a_warning() {
        for (version, is_warned_of) in [
            ("v1.28.15", true),
            ("v1.29.0", false),
            ("1.38.0-rc.0", false),
            ("v1.39.0-alpha.0.5+abc", true),
        ] {
            assert_eq!(
                warn_of_untested_version(version).is_some(),
                is_warned_of,
                "{version}"
            );
        }
    }

    #[test]
    fn an_error_names_the_api_server_that_was_called() {
        for (host, address) in [
            ("10.0.0.100:6443", Some("10.0.0.100:6443")),
            ("[fd00::2]:8443", Some("[fd00::2]:8443")),
            ("api.example.test:6443", None),
        ] {
            let error =
                format!("failed to get config map: Get \"https://{host}/api/v1/namespaces\": EOF");
            let called = called_api_server(&error).map(|called| called.to_string());

            assert_eq!(called.as_deref(), address);
        }
    }

    #[test]
    fn lines_of_a_real_join_are_marked() {
        for (line, expected) in [
            (
                "I1201 14:47:09.350138      99 join.go:553] [preflight] Discovering cluster-info",
                Some(SpanKind::Discovery),
            ),
            (
                "I1201 14:47:09.363684      99 join.go:567] [preflight] Fetching init configuration",
                Some(SpanKind::Preflight),
            ),
            (
                "[certs] Generating \"apiserver\" certificate and key",
                Some(SpanKind::Prepare),
            ),
            (
                "I1201 14:47:10.4 99 etcd.go:518] Failed to add etcd member: etcdserver: unhealthy cluster",
                Some(SpanKind::SlotWait),
            ),
            (
                "[etcd] Announced new etcd member joining to the existing etcd cluster",
                Some(SpanKind::EtcdStart),
            ),
            (
                "I1201 14:47:18.4 99 etcd.go:667] [etcd] The learner was promoted as a voting member: 5355b691dff93af0",
                Some(SpanKind::EtcdPublish),
            ),
            (
                "[kubelet-start] Starting the kubelet",
                Some(SpanKind::Prepare),
            ),
            (
                "[kubelet-start] Waiting for the kubelet to perform the TLS Bootstrap",
                Some(SpanKind::KubeletCertificate),
            ),
            (
                "[mark-control-plane] Marking the node cp-3 as control-plane by adding the labels: [x]",
                Some(SpanKind::WaitForNodeReady),
            ),
            ("[preflight] Running pre-flight checks", None),
            (
                "I1201 14:47:10.2 99 local.go:72] [etcd] Checking etcd cluster health",
                None,
            ),
            ("", None),
        ] {
            assert_eq!(span_begun_by(line), expected, "{line}");
        }
    }

    #[test]
    fn phases_are_in_brackets_at_the_beginning_of_a_line() {
        for (line, expected) in [
            (
                "[etcd] Creating static Pod manifest for local etcd",
                Some("etcd"),
            ),
            (
                "[check-etcd] Checking that the etcd cluster is healthy",
                Some("check-etcd"),
            ),
            ("I0512 09:32:58.6 1 x.go:1] [etcd] no", None),
            ("[::1]:6443 is up", None),
            ("	[WARNING SystemVerification]: x", None),
            ("", None),
        ] {
            assert_eq!(parse_phase(line), expected, "{line}");
        }
    }

    #[test]
    fn a_timeout_is_recognised_after_its_phase() {
        assert!(is_only_a_timeout(strip_phase(
            "error execution phase etcd-join: timed out waiting for the condition"
        )));
    }
}
