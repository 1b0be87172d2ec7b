//! The flags that the shim adds to someone else's kubeadm command.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use joinder_model::event::upstream::kubeadm_args::{
    KubeadmArgs, REQUIRED_VERBOSITY, covers_kernel_check,
};

/// The keys of kubeadm's documents that can have `ignorePreflightErrors`.
const CONFIG_SECTIONS: [&str; 4] = ["nodeRegistration", "plan", "apply", "node"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AddedFlag {
    Verbosity,
    /// Only in the image for installers.
    IgnoredKernelChecks,
}

impl AddedFlag {
    /// `config` is the text of the command's `--config`.
    pub(super) fn is_needed(self, args: &KubeadmArgs<'_>, config: &[u8]) -> bool {
        match self {
            Self::Verbosity => args.needs_more_verbosity(),
            // kubeadm refuses the name of a check next to `all`.
            Self::IgnoredKernelChecks => args.checks_kernel() && !ignores_kernel_check(config),
        }
    }

    pub fn to_argument(self) -> String {
        match self {
            Self::Verbosity => format!("--v={REQUIRED_VERBOSITY}"),
            Self::IgnoredKernelChecks => "--ignore-preflight-errors=SystemVerification".to_owned(),
        }
    }

    pub fn reason(self) -> &'static str {
        match self {
            Self::Verbosity => "to see its calls to etcd",
            Self::IgnoredKernelChecks => "because the kernel is the host's",
        }
    }
}

fn ignores_kernel_check(config: &[u8]) -> bool {
    let documents: Vec<Value> =
        serde_saphyr::from_multiple(&String::from_utf8_lossy(config)).unwrap_or_default();
    documents
        .iter()
        .flat_map(|document| CONFIG_SECTIONS.map(|key| &document[key]["ignorePreflightErrors"]))
        .filter_map(Value::as_array)
        .flatten()
        .filter_map(Value::as_str)
        .any(covers_kernel_check)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernel_check_is_only_ignored_where_kubeadm_accepts_that() {
        for (line, config, expected) in [
            ("init", "", true),
            ("join --ignore-preflight-errors Mem", "not: [yaml", true),
            ("join phase preflight", "", true),
            ("init phase certs all", "", false),
            ("token create", "", false),
            ("init --ignore-preflight-errors=All", "", false),
            (
                "join",
                "a: b\n---\nnodeRegistration: {ignorePreflightErrors: [all]}",
                false,
            ),
        ] {
            let argv: Vec<String> = format!("kubeadm {line}")
                .split(' ')
                .map(str::to_owned)
                .collect();
            let is_needed = AddedFlag::IgnoredKernelChecks
                .is_needed(&KubeadmArgs::parse(&argv), config.as_bytes());
            assert_eq!(is_needed, expected, "{line}");
        }
    }
}
