//! What a kubeconfig says, without its credentials.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::Value;

use super::InspectError;
use super::certificate::parse_certificates;
use joinder_model::event::inspection::{Certificate, Kubeconfig};

/// The settings that every kubeconfig of kubeadm has, each as a file or, with `-data`, inline.
const USUAL_SETTINGS: [&str; 4] = [
    "server",
    "certificate-authority",
    "client-certificate",
    "client-key",
];

/// Describes the cluster and the user of a kubeconfig's current context, without any secret. The lifetimes of
/// certificates are counted from `written`, the time at which the file was written.
pub(super) fn parse(text: &str, written: Timestamp) -> Result<Kubeconfig, InspectError> {
    let file: Value = serde_saphyr::from_str(text)?;
    let context = find_entry(&file, "context", &file["current-context"])?;
    let cluster = find_entry(&file, "cluster", &context["cluster"])?;
    let user = find_entry(&file, "user", &context["user"])?;

    let authorities = read_certificates(cluster, "certificate-authority", written)?;
    let client_chain = read_certificates(user, "client-certificate", written)?;
    let mut other_settings = unusual_settings(cluster);
    other_settings.extend(unusual_settings(user));

    Ok(Kubeconfig {
        server: cluster["server"].as_str().unwrap_or_default().to_owned(),
        authorities: authorities
            .into_iter()
            .map(|authority| authority.public_key)
            .collect(),
        client: client_chain.into_iter().next(),
        other_settings,
    })
}

/// Finds the entry with this name in a kubeconfig's list `contexts`, `clusters` or `users`, and returns its settings. `kind` is the
/// singular, such as `cluster`.
fn find_entry<'a>(file: &'a Value, kind: &str, name: &Value) -> Result<&'a Value, InspectError> {
    let mut entries = file[format!("{kind}s")].as_array().into_iter().flatten();
    match entries.find(|entry| entry["name"] == *name) {
        Some(entry) => Ok(&entry[kind]),
        None => Err(InspectError::missing(format!("the {kind} {name}"))),
    }
}

/// Reads the certificates of a kubeconfig's cluster or user `entry`. For the `setting` `client-certificate`, they are
/// either inline in `client-certificate-data`, or in the file that `client-certificate` names. The list is empty if the
/// entry has neither key.
fn read_certificates(
    entry: &Value,
    setting: &str,
    kubeconfig_written_at: Timestamp,
) -> Result<Vec<Certificate>, InspectError> {
    let pem = if let Some(data) = entry[format!("{setting}-data")].as_str() {
        STANDARD.decode(data).map_err(InspectError::invalid_pem)?
    } else if let Some(path) = entry[setting].as_str() {
        std::fs::read(path).map_err(InspectError::reading(path))?
    } else {
        return Ok(Vec::new());
    };
    parse_certificates(&pem, kubeconfig_written_at)
}

/// The names of the settings of a cluster or user that kubeadm's own kubeconfigs do not have. An inline setting such as
/// `client-key-data` counts as `client-key`.
fn unusual_settings(entry: &Value) -> BTreeSet<String> {
    let Some(settings) = entry.as_object() else {
        return BTreeSet::new();
    };
    settings
        .keys()
        .filter(|name| !USUAL_SETTINGS.contains(&name.trim_end_matches("-data")))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_current_context_counts_and_only_the_names_of_credentials_are_kept() {
        let ca = STANDARD.encode(include_bytes!("../../../../tests/data/pki/p256.crt"));
        let text = format!(
            "current-context: b
contexts: [{{name: a, context: {{cluster: a, user: a}}}}, {{name: b, context: {{cluster: b, user: a}}}}]
clusters:
- {{name: a, cluster: {{server: 'https://a'}}}}
- {{name: b, cluster: {{server: 'https://b', certificate-authority-data: '{ca}', insecure-skip-tls-verify: true}}}}
users: [{{name: a, user: {{token: SECRET}}}}]"
        );
        let kubeconfig = parse(&text, Timestamp::UNIX_EPOCH).expect("a kubeconfig");

        assert_eq!(kubeconfig.server, "https://b");
        assert_eq!(kubeconfig.authorities.len(), 1);
        assert_eq!(kubeconfig.client, None);
        assert_eq!(
            kubeconfig.other_settings,
            ["insecure-skip-tls-verify".to_owned(), "token".to_owned()].into()
        );
    }
}
