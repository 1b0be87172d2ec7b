//! Which of kubeadm's calls a workflow means: a method of etcd, or requests to the API server.

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};
use thiserror::Error;

use joinder_model::event::{ApiRequest, CallName, Server};

/// RBAC's verbs, except `watch`: kubeadm does not watch, and such an answer has no end that could be delayed.
const VERBS: [&str; 7] = [
    "get",
    "list",
    "create",
    "update",
    "patch",
    "delete",
    "deletecollection",
];
/// Resources that every cluster has. Others are accepted too, unless they look like a mistake for one of these.
const COMMON_RESOURCES: [&str; 18] = [
    "certificatesigningrequests",
    "clusterrolebindings",
    "clusterroles",
    "configmaps",
    "daemonsets",
    "deployments",
    "endpoints",
    "events",
    "jobs",
    "leases",
    "namespaces",
    "nodes",
    "pods",
    "rolebindings",
    "roles",
    "secrets",
    "serviceaccounts",
    "services",
];
const SUBRESOURCES: [&str; 6] = ["approval", "eviction", "log", "scale", "status", "token"];
/// A resource that differs from a common one by this many letters or fewer is taken for a mistake.
const MAX_TYPO_DISTANCE: usize = 2;

macro_rules! etcd_methods {
    ($($method:ident,)*) => {
        /// A call to etcd, by its name in etcd's API.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema)]
        #[schemars(rename = "EtcdCall")]
        pub enum EtcdMethod {
            $($method,)*
        }

        impl EtcdMethod {
            pub const ALL: &[Self] = &[$(Self::$method,)*];

            /// The name in etcd's gRPC API, by which the proxies recognize a call.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$method => stringify!($method),)*
                }
            }
        }
    };
}

// The methods of etcd's services Cluster, Maintenance and KV that have one answer.
etcd_methods! {
    MemberAdd, MemberList, MemberPromote, MemberRemove, MemberUpdate,
    Status, Alarm, Defragment, Downgrade, Hash, HashKV, MoveLeader,
    Range, Put, DeleteRange, Txn, Compact,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallSelector {
    Etcd(EtcdMethod),
    Api(ApiRequest),
}

impl CallSelector {
    pub fn name(&self) -> CallName {
        match self {
            Self::Etcd(method) => CallName::Etcd(method.as_str().to_owned()),
            Self::Api(request) => CallName::Api(request.clone()),
        }
    }

    pub fn server(&self) -> Server {
        self.name().server()
    }

    /// Whether one call can be selected by both.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.name().selects(&other.name()) || other.name().selects(&self.name())
    }
}

impl fmt::Display for CallSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name().fmt(f)
    }
}

#[derive(Debug, Error)]
pub enum ParseCallError {
    #[error(
        "{0:?} is not a call; use a method of etcd, such as MemberAdd, MemberList, MemberPromote, MemberRemove or Status, \
         or `VERB RESOURCE/NAME` for the API server, as in `get configmaps/kubeadm-config`"
    )]
    UnknownCall(String),
    #[error("{written:?} is not a method of etcd; did you mean `{similar}`?")]
    MisspelledMethod {
        written: String,
        similar: &'static str,
    },
    #[error("{0:?} is not a verb that can be selected; use {verbs}", verbs = VERBS.join(", "))]
    UnknownVerb(String),
    #[error("{written:?} is not a resource; did you mean `{similar}`?")]
    Misspelled {
        written: String,
        similar: &'static str,
    },
    #[error("{0:?} is not a resource; write it as in its URL, such as `configmaps` or `nodes`")]
    InvalidResource(String),
    #[error("write a request as `VERB RESOURCE` or `VERB RESOURCE/NAME`, without a namespace")]
    NamespaceOrExtraWords,
    #[error("{0:?} is not the name of an object; only its last character may be `*`")]
    InvalidName(String),
    #[error("`{0}` is about all objects of a resource; remove the name")]
    NameOfCollection(String),
    #[error("a URL such as `/healthz` is only called with `get`")]
    UrlWithoutGet,
    #[error(
        "{0:?} selects nothing; write a URL without `?` and `*`, and a resource as in `get nodes/NAME`"
    )]
    InvalidUrl(String),
}

impl FromStr for CallSelector {
    type Err = ParseCallError;

    /// Parses a method of etcd, such as `MemberAdd`, or a request to the API server, such as
    /// `get configmaps/kubeadm-config`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let Some(request) = ApiRequest::parse(text) else {
            return Ok(Self::Etcd(parse_etcd_method(text)?));
        };

        // A request is two words, `VERB RESOURCE/NAME`, but `ApiRequest::parse` also accepts more.
        let word_count = text.split_whitespace().count();
        if word_count > 2 {
            return Err(ParseCallError::NamespaceOrExtraWords);
        }
        check_request(&request)?;
        Ok(Self::Api(request))
    }
}

fn parse_etcd_method(text: &str) -> Result<EtcdMethod, ParseCallError> {
    for method in EtcdMethod::ALL {
        let name = method.as_str();
        if name == text {
            return Ok(*method);
        }
        if name.eq_ignore_ascii_case(text) {
            return Err(ParseCallError::MisspelledMethod {
                written: text.to_owned(),
                similar: name,
            });
        }
    }
    Err(ParseCallError::UnknownCall(text.to_owned()))
}

/// Checks a request to the API server, which is either about a resource (`get nodes/cp2`) or a plain URL
/// (`get /healthz`).
fn check_request(request: &ApiRequest) -> Result<(), ParseCallError> {
    let verb = request.verb.as_str();
    if !VERBS.contains(&verb) {
        return Err(ParseCallError::UnknownVerb(verb.to_owned()));
    }
    let is_plain_url = request.resource.starts_with('/');
    if is_plain_url {
        return check_url(verb, &request.resource);
    }

    check_resource(&request.resource)?;
    if let Some(name) = &request.name {
        check_object_name(verb, name)?;
    }
    Ok(())
}

/// Checks the `NAME` in `VERB RESOURCE/NAME`, such as `cp2` in `get nodes/cp2`.
fn check_object_name(verb: &str, name: &str) -> Result<(), ParseCallError> {
    let is_about_all_objects = matches!(verb, "list" | "deletecollection");
    if is_about_all_objects {
        return Err(ParseCallError::NameOfCollection(verb.to_owned()));
    }
    if has_namespace(name) {
        return Err(ParseCallError::NamespaceOrExtraWords);
    }
    if !is_name_or_prefix(name) {
        return Err(ParseCallError::InvalidName(name.to_owned()));
    }
    Ok(())
}

fn check_url(verb: &str, url: &str) -> Result<(), ParseCallError> {
    if verb != "get" {
        return Err(ParseCallError::UrlWithoutGet);
    }
    if url.contains(['?', '*']) || url.starts_with("/api/") || url.starts_with("/apis/") {
        return Err(ParseCallError::InvalidUrl(url.to_owned()));
    }
    Ok(())
}

/// Accepts the common resources, and any other that looks like a resource and not like a mistyped common one.
fn check_resource(resource: &str) -> Result<(), ParseCallError> {
    if COMMON_RESOURCES.contains(&resource) {
        return Ok(());
    }
    if let Some(similar) = find_similar_common_resource(resource) {
        let written = resource.to_owned();
        return Err(ParseCallError::Misspelled { written, similar });
    }
    if !is_lowercase_plural(resource) {
        return Err(ParseCallError::InvalidResource(resource.to_owned()));
    }
    Ok(())
}

/// For example `configmaps` for `ConfigMap`.
fn find_similar_common_resource(resource: &str) -> Option<&'static str> {
    let lowercase = resource.to_lowercase();
    let (distance, closest) = COMMON_RESOURCES
        .into_iter()
        .map(|common| (strsim::levenshtein(&lowercase, common), common))
        .min()?;
    (distance <= MAX_TYPO_DISTANCE).then_some(closest)
}

/// Whether the word has the form of a resource in a URL. kubectl's short names, such as `ds`, do not occur there.
fn is_lowercase_plural(word: &str) -> bool {
    const MAX_SHORT_NAME_LENGTH: usize = 3;
    word.len() > MAX_SHORT_NAME_LENGTH
        && word.ends_with('s')
        && word.bytes().all(|byte| byte.is_ascii_lowercase())
}

/// True for `kube-system/kubeadm-config`, but false for `cp2/status`, in which a subresource follows the name.
fn has_namespace(name: &str) -> bool {
    let Some((_, after_slash)) = name.split_once('/') else {
        return false;
    };
    !SUBRESOURCES.contains(&after_slash)
}

fn is_name_or_prefix(name: &str) -> bool {
    let prefix = name.strip_suffix('*').unwrap_or(name);
    !name.is_empty() && !prefix.contains(['*', '?'])
}

impl<'de> Deserialize<'de> for CallSelector {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

impl JsonSchema for CallSelector {
    fn schema_name() -> Cow<'static, str> {
        "Call".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let request = json_schema!({
            "type": "string",
            "pattern": format!(r"^({}) +\S+$", VERBS.join("|")),
        });
        json_schema!({
            "description": "A method of etcd, or a request to the API server: get configmaps/kubeadm-config",
            "anyOf": [generator.subschema_for::<EtcdMethod>(), request],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_are_printed_as_they_are_written() {
        for text in [
            "MemberAdd",
            "list pods",
            "get configmaps/kubeadm-config",
            "get secrets/bootstrap-token-*",
            "create clusterroles/kubeadm:get-nodes",
            "get storageclasses",
            "get /healthz",
        ] {
            let selector: CallSelector = text.parse().expect(text);
            assert_eq!(selector.to_string(), text);
        }
    }

    #[test]
    fn a_selector_that_can_match_nothing_is_refused() {
        for (text, expected) in [
            ("memberAdd", "did you mean `MemberAdd`?"),
            ("nodes", "is not a call"),
            ("GET nodes", "is not a verb"),
            ("watch pods", "is not a verb"),
            ("get node/cp2", "did you mean `nodes`?"),
            ("get ConfigMap", "did you mean `configmaps`?"),
            ("get cm/kubeadm-config", "write it as in its URL"),
            ("get deployments.apps", "write it as in its URL"),
            ("get configmaps kubeadm-config", "`VERB RESOURCE/NAME`"),
            ("get pods/*-cp2", "only its last character"),
            ("get pods/", "is not the name"),
            ("list pods/etcd", "remove the name"),
            (
                "get configmaps/kube-system/kubeadm-config",
                "without a namespace",
            ),
            ("get /api/v1/nodes", "selects nothing"),
            ("get /healthz?timeout=10s", "selects nothing"),
            ("patch /healthz", "only called with `get`"),
        ] {
            let error = text.parse::<CallSelector>().expect_err(text).to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
