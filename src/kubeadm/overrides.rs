//! Changes to what joinder passes to kubeadm: kinder's flags, and patches of the configuration documents.

use std::str::FromStr;

use serde_json::{Map, Value, json};

use super::version_rules::{Policy, check_key_algorithm};
use crate::cluster::node::path;

/// How the certificates of the first control plane get to the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CopyCerts {
    /// Through the cluster, encrypted, by kubeadm itself.
    #[default]
    Auto,
    /// From node to node, by joinder.
    Manual,
    /// They are not copied: the nodes have them.
    None,
}

/// How a joining node finds the cluster; the names are kinder's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiscoveryMode {
    /// By token, with the CA pinned.
    Token,
    /// By a file without credentials; the kubelet's certificate needs a token.
    File,
    /// By a file with the token in it.
    FileWithToken,
    /// By the administrator's kubeconfig.
    Embedded,
    /// The same, with certificate and key in separate files.
    External,
}

impl DiscoveryMode {
    /// The modes by their names.
    pub const WORDS: [(&'static str, Self); 5] = [
        ("token", Self::Token),
        ("file", Self::File),
        ("file-with-token", Self::FileWithToken),
        ("file-with-embedded-client-certificates", Self::Embedded),
        ("file-with-external-client-certificates", Self::External),
    ];
}

impl FromStr for DiscoveryMode {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::WORDS.into_iter().find(|(word, _)| *word == text);
        found.map(|(_, mode)| mode).ok_or_else(|| {
            format!(
                "use one of {}",
                Self::WORDS.map(|(word, _)| word).join(", ")
            )
        })
    }
}

impl FromStr for CopyCerts {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "auto" => Ok(Self::Auto),
            "manual" => Ok(Self::Manual),
            "none" => Ok(Self::None),
            _ => Err("use auto, manual or none".into()),
        }
    }
}

/// Changes to kubeadm's flags and configuration. The default changes nothing.
#[derive(Clone, Debug, Default)]
pub struct KubeadmOverrides {
    /// kubeadm's `--v`.
    pub verbosity: Option<u8>,
    /// Run each phase as a command of its own.
    pub phases: bool,
    /// How certificates get to the other control planes.
    pub copy_certs: CopyCerts,
    /// How joining nodes find the cluster; default: the mode in the topology.
    pub discovery: Option<DiscoveryMode>,
    /// Preflight errors to ignore; default: joinder's own list.
    pub ignored: Option<Vec<String>>,
    /// The configuration API's version, `v1beta4`; default: the newest that kubeadm knows.
    pub config_api: Option<String>,
    /// Feature gates.
    pub gates: Vec<(String, bool)>,
    /// `encryptionAlgorithm` of the keys that kubeadm makes.
    pub encryption: Option<String>,
    /// Is there a folder of patches for kubeadm in the nodes?
    pub patches: bool,
    /// Write documents even before there is a CA, without its hash.
    pub allow_no_ca: bool,
    /// Documents that are merged into those of the same kind after all other changes (RFC 7386).
    pub merges: Vec<Value>,
}

/// The controller manager's flag. It stays off: joinder gives each node a range and routes it, and the controller would choose others.
pub(super) const ALLOCATE_NODE_CIDRS: &str = "allocate-node-cidrs";

/// Kinds that can be patched.
const KINDS: &[&str] = &[
    "ClusterConfiguration",
    "InitConfiguration",
    "JoinConfiguration",
    "UpgradeConfiguration",
    "KubeletConfiguration",
    "KubeProxyConfiguration",
];

impl KubeadmOverrides {
    /// kubeadm's `--v`; joinder needs the lines of level 5.
    pub fn level(&self) -> u8 {
        self.verbosity.unwrap_or(5)
    }

    /// The changes that a workflow makes by `cluster.kubeadm`.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn of(documents: Option<&str>) -> Result<Self, String> {
        let mut overrides = Self::default();
        documents.map_or(Ok(()), |documents| overrides.patch(documents))?;
        Ok(overrides)
    }

    /// Adds the documents of a file to those that are merged.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn patch(&mut self, text: &str) -> Result<(), String> {
        let documents: Vec<Value> = serde_saphyr::from_multiple(text).map_err(|e| {
            // after its first line it shows the text, as joinder does
            e.to_string()
                .lines()
                .next()
                .unwrap_or_default()
                .trim_start_matches("error: ")
                .to_owned()
        })?;
        for document in documents {
            let kind = document["kind"]
                .as_str()
                .ok_or("a document has no `kind`; name the one that it patches")?;
            if !KINDS.contains(&kind) {
                return Err(format!(
                    "{kind} is not one of kubeadm's documents: {}",
                    KINDS.join(", ")
                ));
            }
            if let Some(algorithm) = document["encryptionAlgorithm"].as_str() {
                check_key_algorithm(algorithm).map_err(|error| error.to_string())?;
            }
            self.merges.push(document);
        }
        Ok(())
    }

    /// What the merged documents set in the `ClusterConfiguration` at this JSON pointer.
    pub fn cluster_setting(&self, pointer: &str) -> Option<&Value> {
        let documents = self
            .merges
            .iter()
            .filter(|document| document["kind"] == "ClusterConfiguration");
        documents
            .rev()
            .find_map(|document| document.pointer(pointer))
            .filter(|value| !value.is_null())
    }

    /// Applies all changes to the documents of one command.
    pub(super) fn change(&self, documents: &mut [Value]) {
        for document in documents {
            let kind = document["kind"].as_str().unwrap_or_default().to_owned();
            match kind.as_str() {
                "ClusterConfiguration" => self.change_cluster(document),
                "InitConfiguration" => self.change_node(document, ""),
                "JoinConfiguration" => self.change_node(document, "/controlPlane"),
                _ => {}
            }
            let is_worker = kind == "JoinConfiguration" && document.get("controlPlane").is_none();
            let controller_manager = document.get("controllerManager").cloned();
            for wanted in self
                .merges
                .iter()
                .filter(|wanted| wanted["kind"] == kind.as_str())
            {
                merge(document, wanted, true);
            }
            if kind == "ClusterConfiguration"
                && document.get("controllerManager") != controller_manager.as_ref()
            {
                keep_allocation_off(document);
            }
            if let Some(document) = document.as_object_mut().filter(|_| is_worker) {
                document.remove("controlPlane");
            }
        }
    }

    fn change_cluster(&self, cluster: &mut Value) {
        if !self.gates.is_empty() {
            let gates: Map<String, Value> = self
                .gates
                .iter()
                .map(|(name, on)| (name.clone(), json!(on)))
                .collect();
            cluster["featureGates"] = gates.into();
        }
        if let Some(algorithm) = &self.encryption {
            cluster["encryptionAlgorithm"] = json!(algorithm);
        }
    }

    /// `keyed`: a pointer to what has the certificate key.
    fn change_node(&self, document: &mut Value, keyed: &str) {
        if self.copy_certs != CopyCerts::Auto
            && let Some(Value::Object(keyed)) = document.pointer_mut(keyed)
        {
            keyed.remove("certificateKey");
        }
        if let Some(ignored) = &self.ignored {
            document["nodeRegistration"]["ignorePreflightErrors"] = json!(ignored);
        }
        if self.patches {
            document["patches"] = json!({"directory": path::PATCHES});
        }
    }

    /// The rules for one version, with the chosen configuration API.
    ///
    /// # Errors
    /// When that is no version, or there is no such API.
    pub fn policy(&self, kubernetes: &str) -> Result<Policy, String> {
        let policy = Policy::of(kubernetes)?;
        match &self.config_api {
            Some(api) => policy.with_config_api(api),
            None => Ok(policy),
        }
    }
}

/// A flag's value in `extraArgs`, which is a list in v1beta4 and a map in v1beta3; null if it is not there.
pub(super) fn flag_value<'a>(args: &'a Value, name: &str) -> &'a Value {
    match args
        .as_array()
        .and_then(|list| list.iter().rfind(|arg| arg["name"] == name))
    {
        Some(arg) => &arg["value"],
        None => &args[name],
    }
}

/// Turns the controller manager's allocation of ranges off again, if the user's documents have changed or removed that flag.
fn keep_allocation_off(cluster: &mut Value) {
    let args = &cluster["controllerManager"]["extraArgs"];
    if *flag_value(args, ALLOCATE_NODE_CIDRS) == "false" {
        return;
    }

    let is_map =
        args.is_object() || (args.is_null() && cluster["apiVersion"] == "kubeadm.k8s.io/v1beta3");
    let off = if is_map {
        json!({ALLOCATE_NODE_CIDRS: "false"})
    } else {
        json!([{"name": ALLOCATE_NODE_CIDRS, "value": "false"}])
    };
    merge(
        cluster,
        &json!({"controllerManager": {"extraArgs": off}}),
        true,
    );
}

/// RFC 7386, except that `kind` and `apiVersion` of the document stay, and that lists of arguments are merged by name.
fn merge(into: &mut Value, from: &Value, outermost: bool) {
    if let (Value::Array(ours), Value::Array(theirs)) = (&mut *into, from)
        && !theirs.is_empty()
        && ours
            .iter()
            .chain(theirs)
            .all(|entry| entry["name"].is_string())
    {
        ours.retain(|our| theirs.iter().all(|their| their["name"] != our["name"]));
        ours.extend(theirs.iter().cloned());
        return;
    }
    let Value::Object(from) = from else {
        from.clone_into(into);
        return;
    };
    if !into.is_object() {
        *into = json!({});
    }
    let Value::Object(into) = into else { return };
    for (name, value) in from {
        if outermost && (name == "kind" || name == "apiVersion") {
            continue;
        }
        if value.is_null() {
            into.remove(name);
        } else {
            merge(
                into.entry(name.clone()).or_insert(Value::Null),
                value,
                false,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patches_are_merged_into_documents_of_the_same_kind() {
        let mut kubeadm_overrides = KubeadmOverrides::default();
        let text = "kind: ClusterConfiguration\nnetworking: {podSubnet: null, dnsDomain: x}\nnew: {a: {b: null, c: 1}}\n---\nkind: InitConfiguration\nskipPhases: [addon]\n";
        kubeadm_overrides.patch(text).expect("fine");
        let mut documents = [
            json!({"apiVersion": "v1", "kind": "ClusterConfiguration", "networking": {"podSubnet": "p", "serviceSubnet": "s"}}),
            json!({"kind": "KubeletConfiguration"}),
        ];
        kubeadm_overrides.change(&mut documents);
        let want = json!({"apiVersion": "v1", "kind": "ClusterConfiguration",
            "networking": {"serviceSubnet": "s", "dnsDomain": "x"}, "new": {"a": {"c": 1}}});
        assert_eq!(documents[0], want);
        let arg = |name: &str, value: &str| json!({"name": name, "value": value});
        let mut args = json!({"args": [arg("a", "1"), arg("b", "2")], "names": ["x"]});
        merge(
            &mut args,
            &json!({"args": [arg("b", "3"), arg("b", "4")], "names": ["y"]}),
            false,
        );
        assert_eq!(
            args,
            json!({"args": [arg("a", "1"), arg("b", "3"), arg("b", "4")], "names": ["y"]})
        );
        assert_eq!(documents[1], json!({"kind": "KubeletConfiguration"}));
        for (text, says) in [
            ("a: 1", "no `kind`"),
            ("kind: Pod", "Pod is not one of"),
            ("a: [", ""),
            (
                "{kind: ClusterConfiguration, encryptionAlgorithm: ML-DSA-44}",
                "cannot read ML-DSA-44 keys",
            ),
        ] {
            let why = kubeadm_overrides.patch(text).expect_err("wrong");
            assert!(why.contains(says), "{text}: {why}");
        }
    }

    #[test]
    fn each_flag_changes_its_field() {
        let kubeadm_overrides = KubeadmOverrides {
            copy_certs: CopyCerts::Manual,
            ignored: Some(vec!["Swap".into()]),
            gates: vec![("A".into(), true), ("B".into(), false)],
            encryption: Some("ECDSA-P384".into()),
            patches: true,
            ..KubeadmOverrides::default()
        };
        let mut documents = [
            json!({"kind": "ClusterConfiguration"}),
            json!({"kind": "InitConfiguration", "certificateKey": "k", "nodeRegistration": {"name": "n", "ignorePreflightErrors": ["x"]}}),
            json!({"kind": "JoinConfiguration", "controlPlane": {"certificateKey": "k", "localAPIEndpoint": {}}}),
            json!({"kind": "JoinConfiguration"}),
        ];
        kubeadm_overrides.change(&mut documents);
        let patches = json!({"directory": "/kinder/patches"});
        let node = json!({"ignorePreflightErrors": ["Swap"]});
        assert_eq!(documents[0]["featureGates"], json!({"A": true, "B": false}));
        assert_eq!(documents[0]["encryptionAlgorithm"], "ECDSA-P384");
        let init = json!({"kind": "InitConfiguration", "patches": patches,
            "nodeRegistration": {"name": "n", "ignorePreflightErrors": ["Swap"]}});
        assert_eq!(documents[1], init);
        let join = json!({"kind": "JoinConfiguration", "patches": patches,
            "controlPlane": {"localAPIEndpoint": {}}, "nodeRegistration": node});
        assert_eq!(documents[2], join);
        assert_eq!(documents[3].get("controlPlane"), None);
    }

    #[test]
    fn modes_have_the_names_of_kinders_flags() {
        for (word, mode) in DiscoveryMode::WORDS {
            assert_eq!(word.parse(), Ok(mode));
        }
        assert!(
            "bogus"
                .parse::<DiscoveryMode>()
                .is_err_and(|why| why.contains("file-with-token"))
        );
        assert_eq!("none".parse(), Ok(CopyCerts::None));
        assert!("yes".parse::<CopyCerts>().is_err());
    }
}
