//! Certificates, signing requests and keys as data that holds no secret.

use std::collections::BTreeSet;

use jiff::Timestamp;
use joinder_agent::{fingerprint_key, name_key_algorithm, parse_first_certificate};
use joinder_model::event::snapshot::Fields;
use serde_json::{Value, json};
use x509_parser::der_parser::parse_der;
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, ParsedExtension, X509Certificate, X509CertificationRequest};

/// The fields whose value identifies the key of their file.
pub const OWN_KEY_FIELDS: [&str; 2] = ["publicKey", "keyId"];
/// Begins each fingerprint, so that it is recognized in any field.
pub const FINGERPRINT_PREFIX: &str = "fingerprint:";
pub const PEM_START: &str = "-----BEGIN ";

/// What a renewal does not change in a certificate.
const IDENTITY_FIELDS: [&str; 6] = [
    "commonName",
    "organizations",
    "altNames",
    "usages",
    "issuer",
    "signedWith",
];

/// A certificate that is no CA, among the fields of its file.
pub struct LeafCertificate<'a> {
    fields: &'a Fields,
    /// How the paths of its fields begin.
    prefix: &'a str,
}

pub fn find_leaf_certificate(fields: &Fields) -> Option<LeafCertificate<'_>> {
    fields.iter().find_map(|(path, values)| {
        let prefix = path.strip_suffix("isCA")?;
        (*values == ["false"]).then_some(LeafCertificate { fields, prefix })
    })
}

impl LeafCertificate<'_> {
    pub fn expiry(&self) -> Option<Timestamp> {
        self.field("notAfter").parse().ok()
    }

    /// Describes the first difference in whom the certificates are for, or who has signed them.
    pub fn describe_other_identity(&self, old: &LeafCertificate<'_>) -> Option<String> {
        let name = IDENTITY_FIELDS
            .into_iter()
            .find(|name| self.field(name) != old.field(name))?;
        Some(format!(
            "has {name} [{}] instead of [{}]",
            self.field(name),
            old.field(name)
        ))
    }

    fn field(&self, name: &str) -> String {
        let values = self.fields.get(&format!("{}{name}", self.prefix));
        values.map(|values| values.join(", ")).unwrap_or_default()
    }
}

/// Describes each block of a PEM text.
pub(super) fn describe_pem(text: &str) -> Vec<Value> {
    text.split(PEM_START)
        .skip(1)
        .map(|rest| {
            describe_block(format!("{PEM_START}{rest}").as_bytes())
                .unwrap_or_else(|| json!("invalid PEM"))
        })
        .collect()
}

fn describe_block(block: &[u8]) -> Option<Value> {
    let pem = Pem::iter_from_buffer(block).next()?.ok()?;
    match pem.label.as_str() {
        "CERTIFICATE" => describe_certificate(block, &pem),
        "CERTIFICATE REQUEST" => describe_request(&pem),
        label => match fingerprint_key(block) {
            Some(key) => Some(json!({"format": label, "publicKey": mark_fingerprint(&key)})),
            None => describe_unsupported_key(&pem),
        },
    }
}

/// PKCS #8 names the algorithm, also of a key whose public part joinder cannot derive.
fn describe_unsupported_key(pem: &Pem) -> Option<Value> {
    let (_, key) = parse_der(&pem.contents).ok()?;
    let algorithm = key
        .as_sequence()
        .ok()?
        .get(1)?
        .as_sequence()
        .ok()?
        .first()?;
    let name = name_key_algorithm(&algorithm.as_oid().ok()?.to_id_string());
    Some(json!({"format": pem.label, "keyType": name}))
}

fn describe_certificate(block: &[u8], pem: &Pem) -> Option<Value> {
    let certificate = parse_first_certificate(block)?;
    let x509 = pem.parse_x509().ok()?;

    Some(json!({
        "commonName": certificate.common_name,
        "organizations": certificate.organizations,
        "altNames": certificate.alt_names,
        "repeatedNames": list_repeated_names(&x509),
        "usages": certificate.usages,
        "keyUsage": x509.key_usage().ok()?.map(|usage| usage.value.to_string()),
        "keyType": certificate.key_type,
        "publicKey": mark_fingerprint(&certificate.public_key),
        "keyId": certificate.key_id.as_deref().map(mark_fingerprint),
        "issuer": x509.issuer().to_string(),
        "signedWith": certificate.issuer_key_id.as_deref().map(mark_fingerprint),
        "isCA": x509.is_ca(),
        "notBefore": certificate.not_before,
        "notAfter": certificate.not_after,
    }))
}

/// The organizations and alternative names that it has more than once, which their sets do not show. `None` without any.
fn list_repeated_names(certificate: &X509Certificate<'_>) -> Option<Vec<String>> {
    let organizations = certificate.subject().iter_organization();
    let mut names: Vec<String> = organizations
        .filter_map(|attribute| Some(attribute.as_str().ok()?.to_owned()))
        .collect();
    if let Ok(Some(extension)) = certificate.subject_alternative_name() {
        names.extend(
            extension
                .value
                .general_names
                .iter()
                .map(ToString::to_string),
        );
    }

    let mut distinct = BTreeSet::new();
    names.retain(|name| !distinct.insert(name.to_lowercase()));
    names.sort();
    (!names.is_empty()).then_some(names)
}

fn describe_request(pem: &Pem) -> Option<Value> {
    let (_, request) = X509CertificationRequest::from_der(&pem.contents).ok()?;
    let mut alt_names = Vec::new();
    for extension in request.requested_extensions().into_iter().flatten() {
        if let ParsedExtension::SubjectAlternativeName(names) = extension {
            alt_names.extend(names.general_names.iter().map(ToString::to_string));
        }
    }
    alt_names.sort();

    Some(
        json!({"subject": request.certification_request_info.subject.to_string(), "altNames": alt_names}),
    )
}

fn mark_fingerprint(fingerprint: &str) -> String {
    format!("{FINGERPRINT_PREFIX}{fingerprint}")
}
