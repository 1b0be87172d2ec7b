//! Reads a command line of kubeadm. Installers put flags anywhere, even before the subcommand.

use crate::event::Operation;

/// At this verbosity, kubeadm prints all lines that joinder reads.
pub const REQUIRED_VERBOSITY: u8 = 5;

/// The flags that take no value. Any other flag without `=` takes the next word.
const SWITCHES: [&str; 16] = [
    "add-dir-header",
    "allow-experimental-upgrades",
    "allow-release-candidate-upgrades",
    "cleanup-tmp-dir",
    "control-plane",
    "discovery-token-unsafe-skip-ca-verification",
    "dry-run",
    "force",
    "help",
    "one-output",
    "skip-certificate-key-print",
    "skip-headers",
    "skip-log-headers",
    "skip-token-print",
    "upload-certs",
    "yes",
];
/// A node works without these phases of `init` and `join`.
const OPTIONAL_PHASES: [&str; 7] = [
    "addon",
    "bootstrap-token",
    "check-etcd",
    "mark-control-plane",
    "preflight",
    "show-join-command",
    "upload-certs",
];

#[derive(Debug, Default)]
pub struct KubeadmArgs<'a> {
    /// The subcommands and their positional arguments: `join`, `phase`, `preflight`.
    words: Vec<&'a str>,
    /// Long names with their values, in order.
    flags: Vec<(&'a str, &'a str)>,
}

impl<'a> KubeadmArgs<'a> {
    /// `argv` begins with the name of the binary.
    pub fn parse(argv: &'a [String]) -> Self {
        let mut parsed = Self::default();
        let mut rest = argv
            .iter()
            .skip(1)
            .map(String::as_str)
            .take_while(|word| *word != "--")
            .peekable();

        while let Some(word) = rest.next() {
            match split_flag(word) {
                None => parsed.words.push(word),
                Some((name, Some(value))) => parsed.flags.push((name, value)),
                Some((name, None)) => {
                    let value =
                        rest.next_if(|next| !SWITCHES.contains(&name) && !next.starts_with('-'));
                    parsed.flags.push((name, value.unwrap_or("true")));
                }
            }
        }
        parsed
    }

    pub fn words(&self) -> &[&'a str] {
        &self.words
    }

    pub fn subcommand(&self) -> Option<&'a str> {
        self.words.first().copied().filter(|word| !word.is_empty())
    }

    /// `apply` in `kubeadm upgrade apply v1.37.0`.
    pub fn upgrade_subcommand(&self) -> Option<&'a str> {
        match self.words[..] {
            ["upgrade", name, ..] => Some(name),
            _ => None,
        }
    }

    /// The last value of the flag with this long name.
    pub fn flag(&self, name: &str) -> Option<&'a str> {
        self.values_of(name).last()
    }

    pub fn skipped_phases(&self) -> impl Iterator<Item = &'a str> {
        self.values_of("skip-phases")
            .flat_map(|list| list.split(','))
            .filter(|phase| !phase.is_empty())
    }

    /// `help` or `dry-run`, if the command has such a flag and so changes nothing.
    pub fn flag_without_effect(&self) -> Option<&'static str> {
        ["help", "dry-run"]
            .into_iter()
            .find(|name| self.flag(name).is_some_and(|value| value != "false"))
    }

    /// Whether it is a real `init`, `join`, `reset` or upgrade, or one of their phases.
    pub fn changes_cluster(&self) -> bool {
        let is_change = matches!(
            self.words[..],
            ["init" | "join" | "reset", ..] | ["upgrade", "apply" | "node", ..]
        );
        is_change && self.flag_without_effect().is_none()
    }

    /// Whether it takes the node apart, which not every phase of a reset does.
    pub fn is_reset(&self) -> bool {
        self.changes_cluster()
            && matches!(
                self.words[..],
                ["reset"] | ["reset", "phase", "cleanup-node"]
            )
    }

    pub fn deletes_etcd_data(&self) -> bool {
        const PHASE: &str = "remove-etcd-member";
        self.changes_cluster()
            && matches!(self.words[..], ["reset"] | ["reset", "phase", PHASE])
            && self.skipped_phases().all(|phase| phase != PHASE)
    }

    /// The `init` or `join` that it carries out, wholly or in part.
    pub fn setup(&self) -> Option<Operation> {
        match self.subcommand().filter(|_| self.changes_cluster())? {
            "init" => Some(Operation::Init),
            "join" => Some(Operation::Join),
            _ => None,
        }
    }

    /// Whether it is a join, or nothing is known about it.
    pub fn may_be_join(&self) -> bool {
        self.words.is_empty() || self.setup() == Some(Operation::Join)
    }

    /// Whether it leaves no phase that a node needs to another command.
    pub fn runs_all_essential_phases(&self) -> bool {
        let is_optional =
            |phase: &str| phase.split('/').any(|part| OPTIONAL_PHASES.contains(&part));
        self.single_phase().is_none() && self.skipped_phases().all(is_optional)
    }

    pub fn founds_etcd_cluster(&self) -> bool {
        self.setup() == Some(Operation::Init) && matches!(self.single_phase(), None | Some("etcd"))
    }

    /// Whether joinder needs lines that this command would not print. Single phases of `init` are left alone, because installers
    /// read keys from their output.
    pub fn needs_more_verbosity(&self) -> bool {
        let level: u8 = self
            .flag("v")
            .and_then(|level| level.parse().ok())
            .unwrap_or(0);
        let is_phase_of_init = matches!(self.words[..], ["init", "phase", ..]);
        self.changes_cluster() && !is_phase_of_init && level < REQUIRED_VERBOSITY
    }

    /// Whether it runs the preflight checks of the kernel, unless its configuration file turns them off.
    pub fn checks_kernel(&self) -> bool {
        let has_preflight = matches!(
            self.words[..],
            ["init" | "join", ..] | ["upgrade", "plan" | "apply" | "node", ..]
        );
        let mut ignored = self
            .values_of("ignore-preflight-errors")
            .flat_map(|list| list.split(','));
        has_preflight
            && matches!(self.single_phase(), None | Some("preflight"))
            && !ignored.any(covers_kernel_check)
    }

    /// `certs` in `kubeadm init phase certs all`.
    pub fn single_phase(&self) -> Option<&'a str> {
        match self.words[..] {
            [_, "phase"] | ["upgrade", _, "phase"] => Some(""),
            [_, "phase", name, ..] | ["upgrade", _, "phase", name, ..] => Some(name),
            _ => None,
        }
    }

    fn values_of(&self, name: &str) -> impl Iterator<Item = &'a str> {
        self.flags
            .iter()
            .filter(move |(flag, _)| *flag == name)
            .map(|(_, value)| *value)
    }
}

/// kubeadm's error if it gets these flags, which are sorted, together with `--config`.
pub fn describe_mixed_flags<'a>(flags: impl Iterator<Item = &'a str>) -> String {
    let flags = flags.collect::<Vec<_>>().join(" ");
    format!("error: can not mix '--config' with arguments [{flags}]")
}

/// Whether ignoring the preflight check of this name ignores that of the kernel.
pub fn covers_kernel_check(name: &str) -> bool {
    name.eq_ignore_ascii_case("all") || name.eq_ignore_ascii_case("SystemVerification")
}

/// The long name of a flag, and its value if that is part of the word. `None` if the word is not a flag.
fn split_flag(word: &str) -> Option<(&str, Option<&str>)> {
    if let Some(flag) = word.strip_prefix("--") {
        return Some(match flag.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (flag, None),
        });
    }

    let (letter, value) = word.strip_prefix('-')?.split_at_checked(1)?;
    let name = match letter {
        "f" => "force",
        "h" => "help",
        "y" => "yes",
        other => other,
    };
    Some((
        name,
        (!value.is_empty()).then(|| value.trim_start_matches('=')),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn argv(line: &str) -> Vec<String> {
        format!("kubeadm {line}")
            .split(' ')
            .map(str::to_owned)
            .collect()
    }

    #[test]
    fn flags_may_come_before_the_subcommand() {
        for (line, expected) in [
            ("join --config init", Some("join")),
            (
                "--kubeconfig /etc/kubernetes/admin.conf token create",
                Some("token"),
            ),
            ("-v 6 --skip-headers reset -f", Some("reset")),
            ("--v=6 init", Some("init")),
            ("--help", None),
        ] {
            assert_eq!(
                KubeadmArgs::parse(&argv(line)).subcommand(),
                expected,
                "{line}"
            );
        }
    }

    #[test]
    fn only_a_whole_command_sets_up_a_node_and_only_some_found_a_cluster() {
        for (line, sets_up, founds) in [
            (
                "init --upload-certs --skip-phases=addon/kube-proxy,preflight",
                true,
                true,
            ),
            ("init --skip-phases= --dry-run=false", true, true),
            (
                "init phase --config a.yaml upload-certs --upload-certs",
                false,
                false,
            ),
            ("init phase etcd local", false, true),
            ("init --dry-run", false, false),
            ("join --control-plane lb:6443", true, false),
            ("join --skip-phases etcd-join", false, false),
            ("join -h", false, false),
        ] {
            let argv = argv(line);
            let args = KubeadmArgs::parse(&argv);
            assert_eq!(
                args.setup().is_some() && args.runs_all_essential_phases(),
                sets_up,
                "{line}"
            );
            assert_eq!(args.founds_etcd_cluster(), founds, "{line}");
        }
    }

    #[test]
    fn the_verbosity_is_only_raised_where_lines_are_judged() {
        for (line, expected) in [
            ("join", true),
            ("reset -f -v=2", true),
            ("upgrade node", true),
            ("join -v6", false),
            ("--v 5 init", false),
            ("token create", false),
            ("upgrade plan", false),
            ("init phase upload-certs", false),
        ] {
            assert_eq!(
                KubeadmArgs::parse(&argv(line)).needs_more_verbosity(),
                expected,
                "{line}"
            );
        }
    }
}
