//! What a kubeconfig says, without its credentials.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::Value;

use super::{InspectError, certificate};
use crate::event::inspection::{Certificate, Kubeconfig};

/// The settings that every kubeconfig of kubeadm has, each as a file or, with `-data`, inline.
const USUAL_SETTINGS: [&str; 4] = [
    "server",
    "certificate-authority",
    "client-certificate",
    "client-key",
];

/// Reads the cluster and the user of the current context. `written`: when the file was written.
pub(super) fn parse(text: &str, written: Timestamp) -> Result<Kubeconfig, InspectError> {
    let file: Value = serde_saphyr::from_str(text)?;
    let context = entry(&file, "context", &file["current-context"])?;
    let cluster = entry(&file, "cluster", &context["cluster"])?;
    let user = entry(&file, "user", &context["user"])?;

    let authorities = certificates(cluster, "certificate-authority", written)?;
    Ok(Kubeconfig {
        server: cluster["server"].as_str().unwrap_or_default().to_owned(),
        authorities: authorities
            .into_iter()
            .map(|authority| authority.public_key)
            .collect(),
        client: certificates(user, "client-certificate", written)?
            .into_iter()
            .next(),
        other_settings: unusual_settings(cluster)
            .union(&unusual_settings(user))
            .cloned()
            .collect(),
    })
}

/// The context, cluster or user with this name.
fn entry<'a>(file: &'a Value, kind: &str, name: &Value) -> Result<&'a Value, InspectError> {
    let named = file[format!("{kind}s")]
        .as_array()
        .into_iter()
        .flatten()
        .find(|entry| entry["name"] == *name);
    named
        .map(|entry| &entry[kind])
        .ok_or_else(|| InspectError::Missing(format!("the {kind} {name}")))
}

/// The certificates of a setting, inline or in the file that it names.
fn certificates(
    entry: &Value,
    setting: &str,
    written: Timestamp,
) -> Result<Vec<Certificate>, InspectError> {
    let pem = match (
        entry[format!("{setting}-data")].as_str(),
        entry[setting].as_str(),
    ) {
        (Some(data), _) => STANDARD
            .decode(data)
            .map_err(|e| InspectError::Pem(e.to_string()))?,
        (None, Some(path)) => std::fs::read(path).map_err(InspectError::reading(path))?,
        (None, None) => return Ok(Vec::new()),
    };
    certificate::parse_all(&pem, written)
}

fn unusual_settings(entry: &Value) -> BTreeSet<String> {
    let names = entry
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, _)| name);
    names
        .filter(|name| !USUAL_SETTINGS.contains(&name.trim_end_matches("-data")))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_current_context_counts_and_only_the_names_of_credentials_are_kept() {
        let ca = STANDARD.encode(include_bytes!("../../../tests/data/pki/p256.crt"));
        let text = format!(
            "current-context: b
contexts: [{{name: a, context: {{cluster: a, user: a}}}}, {{name: b, context: {{cluster: b, user: a}}}}]
clusters:
- {{name: a, cluster: {{server: 'https://a'}}}}
- {{name: b, cluster: {{server: 'https://b', certificate-authority-data: '{ca}', insecure-skip-tls-verify: true}}}}
users: [{{name: a, user: {{token: SECRET}}}}]"
        );
        let kubeconfig = parse(&text, Timestamp::UNIX_EPOCH).expect("a kubeconfig");
        assert_eq!(
            (
                kubeconfig.server.as_str(),
                kubeconfig.authorities.len(),
                &kubeconfig.client
            ),
            ("https://b", 1, &None)
        );
        assert_eq!(
            kubeconfig.other_settings,
            ["insecure-skip-tls-verify".to_owned(), "token".to_owned()].into()
        );
    }
}
