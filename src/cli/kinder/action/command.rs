//! `joinder do ACTION`: the actions and their flags. As in kinder, every action accepts every flag; its help shows those that it reads.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::{Arg, Args, Subcommand, ValueEnum};
use tokio::task::JoinSet;

use super::output;
use crate::cli::arg_parsers::patience;
use crate::cli::args::NameArgs;
use crate::cli::{Ended, Exit, Signals, stderr};
use crate::kinder::action::{self, Action, Options};
use crate::kubeadm::overrides::{CopyCerts, DiscoveryMode, KubeadmOverrides};
use crate::kubeadm::version_rules::check_key_algorithm;
use crate::state::Bus;
use crate::step::Order;
use crate::sys::wait::multiply_limits;

/// kinder's default.
const WAIT: Duration = Duration::from_mins(5);

const JOIN: &str = "Examples:\n  joinder do kubeadm-join --copy-certs auto --order parallel\n  joinder do kubeadm-join --only-node joinder-worker-1 --discovery-mode file-with-token";
const INIT: &str = "Uses kinder's fixed secrets, such as the token abcdef.0123456789abcdef, so that a later join knows them.\n\nExamples:\n  joinder create cluster --control-plane-nodes 3 --nodes-only && joinder do kubeadm-init\n  joinder do kubeadm-init --use-phases --config-patch ./patch.yaml";
const UPGRADE: &str = "Each node needs /kinder/upgrade/version and /kinder/upgrade/vX.Y.Z with kubeadm, kubelet, kubectl and the images as *.tar files.\n\nExamples:\n  joinder do kubeadm-upgrade --upgrade-version v1.37.2";

#[derive(Debug, Subcommand)]
pub(crate) enum Do {
    /// Show nodes, pods, images and etcd members
    #[command(
        after_help = "Examples:\n  joinder do cluster-info --name b",
        mut_args(hide_ignored(Action::ClusterInfo))
    )]
    ClusterInfo(DoArgs),
    /// Copy the first control plane's certificate authorities to the others
    #[command(
        after_help = "Examples:\n  joinder do copy-certs --name b",
        mut_args(hide_ignored(Action::CopyCerts))
    )]
    CopyCerts(DoArgs),
    /// Write kubeadm's configuration into the nodes without running kubeadm
    #[command(
        after_help = "Examples:\n  joinder do kubeadm-config --only-node joinder-worker-1",
        mut_args(hide_ignored(Action::KubeadmConfig))
    )]
    KubeadmConfig(DoArgs),
    /// Run kubeadm init on the first control plane
    #[command(after_help = INIT, mut_args(hide_ignored(Action::KubeadmInit)))]
    KubeadmInit(DoArgs),
    /// Run kubeadm join on the other nodes
    #[command(after_help = JOIN, mut_args(hide_ignored(Action::KubeadmJoin)))]
    KubeadmJoin(DoArgs),
    /// Run kubeadm reset on all nodes, last one first
    #[command(
        after_help = "Examples:\n  joinder do kubeadm-reset --only-node joinder-control-plane-3",
        mut_args(hide_ignored(Action::KubeadmReset))
    )]
    KubeadmReset(DoArgs),
    /// Run kubeadm upgrade on one node after the other, then restart the kubelets with the new version
    #[command(after_help = UPGRADE, mut_args(hide_ignored(Action::KubeadmUpgrade)))]
    KubeadmUpgrade(DoArgs),
    /// Update the load balancer's list of control planes
    #[command(
        after_help = "Examples:\n  joinder do loadbalancer --name b",
        mut_args(hide_ignored(Action::LoadBalancer))
    )]
    #[command(name = "loadbalancer")]
    LoadBalancer(DoArgs),
    /// Sign all certificates before kubeadm init, then remove the CA's key
    #[command(
        after_help = "Examples:\n  joinder do setup-external-ca && joinder do kubeadm-init",
        mut_args(hide_ignored(Action::SetupExternalCa))
    )]
    SetupExternalCa(DoArgs),
    /// Test a service and cluster DNS from each node
    #[command(
        after_help = "Examples:\n  joinder do smoke-test --wait 1m",
        mut_args(hide_ignored(Action::SmokeTest))
    )]
    SmokeTest(DoArgs),
}

impl Do {
    fn parts(self) -> (Action, DoArgs) {
        match self {
            Self::ClusterInfo(args) => (Action::ClusterInfo, args),
            Self::CopyCerts(args) => (Action::CopyCerts, args),
            Self::KubeadmConfig(args) => (Action::KubeadmConfig, args),
            Self::KubeadmInit(args) => (Action::KubeadmInit, args),
            Self::KubeadmJoin(args) => (Action::KubeadmJoin, args),
            Self::KubeadmReset(args) => (Action::KubeadmReset, args),
            Self::KubeadmUpgrade(args) => (Action::KubeadmUpgrade, args),
            Self::LoadBalancer(args) => (Action::LoadBalancer, args),
            Self::SetupExternalCa(args) => (Action::SetupExternalCa, args),
            Self::SmokeTest(args) => (Action::SmokeTest, args),
        }
    }
}

/// kinder's flags, then joinder's own. Flags that an action ignores cause a warning.
#[derive(Debug, Args)]
pub(crate) struct DoArgs {
    #[command(flatten)]
    cluster: NameArgs,
    /// Run only on this node, given by its full name
    #[arg(long, value_name = "NODE")]
    only_node: Option<String>,
    /// Print the plan and touch nothing
    #[arg(long)]
    dry_run: bool,
    /// Run each kubeadm phase separately
    #[arg(long)]
    use_phases: bool,
    /// Version to upgrade to
    #[arg(long, value_name = "VERSION")]
    upgrade_version: Option<String>,
    /// How certificates get to the other control planes; auto lets kubeadm do it [default: manual]
    #[arg(long, value_name = "none|manual|auto")]
    copy_certs: Option<CopyCerts>,
    /// How nodes find the cluster: token, file, file-with-token, file-with-embedded-client-certificates or
    /// file-with-external-client-certificates [default: token]
    #[arg(long, value_name = "MODE")]
    discovery_mode: Option<DiscoveryMode>,
    /// How long to wait for results, as in 1m30s; 0 does not wait [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    wait: Option<Duration>,
    /// kubeadm's log level, its flag --v [default: 0]
    #[arg(long, short = 'v', value_name = "N")]
    kubeadm_verbosity: Option<u8>,
    /// Folder with patches for kubeadm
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
    /// On a slow machine, multiply all time limits by N, also those of kubeadm and etcd
    #[arg(long, value_name = "N", value_parser = patience)]
    patience: Option<u32>,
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

/// Go's format, as in kinder.
fn duration(text: &str) -> Result<Duration, String> {
    let nanos = crate::kinder::go_duration(text)?;
    u64::try_from(nanos)
        .map(Duration::from_nanos)
        .map_err(|_| "it cannot be negative".into())
}

pub(crate) async fn act(what: Do) -> Ended {
    let (action, args) = what.parts();
    multiply_limits(args.patience);
    for flag in ignored(action, &args) {
        stderr::say(&format!("warning: this action ignores --{flag}"));
    }
    let options = options(&args).map_err(|e| Exit::BadCommandLine.because(e))?;
    let signals = Signals::listen();
    let runtime = signals.runtime().await?;
    let events = Bus::new();
    let several = action == Action::KubeadmJoin && options.order != Order::Serial;
    let mut shows = JoinSet::new();
    shows.spawn(output::show(events.subscribe(), several, options.dry_run));
    let done = action::act(action, options, &runtime, &events, &signals.stop).await;
    events.close();
    shows.join_all().await;
    signals.end(done.map_err(|e| {
        if e.is_unusable() {
            Exit::BadEnvironment
        } else {
            Exit::Failed
        }
        .because(e)
    }))?;
    Ok(signals.or(Exit::Passed))
}

/// The options from the flags.
fn options(args: &DoArgs) -> anyhow::Result<Options> {
    // as in kinder, an empty text is the same as none
    let text = |given: &Option<String>| given.clone().filter(|text| !text.is_empty());
    let mut kubeadm_overrides = KubeadmOverrides {
        verbosity: Some(args.kubeadm_verbosity.unwrap_or(0)),
        phases: args.use_phases,
        copy_certs: args.copy_certs.unwrap_or(CopyCerts::Manual),
        discovery: Some(args.discovery_mode.unwrap_or(DiscoveryMode::Token)),
        ignored: args.ignore_preflight_errors.as_deref().map(list),
        config_api: text(&args.kubeadm_config_version),
        gates: gates(&args.kubeadm_feature_gate)?,
        encryption: text(&args.kubeadm_encryption_algorithm),
        patches: true,
        ..KubeadmOverrides::default()
    };
    if kubeadm_overrides.encryption.is_some()
        && kubeadm_overrides.config_api.as_deref() == Some("v1beta3")
    {
        bail!(
            "--kubeadm-encryption-algorithm is not supported by v1beta3 of kubeadm's configuration"
        );
    }
    if let Some(algorithm) = &kubeadm_overrides.encryption {
        check_key_algorithm(algorithm)?;
    }
    for file in &args.config_patch {
        let documents =
            crate::sys::input::read_to_string(file, crate::workflow::limits::FILE_SIZE.max as u64)
                .with_context(|| format!("cannot read {}", file.display()))?;
        kubeadm_overrides
            .patch(&documents)
            .map_err(|why| anyhow!("{}: {why}", file.display()))?;
    }
    Ok(Options {
        name: args.cluster.name.clone(),
        only_node: text(&args.only_node),
        dry_run: args.dry_run,
        wait: args.wait.unwrap_or(WAIT),
        order: match args.order {
            None | Some(NodeOrder::Serial) => Order::Serial,
            Some(NodeOrder::Parallel) => Order::Parallel,
            Some(NodeOrder::Staged) => Order::Staged,
        },
        upgrade: args.upgrade_version.clone(),
        patches: match text(&args.patches) {
            Some(dir) => patches(&dir).with_context(|| format!("--patches: cannot read {dir}"))?,
            None => Vec::new(),
        },
        kubeadm_overrides,
    })
}

type IsSet = fn(&DoArgs) -> bool;

/// Flags that only some actions read: the flag, whether it was set, and the actions.
const READ_BY: [(&str, IsSet, &[Action]); 14] = {
    use Action::{
        KubeadmConfig as Config, KubeadmInit as Init, KubeadmJoin as Join, KubeadmReset as Reset,
        KubeadmUpgrade as Upgrade, SetupExternalCa, SmokeTest,
    };
    [
        (
            "only-node",
            |args| args.only_node.is_some(),
            &[Join, Upgrade, Reset, Config],
        ),
        ("use-phases", |args| args.use_phases, &[Init, Join]),
        (
            "upgrade-version",
            |args| args.upgrade_version.is_some(),
            &[Upgrade],
        ),
        (
            "copy-certs",
            |args| args.copy_certs.is_some(),
            &[Init, Join, Config],
        ),
        (
            "discovery-mode",
            |args| args.discovery_mode.is_some(),
            &[Join, Config],
        ),
        (
            "wait",
            |args| args.wait.is_some(),
            &[Init, Join, Upgrade, SmokeTest],
        ),
        (
            "kubeadm-verbosity",
            |args| args.kubeadm_verbosity.is_some(),
            &[Init, Join, Reset, Upgrade, SetupExternalCa],
        ),
        (
            "patches",
            |args| args.patches.is_some(),
            &[Init, Join, Upgrade],
        ),
        (
            "ignore-preflight-errors",
            |args| args.ignore_preflight_errors.is_some(),
            &[Init, Join, Upgrade, Config],
        ),
        (
            "kubeadm-config-version",
            |args| args.kubeadm_config_version.is_some(),
            &[Init, Join, Config],
        ),
        (
            "kubeadm-feature-gate",
            |args| !args.kubeadm_feature_gate.is_empty(),
            &[Init, Config, SetupExternalCa],
        ),
        (
            "kubeadm-encryption-algorithm",
            |args| args.kubeadm_encryption_algorithm.is_some(),
            &[Init, Config, SetupExternalCa],
        ),
        ("order", |args| args.order.is_some(), &[Join]),
        (
            "config-patch",
            |args| !args.config_patch.is_empty(),
            &[Init, Join, Upgrade, Config, SetupExternalCa],
        ),
    ]
};

/// Flags that were set and that the action ignores.
fn ignored(action: Action, args: &DoArgs) -> Vec<&'static str> {
    READ_BY
        .iter()
        .filter(|(_, is_set, by)| is_set(args) && !by.contains(&action))
        .map(|(flag, ..)| *flag)
        .collect()
}

/// Leaves flags that the action ignores out of its help.
fn hide_ignored(action: Action) -> impl FnMut(Arg) -> Arg {
    move |arg| {
        let is_ignored = READ_BY
            .iter()
            .any(|(flag, _, by)| arg.get_long() == Some(flag) && !by.contains(&action));
        if is_ignored { arg.hide(true) } else { arg }
    }
}

fn list(text: &str) -> Vec<String> {
    text.split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect()
}

/// Reads feature gates such as `A=true`, also in quotes.
fn gates(given: &[String]) -> anyhow::Result<Vec<(String, bool)>> {
    let all = given
        .iter()
        .flat_map(|text| list(text.trim().trim_matches(['"', '\''])))
        .collect::<Vec<_>>();
    let gate = |text: &String| {
        let (name, on) = text.split_once('=')?;
        Some((
            name.trim().to_owned(),
            on.trim().to_ascii_lowercase().parse().ok()?,
        ))
    };
    all.iter()
        .map(|text| {
            gate(text).ok_or_else(|| {
                anyhow!("--kubeadm-feature-gate {text:?}: write it as NAME=true or NAME=false")
            })
        })
        .collect()
}

/// The files in a folder.
fn patches(dir: &str) -> std::io::Result<Vec<(String, Vec<u8>)>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if entry.path().is_file() {
            files.push((
                entry.file_name().to_string_lossy().into_owned(),
                std::fs::read(entry.path())?,
            ));
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory, FromArgMatches};

    use super::*;
    use crate::cli::commands::{Cli, Command};

    fn parsed(words: &str) -> (Action, DoArgs) {
        let words = ["joinder", "do"].into_iter().chain(words.split(' '));
        let matches = Cli::command()
            .try_get_matches_from(words)
            .unwrap_or_else(|e| panic!("{e}"));
        let Command::Do(what) = Cli::from_arg_matches(&matches).expect("fine").command else {
            panic!("do")
        };
        what.parts()
    }

    #[test]
    fn flags_that_an_action_ignores_are_named() {
        let all = "--only-node x --use-phases --upgrade-version v1.0.0 --copy-certs auto --discovery-mode file --wait 1m --kubeadm-verbosity 6 --patches . \
            --ignore-preflight-errors Swap --kubeadm-config-version v1beta4 --kubeadm-feature-gate A=true --kubeadm-encryption-algorithm RSA-2048 --order staged --config-patch f --dry-run";
        let all = all.split_whitespace().collect::<Vec<_>>().join(" ");
        for (action, read) in [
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
            let (action, args) = parsed(&format!("{action} {all}"));
            assert_eq!(
                14 - ignored(action, &args).len(),
                read,
                "{action:?}: {:?}",
                ignored(action, &args)
            );
        }
        let (action, args) = parsed("cluster-info");
        assert!(ignored(action, &args).is_empty());
    }

    #[test]
    fn defaults_are_kinders() {
        let options = options(&parsed("kubeadm-join").1).expect("fine");
        assert_eq!(
            (
                options.wait,
                options.order,
                options.only_node,
                options.dry_run
            ),
            (WAIT, Order::Serial, None, false)
        );
        let kubeadm_overrides = options.kubeadm_overrides;
        assert_eq!(
            (
                kubeadm_overrides.level(),
                kubeadm_overrides.copy_certs,
                kubeadm_overrides.discovery
            ),
            (0, CopyCerts::Manual, Some(DiscoveryMode::Token))
        );
        assert!(
            kubeadm_overrides.ignored.is_none()
                && kubeadm_overrides.gates.is_empty()
                && !kubeadm_overrides.phases
        );
    }

    #[test]
    fn gates_stand_in_quotes_and_there_may_be_several() {
        let (_, args) = parsed(
            "kubeadm-init --kubeadm-feature-gate=\"RootlessControlPlane=true\" --kubeadm-feature-gate A=false,B=True",
        );
        let gates = options(&args).expect("fine").kubeadm_overrides.gates;
        assert_eq!(
            gates,
            [
                ("RootlessControlPlane".to_owned(), true),
                ("A".into(), false),
                ("B".into(), true)
            ]
        );
        let (_, args) = parsed("kubeadm-init --kubeadm-feature-gate A");
        assert!(
            options(&args)
                .expect_err("wrong")
                .to_string()
                .contains("NAME=true")
        );
    }

    #[test]
    fn what_is_ignored_in_preflight_and_waited_for_is_read_as_kinder_does() {
        let (_, args) =
            parsed("kubeadm-init --ignore-preflight-errors=Swap,KubeletVersion, --wait 1m30s");
        let options = options(&args).expect("fine");
        assert_eq!(
            options.kubeadm_overrides.ignored,
            Some(vec!["Swap".into(), "KubeletVersion".into()])
        );
        assert_eq!(options.wait, Duration::from_secs(90));
        let wrong = ["joinder", "do", "kubeadm-init", "--wait", "90"];
        assert!(
            Cli::command().try_get_matches_from(wrong).is_err(),
            "a length of time has a unit"
        );
    }

    #[test]
    fn patches_and_documents_come_from_files() {
        let dir = tempfile::tempdir().expect("a folder");
        std::fs::write(dir.path().join("etcd.json"), "{}").expect("written");
        std::fs::write(dir.path().join("bad.yaml"), "kind: Pod").expect("written");
        let at = dir.path().display().to_string();
        let (_, args) = parsed(&format!("kubeadm-init --patches {at}"));
        let patches = options(&args).expect("fine").patches;
        assert_eq!(
            patches
                .iter()
                .map(|(name, _)| name.as_str())
                .collect::<Vec<_>>(),
            ["bad.yaml", "etcd.json"]
        );
        for (words, says) in [
            (format!("--config-patch {at}/bad.yaml"), "Pod is not one of"),
            (format!("--config-patch {at}/none.yaml"), "cannot read"),
            (format!("--patches {at}/none"), "cannot read"),
            (
                "--kubeadm-encryption-algorithm ML-DSA-65".into(),
                "cannot read ML-DSA-65 keys",
            ),
            (
                "--kubeadm-encryption-algorithm ECDSA-P384 --kubeadm-config-version v1beta3".into(),
                "v1beta3",
            ),
        ] {
            let why = format!(
                "{:#}",
                options(&parsed(&format!("kubeadm-init {words}")).1).expect_err("wrong")
            );
            assert!(why.contains(says), "{words}: {why}");
        }
    }
}
