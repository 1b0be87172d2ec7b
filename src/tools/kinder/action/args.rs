//! The actions of `joinder do` and their flags. As in kinder, every action accepts every flag; its help shows those that it reads.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, anyhow, bail};
use clap::{Arg, Args, Subcommand, ValueEnum};

use super::context::ActionOptions;
use super::dispatch::KinderAction;
use joinder_cluster::kubeadm::overrides::{CopyCerts, DiscoveryMode, KubeadmOverrides};
use joinder_cluster::kubeadm::version_rules::check_key_algorithm;
use joinder_cluster::node::PatchFile;
use joinder_frontend::args::NameArgs;
use joinder_model::workflow::limits::FILE_SIZE_LIMIT;
use joinder_run::runner::parse_patience;
use joinder_steps::step::{Order, parse_go_duration};
use joinder_system::input;

/// As in kinder.
const DEFAULT_WAIT: Duration = Duration::from_mins(5);

const JOIN_HELP: &str = "Examples:\n  joinder do kubeadm-join --copy-certs auto --order parallel\n  joinder do kubeadm-join --only-node joinder-worker-1 --discovery-mode file-with-token";
const INIT_HELP: &str = "Uses kinder's fixed secrets, such as the token abcdef.0123456789abcdef, so that a later join knows them.\n\nExamples:\n  joinder create cluster --control-plane-nodes 3 --nodes-only && joinder do kubeadm-init\n  joinder do kubeadm-init --use-phases --config-patch ./patch.yaml";
const UPGRADE_HELP: &str = "Each node needs /kinder/upgrade/version and /kinder/upgrade/vX.Y.Z with kubeadm, kubelet, kubectl and the images as *.tar files.\n\nExamples:\n  joinder do kubeadm-upgrade --upgrade-version v1.37.2";

#[derive(Debug, Subcommand)]
pub enum Do {
    /// Show nodes, pods, images and etcd members
    #[command(
        after_help = "Examples:\n  joinder do cluster-info --name b",
        mut_args(hide_ignored(KinderAction::ClusterInfo))
    )]
    ClusterInfo(DoArgs),
    /// Copy the first control-plane node's certificate authorities to the others
    #[command(
        after_help = "Examples:\n  joinder do copy-certs --name b",
        mut_args(hide_ignored(KinderAction::CopyCerts))
    )]
    CopyCerts(DoArgs),
    /// Write kubeadm's configuration into the nodes without running kubeadm
    #[command(
        after_help = "Examples:\n  joinder do kubeadm-config --only-node joinder-worker-1",
        mut_args(hide_ignored(KinderAction::KubeadmConfig))
    )]
    KubeadmConfig(DoArgs),
    /// Run kubeadm init on the first control-plane node
    #[command(after_help = INIT_HELP, mut_args(hide_ignored(KinderAction::KubeadmInit)))]
    KubeadmInit(DoArgs),
    /// Run kubeadm join on the other nodes
    #[command(after_help = JOIN_HELP, mut_args(hide_ignored(KinderAction::KubeadmJoin)))]
    KubeadmJoin(DoArgs),
    /// Run kubeadm reset on all nodes, last one first
    #[command(
        after_help = "Examples:\n  joinder do kubeadm-reset --only-node joinder-control-plane-3",
        mut_args(hide_ignored(KinderAction::KubeadmReset))
    )]
    KubeadmReset(DoArgs),
    /// Run kubeadm upgrade on one node after the other, then restart the kubelets with the new version
    #[command(after_help = UPGRADE_HELP, mut_args(hide_ignored(KinderAction::KubeadmUpgrade)))]
    KubeadmUpgrade(DoArgs),
    /// Update the load balancer's list of control-plane nodes
    #[command(
        after_help = "Examples:\n  joinder do loadbalancer --name b",
        mut_args(hide_ignored(KinderAction::LoadBalancer))
    )]
    #[command(name = "loadbalancer")]
    LoadBalancer(DoArgs),
    /// Sign all certificates before kubeadm init, then remove the CA's key
    #[command(
        after_help = "Examples:\n  joinder do setup-external-ca && joinder do kubeadm-init",
        mut_args(hide_ignored(KinderAction::SetupExternalCa))
    )]
    SetupExternalCa(DoArgs),
    /// Test a service and cluster DNS from each node
    #[command(
        after_help = "Examples:\n  joinder do smoke-test --wait 1m",
        mut_args(hide_ignored(KinderAction::SmokeTest))
    )]
    SmokeTest(DoArgs),
}

impl Do {
    pub(super) fn into_parts(self) -> (KinderAction, DoArgs) {
        match self {
            Self::ClusterInfo(args) => (KinderAction::ClusterInfo, args),
            Self::CopyCerts(args) => (KinderAction::CopyCerts, args),
            Self::KubeadmConfig(args) => (KinderAction::KubeadmConfig, args),
            Self::KubeadmInit(args) => (KinderAction::KubeadmInit, args),
            Self::KubeadmJoin(args) => (KinderAction::KubeadmJoin, args),
            Self::KubeadmReset(args) => (KinderAction::KubeadmReset, args),
            Self::KubeadmUpgrade(args) => (KinderAction::KubeadmUpgrade, args),
            Self::LoadBalancer(args) => (KinderAction::LoadBalancer, args),
            Self::SetupExternalCa(args) => (KinderAction::SetupExternalCa, args),
            Self::SmokeTest(args) => (KinderAction::SmokeTest, args),
        }
    }
}

/// kinder's flags, then joinder's own. Flags that an action ignores cause a warning.
#[derive(Debug, Args)]
pub struct DoArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Run only on this node, given by its full name
    #[arg(long, value_name = "NODE")]
    only_node: Option<String>,
    /// Print the plan without running anything
    #[arg(long)]
    dry_run: bool,
    /// Do not compare the control-plane nodes that join with the first one
    #[arg(long)]
    skip_inspection: bool,
    /// Run each kubeadm phase separately
    #[arg(long)]
    use_phases: bool,
    /// Version to upgrade to
    #[arg(long, value_name = "VERSION")]
    upgrade_version: Option<String>,
    /// How certificates get to the other control-plane nodes; auto lets kubeadm do it [default: manual]
    #[arg(long, value_name = "none|manual|auto")]
    copy_certs: Option<CopyCerts>,
    /// How nodes find the cluster: token, file, file-with-token, file-with-embedded-client-certificates or
    /// file-with-external-client-certificates [default: token]
    #[arg(long, value_name = "MODE")]
    discovery_mode: Option<DiscoveryMode>,
    /// How long to wait for results, as in 1m30s; 0 does not wait [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = parse_wait)]
    wait: Option<Duration>,
    /// kubeadm's log level, its flag --v [default: 0]
    #[arg(long, short = 'v', value_name = "N")]
    kubeadm_verbosity: Option<u8>,
    /// Directory with patches for kubeadm
    // a String because clap rejects empty paths
    #[arg(long, value_name = "DIR")]
    patches: Option<String>,
    /// Preflight errors to ignore, separated by commas; replaces the default list of the three that always occur in containers
    #[arg(long, value_name = "NAMES")]
    ignore_preflight_errors: Option<String>,
    /// Version of kubeadm's configuration, v1beta3 or v1beta4 [default: the newest one that kubeadm supports]
    #[arg(long, value_name = "VERSION")]
    kubeadm_config_version: Option<String>,
    /// A feature gate; can be repeated or separated by commas
    #[arg(long, value_name = "NAME=BOOL")]
    kubeadm_feature_gate: Vec<String>,
    /// Algorithm for kubeadm's keys, as in ECDSA-P384
    #[arg(long, value_name = "ALGORITHM")]
    kubeadm_encryption_algorithm: Option<String>,
    /// Order in which nodes join [default: serial]
    #[arg(long, value_enum)]
    order: Option<NodeOrder>,
    /// On a slow machine, multiply all timeouts by N, including those of kubeadm and etcd
    #[arg(long, value_name = "N", value_parser = parse_patience)]
    pub(super) patience: Option<u32>,
    /// File with YAML documents to merge into kubeadm's documents of the same kind
    #[arg(long, value_name = "FILE")]
    config_patch: Vec<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum NodeOrder {
    /// One after the other
    Serial,
    /// All in parallel
    Parallel,
    /// etcd's phase one node after the other, the phases before and after it in parallel
    Staged,
}

/// Parses a duration in Go's format, such as `1m30s`, as kinder does.
fn parse_wait(text: &str) -> anyhow::Result<Duration> {
    let nanoseconds = parse_go_duration(text)?;
    match u64::try_from(nanoseconds) {
        Ok(nanoseconds) => Ok(Duration::from_nanos(nanoseconds)),
        Err(_) => bail!("it cannot be negative"),
    }
}

impl DoArgs {
    /// Turns the flags into the options of an action, with kinder's defaults, and reads the files that they name.
    pub(super) fn options(&self) -> anyhow::Result<ActionOptions> {
        let kubeadm_overrides = self.kubeadm_overrides()?;
        let patches = match non_empty(self.patches.as_deref()) {
            Some(dir) => {
                read_patches(&dir).with_context(|| format!("--patches: cannot read {dir}"))?
            }
            None => Vec::new(),
        };

        Ok(ActionOptions {
            cluster_name: self.cluster.name.clone(),
            only_node: non_empty(self.only_node.as_deref()),
            dry_run: self.dry_run,
            inspects_nodes: !self.skip_inspection,
            wait: self.wait.unwrap_or(DEFAULT_WAIT),
            order: match self.order {
                None | Some(NodeOrder::Serial) => Order::Serial,
                Some(NodeOrder::Parallel) => Order::Parallel,
                Some(NodeOrder::Staged) => Order::Staged,
            },
            upgrade_version: self.upgrade_version.clone(),
            patches,
            kubeadm_overrides,
        })
    }

    /// Collects the flags that change how kubeadm is configured and run, with kinder's defaults.
    fn kubeadm_overrides(&self) -> anyhow::Result<KubeadmOverrides> {
        let mut overrides = KubeadmOverrides {
            verbosity: Some(self.kubeadm_verbosity.unwrap_or(0)),
            run_phases_separately: self.use_phases,
            copy_certs: self.copy_certs.unwrap_or(CopyCerts::Manual),
            discovery: Some(self.discovery_mode.unwrap_or(DiscoveryMode::Token)),
            ignored_preflight_errors: self.ignore_preflight_errors.as_deref().map(split_at_commas),
            config_api: non_empty(self.kubeadm_config_version.as_deref()),
            feature_gates: parse_feature_gates(&self.kubeadm_feature_gate)?,
            encryption_algorithm: non_empty(self.kubeadm_encryption_algorithm.as_deref()),
            // kubeadm's configuration always names the folder of patches, even without `--patches`.
            has_patches_dir: true,
            ..KubeadmOverrides::default()
        };

        check_encryption_algorithm(&overrides)?;
        for file in &self.config_patch {
            apply_config_patch(&mut overrides, file)?;
        }
        Ok(overrides)
    }

    /// The names of the flags that are set, but that the action does not read.
    pub(super) fn flags_ignored_by(&self, action: KinderAction) -> Vec<&'static str> {
        ACTION_FLAGS
            .iter()
            .filter(|flag| (flag.is_set)(self) && !flag.read_by.contains(&action))
            .map(|flag| flag.name)
            .collect()
    }
}

/// Checks that joinder can read keys of the algorithm in `--kubeadm-encryption-algorithm`, and that kubeadm's
/// configuration can name that algorithm.
fn check_encryption_algorithm(overrides: &KubeadmOverrides) -> anyhow::Result<()> {
    let Some(algorithm) = &overrides.encryption_algorithm else {
        return Ok(());
    };
    if overrides.config_api.as_deref() == Some("v1beta3") {
        bail!(
            "--kubeadm-encryption-algorithm is not supported by v1beta3 of kubeadm's configuration"
        );
    }
    Ok(check_key_algorithm(algorithm)?)
}

/// A flag that only some actions read.
struct ActionFlag {
    name: &'static str,
    is_set: fn(&DoArgs) -> bool,
    read_by: &'static [KinderAction],
}

const ACTION_FLAGS: [ActionFlag; 14] = {
    use KinderAction::{
        KubeadmConfig as Config, KubeadmInit as Init, KubeadmJoin as Join, KubeadmReset as Reset,
        KubeadmUpgrade as Upgrade, SetupExternalCa, SmokeTest,
    };
    [
        ActionFlag {
            name: "only-node",
            is_set: |args| args.only_node.is_some(),
            read_by: &[Join, Upgrade, Reset, Config],
        },
        ActionFlag {
            name: "use-phases",
            is_set: |args| args.use_phases,
            read_by: &[Init, Join],
        },
        ActionFlag {
            name: "upgrade-version",
            is_set: |args| args.upgrade_version.is_some(),
            read_by: &[Upgrade],
        },
        ActionFlag {
            name: "copy-certs",
            is_set: |args| args.copy_certs.is_some(),
            read_by: &[Init, Join, Config],
        },
        ActionFlag {
            name: "discovery-mode",
            is_set: |args| args.discovery_mode.is_some(),
            read_by: &[Join, Config],
        },
        ActionFlag {
            name: "wait",
            is_set: |args| args.wait.is_some(),
            read_by: &[Init, Join, Upgrade, SmokeTest],
        },
        ActionFlag {
            name: "kubeadm-verbosity",
            is_set: |args| args.kubeadm_verbosity.is_some(),
            read_by: &[Init, Join, Reset, Upgrade, SetupExternalCa],
        },
        ActionFlag {
            name: "patches",
            is_set: |args| args.patches.is_some(),
            read_by: &[Init, Join, Upgrade],
        },
        ActionFlag {
            name: "ignore-preflight-errors",
            is_set: |args| args.ignore_preflight_errors.is_some(),
            read_by: &[Init, Join, Upgrade, Config],
        },
        ActionFlag {
            name: "kubeadm-config-version",
            is_set: |args| args.kubeadm_config_version.is_some(),
            read_by: &[Init, Join, Config],
        },
        ActionFlag {
            name: "kubeadm-feature-gate",
            is_set: |args| !args.kubeadm_feature_gate.is_empty(),
            read_by: &[Init, Config, SetupExternalCa],
        },
        ActionFlag {
            name: "kubeadm-encryption-algorithm",
            is_set: |args| args.kubeadm_encryption_algorithm.is_some(),
            read_by: &[Init, Config, SetupExternalCa],
        },
        ActionFlag {
            name: "order",
            is_set: |args| args.order.is_some(),
            read_by: &[Join],
        },
        ActionFlag {
            name: "config-patch",
            is_set: |args| !args.config_patch.is_empty(),
            read_by: &[Init, Join, Upgrade, Config, SetupExternalCa],
        },
    ]
};

/// Returns a function for clap's `mut_args`, which hides a flag from the help if this action does not read it.
fn hide_ignored(action: KinderAction) -> impl FnMut(Arg) -> Arg {
    move |arg| {
        let flag = ACTION_FLAGS
            .iter()
            .find(|flag| arg.get_long() == Some(flag.name));
        match flag {
            Some(flag) if !flag.read_by.contains(&action) => arg.hide(true),
            _ => arg,
        }
    }
}

/// Returns a copy of the text, or `None` if it is missing or empty. As in kinder, an empty flag counts as not set.
fn non_empty(text: Option<&str>) -> Option<String> {
    text.filter(|text| !text.is_empty()).map(str::to_owned)
}

fn split_at_commas(text: &str) -> Vec<String> {
    text.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Parses the values of `--kubeadm-feature-gate`. Each is a list such as `A=true,B=false`, perhaps in quotes.
fn parse_feature_gates(values: &[String]) -> anyhow::Result<Vec<(String, bool)>> {
    let mut gates = Vec::new();
    for value in values {
        let unquoted = value.trim().trim_matches(['"', '\'']);
        for gate in split_at_commas(unquoted) {
            gates.push(parse_feature_gate(&gate)?);
        }
    }
    Ok(gates)
}

fn parse_feature_gate(text: &str) -> anyhow::Result<(String, bool)> {
    if let Some((name, value)) = text.split_once('=')
        && let Ok(is_enabled) = value.trim().to_ascii_lowercase().parse()
    {
        return Ok((name.trim().to_owned(), is_enabled));
    }
    bail!("--kubeadm-feature-gate {text:?}: write it as NAME=true or NAME=false")
}

fn apply_config_patch(overrides: &mut KubeadmOverrides, file: &Path) -> anyhow::Result<()> {
    let documents = input::read_to_string(file, FILE_SIZE_LIMIT.max as u64)
        .with_context(|| format!("cannot read {}", file.display()))?;
    overrides
        .add_documents(&documents)
        .map_err(|error| anyhow!("{}: {error}", file.display()))
}

/// The name and the contents of each file in a folder, sorted by name.
fn read_patches(dir: &str) -> io::Result<Vec<PatchFile>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.path().is_file() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let contents = fs::read(entry.path())?;
            files.push(PatchFile { name, contents });
        }
    }
    files.sort_by(|left, right| left.name.cmp(&right.name));
    Ok(files)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct DoCommand {
        #[command(subcommand)]
        action: Do,
    }

    /// Parses what follows `joinder do`.
    fn parse_action(line: &str) -> (KinderAction, DoArgs) {
        let words = ["do"].into_iter().chain(line.split_whitespace());
        let command = DoCommand::try_parse_from(words).unwrap_or_else(|error| panic!("{error}"));
        command.action.into_parts()
    }

    fn parse_options(line: &str) -> anyhow::Result<ActionOptions> {
        let (_action, args) = parse_action(line);
        args.options()
    }

    #[test]
    fn flags_that_an_action_ignores_are_named() {
        let all_flags = "--only-node x --use-phases --upgrade-version v1.0.0 --copy-certs auto --discovery-mode file --wait 1m --kubeadm-verbosity 6 --patches . \
            --ignore-preflight-errors Swap --kubeadm-config-version v1beta4 --kubeadm-feature-gate A=true --kubeadm-encryption-algorithm RSA-2048 --order staged --config-patch f --dry-run";
        for (name, flags_read) in [
            ("cluster-info", 0),
            ("copy-certs", 0),
            ("loadbalancer", 0),
            ("smoke-test", 1),
            ("setup-external-ca", 4),
            ("kubeadm-reset", 2),
            ("kubeadm-config", 8),
            ("kubeadm-init", 10),
            ("kubeadm-join", 11),
            ("kubeadm-upgrade", 7),
        ] {
            let (action, args) = parse_action(&format!("{name} {all_flags}"));
            let ignored = args.flags_ignored_by(action);
            assert_eq!(
                ACTION_FLAGS.len() - ignored.len(),
                flags_read,
                "{name}: {ignored:?}"
            );
        }

        let (action, args) = parse_action("cluster-info");
        assert!(args.flags_ignored_by(action).is_empty());
    }

    #[test]
    fn defaults_are_kinders() {
        let options = parse_options("kubeadm-join").expect("fine");
        assert_eq!(options.wait, DEFAULT_WAIT);
        assert_eq!(options.order, Order::Serial);
        assert_eq!(options.only_node, None);
        assert!(!options.dry_run);

        let overrides = options.kubeadm_overrides;
        assert_eq!(overrides.log_level(), 0);
        assert_eq!(overrides.copy_certs, CopyCerts::Manual);
        assert_eq!(overrides.discovery, Some(DiscoveryMode::Token));
        assert_eq!(overrides.ignored_preflight_errors, None);
        assert!(overrides.feature_gates.is_empty());
        assert!(!overrides.run_phases_separately);
    }

    #[test]
    fn gates_stand_in_quotes_and_there_may_be_several() {
        let line = "kubeadm-init --kubeadm-feature-gate=\"RootlessControlPlane=true\" --kubeadm-feature-gate A=false,B=True";
        let gates = parse_options(line)
            .expect("fine")
            .kubeadm_overrides
            .feature_gates;
        assert_eq!(
            gates,
            [
                ("RootlessControlPlane".to_owned(), true),
                ("A".into(), false),
                ("B".into(), true)
            ]
        );

        let error = parse_options("kubeadm-init --kubeadm-feature-gate A").expect_err("wrong");
        assert!(error.to_string().contains("NAME=true"));
    }

    #[test]
    fn preflight_errors_and_waits_are_read_as_kinder_does() {
        let options = parse_options(
            "kubeadm-init --ignore-preflight-errors=Swap,KubeletVersion, --wait 1m30s",
        )
        .expect("fine");
        assert_eq!(
            options.kubeadm_overrides.ignored_preflight_errors,
            Some(vec!["Swap".into(), "KubeletVersion".into()])
        );
        assert_eq!(options.wait, Duration::from_secs(90));

        let without_unit = ["do", "kubeadm-init", "--wait", "90"];
        assert!(
            DoCommand::try_parse_from(without_unit).is_err(),
            "a length of time has a unit"
        );
    }

    #[test]
    fn patches_and_documents_come_from_files() {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("etcd.json"), "{}").expect("written");
        fs::write(folder.path().join("bad.yaml"), "kind: Pod").expect("written");
        let dir = folder.path().display();

        let options = parse_options(&format!("kubeadm-init --patches {dir}")).expect("fine");
        let names: Vec<&str> = options
            .patches
            .iter()
            .map(|patch| patch.name.as_str())
            .collect();
        assert_eq!(names, ["bad.yaml", "etcd.json"]);

        for (flags, expected) in [
            (
                format!("--config-patch {dir}/bad.yaml"),
                "Pod is not one of",
            ),
            (format!("--config-patch {dir}/none.yaml"), "cannot read"),
            (format!("--patches {dir}/none"), "cannot read"),
            (
                "--kubeadm-encryption-algorithm ML-DSA-65".into(),
                "cannot read ML-DSA-65 keys",
            ),
            (
                "--kubeadm-encryption-algorithm ECDSA-P384 --kubeadm-config-version v1beta3".into(),
                "v1beta3",
            ),
        ] {
            let error = parse_options(&format!("kubeadm-init {flags}")).expect_err("wrong");
            assert!(
                format!("{error:#}").contains(expected),
                "{flags}: {error:#}"
            );
        }
    }
}
