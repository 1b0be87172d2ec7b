//! The values that templates can use.

use std::collections::BTreeMap;

use super::ReleaseLabels;
use super::references::Namespace;

/// By what follows `.cluster.`, such as `cp2.address`.
pub type ClusterValues = BTreeMap<String, String>;

#[derive(Clone, Debug, Default)]
pub struct TemplateValues {
    pub vars: BTreeMap<String, String>,
    pub env: BTreeMap<String, String>,
    /// `None` until the cluster is planned, and if no template uses it.
    pub cluster: Option<ClusterValues>,
    /// Looks up versions for `resolve`.
    pub(crate) labels: ReleaseLabels,
    pub(crate) unknown_names: UnknownNames,
}

impl TemplateValues {
    pub(super) fn in_namespace(&self, namespace: Namespace) -> &BTreeMap<String, String> {
        match namespace {
            Namespace::Vars => &self.vars,
            Namespace::Env => &self.env,
        }
    }

    pub(super) fn in_namespace_mut(
        &mut self,
        namespace: Namespace,
    ) -> &mut BTreeMap<String, String> {
        match namespace {
            Namespace::Vars => &mut self.vars,
            Namespace::Env => &mut self.env,
        }
    }
}

/// When an unknown name is an error.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum UnknownNames {
    /// Anywhere in the text.
    #[default]
    RejectAlways,
    /// Like Go's `missingkey=error`: it may appear in a branch that is not taken.
    RejectIfEvaluated,
}
