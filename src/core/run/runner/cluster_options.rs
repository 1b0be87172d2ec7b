//! What the command line changes in a workflow's cluster.
//!
//! Each command that creates clusters takes these options as one group. Whatever follows from them is in this file: their flags, the
//! planner's input, and what tells results apart in records, ledgers and searches.

use std::convert::Infallible;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::bail;
use clap::Args;
use sha2::{Digest, Sha256};

use super::load_workflows::{LoadError, base_plan_options};
use crate::planner::{ClusterFlags, PlanOptions, WatchFlags, is_valid_mount};
use joinder_cluster::config_file::ConfigFile;
use joinder_model::event::{CasePlan, ENFORCE_FLAG, IGNORE_EXTRA_NODES_FLAG};
use joinder_model::ledger::file::LedgerEntry;
use joinder_model::workflow::{Endpoint, EtcdPlacement, IpFamily, value_name};
use joinder_system::env;

const ENFORCE_VARIABLE: &str = "JOINDER_ENFORCE_INVARIANTS";
/// etcd's election timeout has a maximum of 50 s.
const MAX_PATIENCE: u32 = 50;

#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct ClusterOptions {
    /// Node image, pulled if missing; kind's images work too, such as `kindest/node:v1.36.4` [default: by version]
    #[arg(long)]
    pub image: Option<String>,
    /// Use this kubeadm binary on all nodes
    #[arg(long, value_name = "PATH")]
    pub kubeadm: Option<PathBuf>,
    /// Use this kubelet binary on all nodes
    #[arg(long, value_name = "PATH")]
    pub kubelet: Option<PathBuf>,
    /// Use this etcd binary on all nodes
    #[arg(long, value_name = "PATH")]
    pub etcd: Option<PathBuf>,
    /// A kubeadm or kind configuration file, adapted to the test cluster
    #[arg(long, value_name = "FILE", value_parser = parse_path)]
    pub config: Option<PathBuf>,
    /// Allow a workflow that lacks nodes for which --config has settings
    #[arg(long)]
    pub ignore_extra_nodes: bool,
    /// The kind of control-plane endpoint [default: load-balancer with several control-plane nodes, else first-node]
    #[arg(long, value_name = "KIND")]
    pub endpoint: Option<Endpoint>,
    /// The IP family of nodes, pods and Services [default: ipv4]
    #[arg(long, value_name = "FAMILY")]
    pub ip_family: Option<IpFamily>,
    /// Run an external etcd with TLS there [default: stacked etcd]
    #[arg(long, value_name = "WHERE")]
    pub etcd_on: Option<EtcdPlacement>,
    /// Mount a directory of the engine's host into the nodes; can be repeated or separated by commas
    #[arg(long, value_name = "FROM:TO[:ro]", value_delimiter = ',', value_parser = parse_volume)]
    pub volume: Vec<String>,
    /// On a slow machine, multiply all timeouts by N, including those of kubeadm and etcd
    #[arg(long, value_name = "N", value_parser = parse_patience)]
    pub patience: Option<u32>,
    #[command(flatten)]
    pub connectivity: Connectivity,

    // `run` has flags for these too. Other commands decide on some of them by themselves.
    #[arg(skip)]
    pub name: Option<String>,
    #[arg(skip)]
    pub kubernetes: Option<String>,
    /// The image that the last upgrade of a workflow goes to.
    #[arg(skip)]
    pub upgrade_image: Option<String>,
    #[arg(skip)]
    pub fast: bool,
    /// Only the shortcuts of upgrades. `qualify` chooses them for each test, so they are no part of the [`LedgerKey`].
    #[arg(skip)]
    pub fast_upgrades: bool,
    #[arg(skip)]
    pub drill: bool,
    #[arg(skip)]
    pub etcd_version: Option<String>,
    #[arg(skip)]
    pub enforcement: Enforcement,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct Connectivity {
    /// Let nodes and pods reach what this machine reaches; by default, those of a workflow reach only their own networks
    #[arg(long, conflicts_with = "offline")]
    pub online: bool,
    /// Let nodes and pods reach only their own networks, also those of `create cluster` and of kinder's workflows; `JOINDER_OFFLINE=1` does the same
    #[arg(long)]
    pub offline: bool,
}

impl Connectivity {
    /// `None` if neither a flag nor the environment says whether the nodes are offline.
    fn offline_setting(self) -> Option<bool> {
        if self.online || self.offline {
            Some(self.offline)
        } else {
            ClusterFlags::from_env().offline
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct Enforcement {
    /// Judge more invariants in a cluster that commands create, and require their evidence; joinder then writes to its etcd, and wraps its kubeadm. `JOINDER_ENFORCE_INVARIANTS=1` does the same
    #[arg(long)]
    enforce_invariants: bool,
}

impl Enforcement {
    pub fn is_on(self) -> bool {
        self.enforce_invariants || env::is_enabled(ENFORCE_VARIABLE)
    }
}

/// One option as a flag of `joinder run`.
pub struct Flag {
    pub name: &'static str,
    /// What stands on the command line; empty if the option is not set.
    pub words: Vec<String>,
}

/// What tells the rounds of one case and image apart in a ledger. The default is that of a run without options.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LedgerKey {
    pub customizations: Vec<String>,
    pub inputs_id: Option<String>,
    pub is_fast: bool,
}

impl ClusterOptions {
    /// All options, including those that are not set.
    pub fn flags(&self) -> Vec<Flag> {
        let Self {
            image,
            kubeadm,
            kubelet,
            etcd,
            config,
            ignore_extra_nodes,
            endpoint,
            ip_family,
            etcd_on,
            volume,
            patience,
            connectivity,
            name,
            kubernetes,
            upgrade_image,
            fast,
            fast_upgrades,
            drill,
            etcd_version,
            enforcement,
        } = self;
        vec![
            Flag::with_values("--name", name),
            Flag::with_values("--kubernetes", kubernetes),
            Flag::with_values("--etcd-version", etcd_version),
            Flag::with_values("--image", image),
            Flag::with_values("--upgrade-image", upgrade_image),
            Flag::with_values("--kubeadm", kubeadm.as_deref().map(Path::display)),
            Flag::with_values("--kubelet", kubelet.as_deref().map(Path::display)),
            Flag::with_values("--etcd", etcd.as_deref().map(Path::display)),
            Flag::with_values("--config", config.as_deref().map(Path::display)),
            Flag::switch(IGNORE_EXTRA_NODES_FLAG, *ignore_extra_nodes),
            Flag::with_values("--endpoint", endpoint.as_ref().map(value_name)),
            Flag::with_values("--ip-family", ip_family.as_ref().map(value_name)),
            Flag::with_values("--etcd-on", etcd_on.as_ref().map(value_name)),
            Flag::with_values("--volume", volume),
            Flag::with_values("--patience", patience),
            Flag::switch("--fast", *fast),
            Flag::switch("--fast-upgrades", *fast_upgrades),
            Flag::switch("--drill", *drill),
            Flag::switch("--online", connectivity.online),
            Flag::switch("--offline", self.is_offline()),
            Flag::switch(ENFORCE_FLAG, enforcement.is_on()),
        ]
    }

    /// The planner's input for these options and the values of `--var`. This reads the file of `--config`.
    pub fn plan_options(&self, vars: &[(String, String)]) -> Result<PlanOptions, LoadError> {
        let config = self.config.as_deref().map(ConfigFile::read).transpose()?;
        Ok(PlanOptions {
            cluster_name: self.name.clone(),
            watch: WatchFlags {
                cluster: self.name.clone(),
                is_enforced: self.enforcement.is_on(),
            },
            fast: self.fast,
            fast_upgrades: self.fast_upgrades,
            drill: self.drill,
            cluster: ClusterFlags {
                kubernetes: self.kubernetes.clone(),
                etcd_version: self.etcd_version.clone(),
                volumes: self.volume.clone(),
                config: config.map(Arc::new),
                has_image: self.image.is_some(),
                ignores_extra_nodes: self.ignore_extra_nodes,
                endpoint: self.endpoint,
                ip_family: self.ip_family,
                external_etcd: self.etcd_on,
                offline: self.connectivity.offline_setting(),
            },
            ..base_plan_options(vars)
        })
    }

    /// Leaves out what the planner writes into a plan's workflow, for running that workflow.
    pub fn without_planned_options(&self) -> Self {
        Self {
            name: None,
            kubernetes: None,
            volume: Vec::new(),
            config: None,
            ignore_extra_nodes: false,
            endpoint: None,
            ip_family: None,
            etcd_on: None,
            drill: false,
            connectivity: Connectivity::default(),
            ..self.clone()
        }
    }

    /// The same setup with the image and the binaries of a release, to compare the user's build with.
    pub fn without_own_build(&self) -> Self {
        Self {
            image: None,
            upgrade_image: None,
            kubeadm: None,
            kubelet: None,
            etcd: None,
            ..self.clone()
        }
    }

    pub fn has_own_build(&self) -> bool {
        *self != self.without_own_build()
    }

    /// The name of each replaced program, and the file that replaces it.
    pub fn replaced_programs(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        [
            ("kubeadm", &self.kubeadm),
            ("kubelet", &self.kubelet),
            ("etcd", &self.etcd),
        ]
        .into_iter()
        .filter_map(|(name, path)| Some((name, path.as_deref()?)))
    }

    /// The files of this machine that the options name.
    pub fn input_files(&self) -> impl Iterator<Item = &Path> {
        let programs = self.replaced_programs().map(|(_name, path)| path);
        programs.chain(self.config.as_deref())
    }

    /// The fields of a case's record that follow from the options.
    pub(super) fn to_record(&self) -> CasePlan {
        let replaced_programs = self
            .replaced_programs()
            .map(|(name, _path)| name.to_owned());
        CasePlan {
            patience: self.patience.unwrap_or(1),
            replaced_programs: replaced_programs.collect(),
            changes_by_flags: self.describe_changes(),
            inputs_id: self.identify_inputs(),
            has_image_flag: self.image.is_some(),
            ..CasePlan::default()
        }
    }

    /// The key that a ledger has for rounds with these options.
    pub fn ledger_key(&self) -> LedgerKey {
        let record = self.to_record();
        LedgerKey {
            customizations: record.customizations(),
            inputs_id: record.inputs_id,
            is_fast: self.fast,
        }
    }

    /// Identifies a search of this `workflow`, which must be planned with these options. `image_id` identifies the contents of
    /// the user's image. Stored searches are found by this, so options that are not set must add nothing.
    pub fn fingerprint(&self, workflow: &str, image_id: Option<&str>) -> io::Result<String> {
        let mut hasher = Sha256::new_with_prefix(workflow);
        for (_name, path) in self.replaced_programs() {
            io::copy(&mut File::open(path)?, &mut hasher)?;
        }
        hasher.update(image_id.unwrap_or_default());
        Ok(format!("{:x}", hasher.finalize()))
    }

    /// Whether the user has asked for that. A workflow's default does not count.
    pub fn is_offline(&self) -> bool {
        self.connectivity.offline_setting() == Some(true)
    }

    /// Describes each change to the workflow's `cluster` in a few words, as in `config kubeadm.yaml`. `--offline` and `--online` are
    /// left out, so that rounds with and without them are counted together.
    fn describe_changes(&self) -> Vec<String> {
        let mut changes = Vec::new();
        if let Some(name) = self.config.as_deref().and_then(Path::file_name) {
            changes.push(format!("config {}", name.display()));
        }
        if let Some(endpoint) = &self.endpoint {
            changes.push(format!("endpoint {}", value_name(endpoint)));
        }
        if let Some(family) = &self.ip_family {
            changes.push(format!("ipFamily {}", value_name(family)));
        }
        if let Some(placement) = &self.etcd_on {
            changes.push(format!("etcd on {}", value_name(placement)));
        }
        if self.drill {
            changes.push("drill".to_owned());
        }
        for volume in &self.volume {
            changes.push(format!("volume {volume}"));
        }
        changes
    }

    /// A short hash of the input files; `None` without any, or if one cannot be read again, such as a pipe.
    fn identify_inputs(&self) -> Option<String> {
        let files: Vec<&Path> = self.input_files().collect();
        if files.is_empty() || !files.iter().all(|path| path.is_file()) {
            return None;
        }

        let mut hasher = Sha256::new();
        for path in files {
            io::copy(&mut File::open(path).ok()?, &mut hasher).ok()?;
        }
        Some(format!("{:.12x}", hasher.finalize()))
    }
}

impl Flag {
    pub fn is_given(&self) -> bool {
        !self.words.is_empty()
    }

    /// The flag is repeated for each value.
    pub(super) fn with_values(
        name: &'static str,
        values: impl IntoIterator<Item: ToString>,
    ) -> Self {
        let words = values
            .into_iter()
            .flat_map(|value| [name.to_owned(), value.to_string()]);
        Self {
            name,
            words: words.collect(),
        }
    }

    fn switch(name: &'static str, is_set: bool) -> Self {
        let words = Vec::from_iter(is_set.then(|| name.to_owned()));
        Self { name, words }
    }
}

impl From<&LedgerEntry> for LedgerKey {
    fn from(round: &LedgerEntry) -> Self {
        Self {
            customizations: round.customizations.clone(),
            inputs_id: round.inputs_id.clone(),
            is_fast: round.is_fast,
        }
    }
}

fn parse_volume(text: &str) -> anyhow::Result<String> {
    // As with Docker, a single path is a new, empty volume.
    let is_single_path = text.starts_with('/') && !text.contains(':');
    if !is_single_path && !is_valid_mount(text) {
        bail!("write it as in ./audit:/etc/kubernetes/audit:ro");
    }
    Ok(text.to_owned())
}

/// Parses the value of `--patience`, the factor by which all time limits are multiplied on a slow machine.
pub fn parse_patience(text: &str) -> anyhow::Result<u32> {
    match text.parse() {
        Ok(factor @ 1..=MAX_PATIENCE) => Ok(factor),
        _ => bail!("write an integer from 1 to {MAX_PATIENCE}"),
    }
}

/// Parses a path. Unlike clap's own parser, this also accepts an empty one.
pub fn parse_path(text: &str) -> Result<PathBuf, Infallible> {
    Ok(text.into())
}
