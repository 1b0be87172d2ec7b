//! Tells from prefixes and shell prompts on which node a pasted line was written.

use std::sync::LazyLock;

use joinder_model::event::upstream::kubeadm::parse_phase;
use joinder_model::event::upstream::kubeadm_phases::all_phases;

/// Further names count as unknown, so that memory does not grow with the input.
const MAX_NODES: usize = 200;

/// What journald, cloud-init, Terraform and others put before a line is shorter.
pub(crate) const MAX_PREFIX_BYTES: usize = 120;

/// Words that stand before a colon where a node's name could.
const NOT_NODE_NAMES: [&str; 17] = [
    "debug",
    "err",
    "error",
    "fatal",
    "info",
    "kubeadm",
    "localhost",
    "log",
    "message",
    "msg",
    "out",
    "output",
    "preflight",
    "stderr",
    "stdout",
    "warn",
    "warning",
];
const LABEL_SEPARATORS: [&str; 7] = [
    "(remote-exec): ",
    "(local-exec): ",
    "| ",
    ": ",
    ">> ",
    "stdout] ",
    "stderr] ",
];
const PROMPT_ENDS: [char; 5] = ['#', '$', '%', '>', '❯'];
const ANSIBLE_RESULTS: [&str; 4] = ["fatal", "failed", "changed", "ok"];

static PHASES: LazyLock<Vec<&str>> = LazyLock::new(all_phases);

/// The start of a line such as `May 12 09:32:58 cp2 kubelet[812]: `.
pub(crate) struct JournalPrefix<'a> {
    host: Option<&'a str>,
    pub(crate) unit: &'a str,
}

impl<'a> JournalPrefix<'a> {
    pub(crate) fn parse(line: &'a str) -> Option<Self> {
        let bracket = memchr::memchr_iter(b']', prefix_of(line)).find(|&bracket| {
            let (before, rest) = line.split_at(bracket);
            before.ends_with(|c: char| c.is_ascii_digit()) && rest.starts_with("]: ")
        })?;
        let (before_process_id, _) = line[..bracket].rsplit_once('[')?;

        let mut words = before_process_id.rsplit(' ');
        let unit = words.next()?;
        let host = words.next();
        let follows_time = words.next().is_some_and(|word| word.contains(':'));
        Some(Self {
            host: host.filter(|_| follows_time),
            unit,
        })
    }
}

/// A line, without the name of its node if it began with that.
pub(crate) struct AttributedLine<'a> {
    pub(crate) text: &'a str,
    pub(crate) node: Option<&'a str>,
    /// Whether `node` is from this line, and not from a heading above it.
    pub(crate) names_node: bool,
    /// Whether it is a prompt or a heading of Ansible, and so cannot continue the previous line.
    pub(crate) is_heading: bool,
}

/// Follows which node the lines of one text are from.
#[derive(Default)]
pub(crate) struct NodeTracker {
    known_names: Vec<String>,
    /// The index of the node of the last prompt or heading.
    current: Option<usize>,
}

impl NodeTracker {
    pub(crate) fn attribute<'a>(&'a mut self, line: &'a str) -> AttributedLine<'a> {
        let target_of_ssh = host_of_ssh(line);
        let heading = target_of_ssh
            .or_else(|| host_in_prompt(line))
            .or_else(|| host_before_kubeadm(line))
            .or_else(|| host_in_ansible_result(line));
        if let Some(host) = heading {
            let runs_elsewhere =
                target_of_ssh.is_none() && (line.contains(" ssh ") || line.contains(" exec "));
            self.current = self.register(host).filter(|_| !runs_elsewhere);
        }

        let (label, text) = match self.split_label(line) {
            Some((label, text)) => (Some(label), text),
            None => (None, line),
        };
        let journal_host = JournalPrefix::parse(text).and_then(|prefix| prefix.host);
        let named = label.or_else(|| self.register(journal_host?));

        AttributedLine {
            text,
            node: named
                .or(self.current)
                .map(|index| self.known_names[index].as_str()),
            names_node: named.is_some() || heading.is_some(),
            is_heading: heading.is_some() || text.starts_with("$ ") || text.starts_with("# "),
        }
    }

    /// A label is only taken for a node once it has stood before a line of kubeadm.
    fn split_label<'a>(&mut self, line: &'a str) -> Option<(usize, &'a str)> {
        let (label, text) = split_first_word(line)?;

        let is_kubeadm_line = parse_phase(text).is_some()
            || text
                .trim_start_matches("error: ")
                .starts_with("error execution phase")
            || text.starts_with("This node has joined");
        let node = if is_kubeadm_line {
            self.register(label)
        } else {
            self.find(label)
        };
        Some((node?, text))
    }

    fn find(&self, host: &str) -> Option<usize> {
        self.known_names
            .iter()
            .position(|name| is_same_host(name, host))
    }

    /// Returns the index of the node that `host` stands for, unless it cannot be one.
    fn register(&mut self, host: &str) -> Option<usize> {
        if let Some(index) = self.find(host) {
            return Some(index);
        }

        let is_other_word = NOT_NODE_NAMES
            .iter()
            .any(|word| word.eq_ignore_ascii_case(short_host_name(host)));
        // Terraform has `join[0]` and `join["a"]`.
        let is_name = is_host_name(&host.replace(['[', ']', '"'], ""));
        if !is_name || is_other_word || self.known_names.len() >= MAX_NODES {
            return None;
        }
        self.known_names.push(host.to_owned());
        Some(self.known_names.len() - 1)
    }
}

/// Splits a line into a word that something sets off, and its text: `cp2: TEXT` (Vagrant, pdsh), `cp2 (remote-exec): TEXT` (Terraform),
/// `cp2 | TEXT` (Compose), `[root@cp2] TEXT`. A time may come first.
fn split_first_word(line: &str) -> Option<(&str, &str)> {
    let mut line = line.trim_start().trim_start_matches("==> ");
    let (word, rest) = loop {
        let (word, rest) = line.split_at(memchr::memchr2(b' ', b'\t', prefix_of(line))?);
        if !is_time(word) {
            break (word, rest);
        }
        line = rest.trim_start();
    };

    let after_separator = LABEL_SEPARATORS
        .iter()
        .find_map(|separator| rest.trim_start().strip_prefix(separator));
    let (label, text) = match after_separator.or_else(|| rest.strip_prefix('\t')) {
        Some(text) => (word.trim_start_matches('['), text),
        None => (
            strip_decoration(word)?,
            rest[1..].trim_start_matches("out: "),
        ),
    };
    Some((label.rsplit('@').next()?, text))
}

/// `12:00:01`, `2027-01-02` or `[2027-01-02T12:00:01Z]`.
fn is_time(word: &str) -> bool {
    let word = word.trim_matches(['[', ']', ':']);
    word.starts_with(|c: char| c.is_ascii_digit())
        && word.contains([':', '-', '/'])
        && word
            .chars()
            .all(|c| c.is_ascii_digit() || ":-/.,+TZ".contains(c))
}

/// The name in `cp2:`, `cp2>`, `[cp2]`, `[cp2]:`, `(cp2)` and `<cp2>`.
fn strip_decoration(word: &str) -> Option<&str> {
    let without_colon = word.strip_suffix(':');
    let enclosed = [('[', ']'), ('(', ')'), ('<', '>')]
        .into_iter()
        .find_map(|(open, close)| {
            without_colon
                .unwrap_or(word)
                .strip_prefix(open)?
                .strip_suffix(close)
        });

    match enclosed {
        // kubeadm's phases and the time since the boot are in brackets too.
        Some(label) => {
            Some(label).filter(|label| !PHASES.contains(label) && label.parse::<f64>().is_err())
        }
        // `cloud-init[812]:` is a process.
        None => without_colon
            .or(word.strip_suffix('>'))
            .filter(|label| !label.ends_with(']')),
    }
}

/// Whether both names are known, and differ in more than a domain that one of them leaves out.
pub(crate) fn are_different_hosts(first: Option<&str>, second: Option<&str>) -> bool {
    first
        .zip(second)
        .is_some_and(|(first, second)| !is_same_host(first, second))
}

fn is_same_host(first: &str, second: &str) -> bool {
    first == second || first == short_host_name(second) || short_host_name(first) == second
}

/// Removes the domain, which prompts leave out. An address stays whole.
fn short_host_name(host: &str) -> &str {
    if host.starts_with(|c: char| c.is_ascii_digit()) {
        return host;
    }
    host.split('.').next().unwrap_or(host)
}

fn is_host_name(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && word
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
}

fn prefix_of(line: &str) -> &[u8] {
    &line.as_bytes()[..line.len().min(MAX_PREFIX_BYTES)]
}

/// Reads `root@cp2:~# ` and `[root@cp2 ~]# `.
fn host_in_prompt(line: &str) -> Option<&str> {
    let end = memchr::memchr2(b'#', b'$', prefix_of(line))?;
    let (user, rest) = line[..end].trim_start_matches([' ', '[']).split_once('@')?;
    let (host, _directory) = rest.split_once([':', ' '])?;
    is_host_name(user).then_some(host)
}

/// The text before a command of kubeadm, without `sudo`.
fn text_before_kubeadm(line: &str) -> Option<&str> {
    let start = memchr::memmem::find(prefix_of(line), b"kubeadm ")?;
    let before = line[..start].trim_end_matches([' ', '"', '\'']);
    Some(
        before
            .trim_end_matches("sudo")
            .trim_end_matches([' ', '"', '\'']),
    )
}

/// Reads `$ ssh root@cp2 kubeadm join`.
fn host_of_ssh(line: &str) -> Option<&str> {
    let (before, target) = text_before_kubeadm(line)?.rsplit_once(' ')?;
    let is_ssh = before.split(' ').any(|word| word == "ssh");
    target
        .rsplit('@')
        .next()
        .filter(|host| is_ssh && is_host_name(host))
}

/// Reads any other prompt, such as `cp2:~ # `, `(venv) me@cp2 ~ % ` or `[cp2 ~]$ `. These only count before kubeadm, because they look
/// like much else.
fn host_before_kubeadm(line: &str) -> Option<&str> {
    let prompt = text_before_kubeadm(line)?.strip_suffix(PROMPT_ENDS)?;
    let from_host = match prompt.split_once('@') {
        Some((_user, from_host)) => from_host,
        None => prompt.trim_start_matches([' ', '[']),
    };
    let host = from_host.split([':', ' ', ']']).next()?;

    let is_shell = host.starts_with("sh-") || host.starts_with("bash");
    let has_letter = host.contains(|c: char| c.is_ascii_alphabetic());
    let is_sentence = from_host.split(' ').count() > 4;
    (is_host_name(host) && has_letter && !is_shell && !is_sentence).then_some(host)
}

/// Reads `fatal: [cp2]: FAILED!`, also after a timestamp, and `cp2 | FAILED`.
fn host_in_ansible_result(line: &str) -> Option<&str> {
    let start = &line[..line.floor_char_boundary(MAX_PREFIX_BYTES)];
    if let Some((host, result)) = start.split_once(" | ")
        && ["FAILED", "CHANGED", "SUCCESS"]
            .iter()
            .any(|word| result.starts_with(word))
    {
        return Some(host);
    }

    let (before, rest) = start.split_once(": [")?;
    let (host, after) = rest.split_once(']')?;
    let is_result = ANSIBLE_RESULTS.contains(&before.rsplit(' ').next()?)
        && (after.is_empty()
            || [": ", " => ", " (item"]
                .iter()
                .any(|text| after.starts_with(text)));
    // A delegated task reads `[cp1 -> cp2(ADDRESS)]`, and runs on the second one.
    let executor = host.rsplit(" -> ").next()?.split('(').next()?;
    is_result.then_some(executor)
}
