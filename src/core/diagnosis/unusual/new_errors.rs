//! Finds the errors in a cluster's logs that are new since it was last healthy, and that passing runs do not have.
//!
//! As in `LogJuicer`, a message is reduced to its words without names and numbers, and is compared with its nearest neighbour among the
//! usual ones. This needs no list of causes, and claims none.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use super::error_message::ErrorMessage;
use joinder_model::event::upstream::timeout::reports_timeout;
use joinder_model::event::{DRILL_OBJECT_PREFIX, LoggedError};
use joinder_model::text::style::shorten_middle;
use joinder_system::secret;

/// The account shows the first three. A diagnosis may need a later one.
const MAX_ERRORS: usize = 20;
/// Limits the time and the memory for a log in which every line is different.
const MAX_KINDS: usize = 1_000;
/// The last words of components get this much room besides.
const MAX_FURTHER_FATAL_KINDS: usize = 100;
/// Of a longer message, the beginning and the end are compared.
const MAX_WORDS: usize = 60;
const MAX_TEXT_CHARS: usize = 600;
/// Two messages that end with this many equal words have the same reason.
const WORDS_OF_REASON: usize = 4;
/// These only say that another component is unavailable, whose own error says more.
const SIGNS_OF_CONSEQUENCE: [&str; 11] = [
    "code = Unavailable",
    "connection refused",
    "connection reset",
    "context canceled",
    "closed network connection",
    "sending buffer is full",
    "EOF",
    "Timeout",
    "in the time allotted",
    "CrashLoopBackOff",
    "Back-off restarting",
];

static USUAL_ERRORS: LazyLock<Vec<Words>> = LazyLock::new(|| {
    let lines = include_str!("usual_errors.txt").lines();
    lines
        .filter(|line| !line.starts_with('#'))
        .map(Words::of)
        .collect()
});

/// Where an entry was logged.
#[derive(Clone, Copy)]
pub struct LogSource<'a> {
    pub component: &'a str,
    pub node: Option<&'a str>,
    pub file: &'a str,
}

/// Takes the entries of all logs, in any order. `Time` is the type of their times.
pub struct ErrorSearch<Time> {
    last_healthy: Time,
    /// Nothing before this is new. What goes on after it still is, unless it was also logged before `last_healthy`.
    start: Time,
    /// What was logged while the cluster was healthy, or before.
    old_errors: BTreeSet<(Words, LastPath)>,
    /// By component.
    kinds: BTreeMap<(String, Words, LastPath), Kind<Time>>,
}

/// All messages of one component with the same words.
struct Kind<Time> {
    first_time: Time,
    last_time: Time,
    first: LoggedError,
    nodes: BTreeSet<String>,
    words: Words,
    /// Those after the last colon, where Go puts the innermost error.
    innermost_words: Words,
    reason: Reason,
}

/// How a message ends. Each component that passes an error on adds only to its beginning.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Reason {
    last_words: Vec<String>,
    last_path: LastPath,
}

impl Reason {
    fn of(text: &str, words: &Words) -> Self {
        Self {
            last_words: words.0[words.0.len().saturating_sub(WORDS_OF_REASON)..].to_vec(),
            last_path: LastPath::of(text),
        }
    }
}

/// The parts of a message's last path that have no digits. They tell one `no such file or directory` from another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LastPath(Vec<String>);

impl LastPath {
    fn of(text: &str) -> Self {
        let mut words = text.split([' ', '"', ':']);
        let path = words.rfind(|word| word.starts_with('/') && !word.starts_with("//"));

        let parts = path.into_iter().flat_map(|path| path.split('/'));
        let constant_parts = parts.filter(|part| !part.contains(|c: char| c.is_ascii_digit()));
        Self(constant_parts.map(str::to_owned).collect())
    }
}

impl<Time: Ord + Copy> ErrorSearch<Time> {
    pub fn since(last_healthy: Time) -> Self {
        Self {
            last_healthy,
            start: last_healthy,
            old_errors: BTreeSet::new(),
            kinds: BTreeMap::new(),
        }
    }

    /// Leaves out what components log while they start.
    #[must_use]
    pub fn ignoring_before(self, start: Time) -> Self {
        Self { start, ..self }
    }

    pub fn read_entry(&mut self, source: LogSource<'_>, time: Time, entry: &str) {
        if let Some(message) = ErrorMessage::parse(entry) {
            self.add(source, time, &message, 1);
        }
    }

    /// For a text that is known to be a warning, and has occurred `count` times.
    pub fn read_warning(&mut self, source: LogSource<'_>, time: Time, text: &str, count: u64) {
        self.add(source, time, &ErrorMessage::new(text, false), count);
    }

    fn add(&mut self, source: LogSource<'_>, time: Time, message: &ErrorMessage, count: u64) {
        // A drill's pod is not meant to start. What the control plane logs about a drill's objects does count.
        if message.text.contains(DRILL_OBJECT_PREFIX) && !source.component.starts_with("kube-") {
            return;
        }

        let (words, path) = (Words::of(&message.text), LastPath::of(&message.text));
        if time < self.last_healthy {
            if self.old_errors.len() < MAX_KINDS {
                self.old_errors.insert((words, path));
            }
            return;
        }

        if time < self.start {
            return;
        }

        let key = (source.component.to_owned(), words.clone(), path);
        if let Some(kind) = self.kinds.get_mut(&key)
            && kind.first_time <= time
        {
            kind.first.count += count;
            kind.last_time = kind.last_time.max(time);
            kind.nodes.extend(source.node.map(str::to_owned));
            return;
        }

        let mut kind = Kind::new(source, time, message, words);
        kind.first.count = count;
        if let Some(later) = self.kinds.remove(&key) {
            kind.absorb(later);
        }
        let further_room = usize::from(message.is_fatal) * MAX_FURTHER_FATAL_KINDS;
        if self.kinds.len() < MAX_KINDS + further_room {
            self.kinds.insert(key, kind);
        }
    }

    /// The most telling error comes first. Of those with the same reason, only one is returned.
    pub fn finish(self) -> Vec<LoggedError> {
        let is_old = |kind: &Kind<Time>| {
            let mut old_errors = self.old_errors.iter();
            old_errors
                .any(|(words, path)| *path == kind.reason.last_path && kind.is_variant_of(words))
        };
        let is_usual =
            |kind: &Kind<Time>| USUAL_ERRORS.iter().any(|words| kind.is_variant_of(words));
        let mut kinds: Vec<Kind<Time>> = self.kinds.into_values().collect();
        kinds.retain(|kind| !is_usual(kind) && !is_old(kind));

        let groups = group_similar_kinds(kinds);
        let mut ranked: Vec<&Kind<Time>> = groups.iter().collect();
        ranked.sort_by_cached_key(|group| group.rank_among(&groups));

        let mut reasons = BTreeSet::new();
        ranked.retain(|group| reasons.insert(&group.reason));
        ranked.truncate(MAX_ERRORS);
        ranked.into_iter().map(Kind::to_error).collect()
    }
}

fn group_similar_kinds<Time: Ord + Copy>(mut kinds: Vec<Kind<Time>>) -> Vec<Kind<Time>> {
    kinds.sort_by_key(|kind| kind.first_time);

    let mut groups: Vec<Kind<Time>> = Vec::new();
    for kind in kinds {
        match groups.iter_mut().find(|group| group.resembles(&kind)) {
            Some(group) => group.absorb(kind),
            None => groups.push(kind),
        }
    }
    groups
}

impl<Time: Ord + Copy> Kind<Time> {
    fn new(source: LogSource<'_>, time: Time, message: &ErrorMessage, words: Words) -> Self {
        let (_, innermost_error) = message.text.rsplit_once(": ").unwrap_or_default();
        Self {
            first_time: time,
            last_time: time,
            first: LoggedError {
                component: source.component.to_owned(),
                node: source.node.map(str::to_owned),
                other_nodes: 0,
                text: shorten_middle(&secret::mask(&message.text), MAX_TEXT_CHARS),
                count: 1,
                is_fatal: message.is_fatal,
                file: source.file.to_owned(),
            },
            nodes: source.node.map(str::to_owned).into_iter().collect(),
            reason: Reason::of(&message.text, &words),
            words,
            innermost_words: Words::of(innermost_error),
        }
    }

    /// One word may differ, because it may be a name. But each word counts in the innermost error, and in a component's last words.
    fn is_variant_of(&self, known: &Words) -> bool {
        if self.first.is_fatal {
            return self.words == *known;
        }
        self.words.are_among(known, 1) && self.innermost_words.are_among(known, 0)
    }

    /// Whether the two differ only in a few words, such as the resource that could not be listed.
    fn resembles(&self, other: &Self) -> bool {
        self.first.component == other.first.component
            && self.first.is_fatal == other.first.is_fatal
            && self.reason.last_path == other.reason.last_path
            && other.words.are_among(&self.words, other.words.0.len() / 4)
    }

    fn absorb(&mut self, later: Self) {
        self.first.count += later.first.count;
        self.last_time = self.last_time.max(later.last_time);
        self.nodes.extend(later.nodes);
    }

    /// A component's last words come first, then the errors that are no mere consequence. One that repeats has not healed, and one that
    /// several components report has had an effect.
    fn rank_among(&self, all: &[Self]) -> impl Ord + use<Time> {
        let text = &self.first.text;
        let is_consequence =
            reports_timeout(text) || SIGNS_OF_CONSEQUENCE.iter().any(|sign| text.contains(sign));
        let is_last_words = self.first.is_fatal && !all.iter().any(|other| other.outlives(self));
        let is_single = self.first.count == 1 && !is_last_words;
        let is_shared = all.iter().any(|other| {
            other.reason == self.reason && other.first.component != self.first.component
        });
        (
            is_consequence,
            !is_last_words,
            is_single,
            !is_shared,
            self.first_time,
        )
    }

    /// Whether this shows that the component has got further after it had last ended with `fatal`.
    fn outlives(&self, fatal: &Self) -> bool {
        !self.first.is_fatal
            && self.first.component == fatal.first.component
            && self.first.node == fatal.first.node
            && self.first_time > fatal.last_time
    }

    fn to_error(&self) -> LoggedError {
        LoggedError {
            other_nodes: self.nodes.len().saturating_sub(1),
            ..self.first.clone()
        }
    }
}

/// The words of a message that are the same in each cluster.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Words(Vec<String>);

impl Words {
    fn of(text: &str) -> Self {
        let is_separator = |c: char| !c.is_ascii_alphanumeric() && !"-_./".contains(c);
        // Names of nodes and pods, addresses and times have digits, and paths and URLs have slashes.
        let is_constant = |word: &&str| {
            !word.is_empty() && !word.contains(|c: char| c.is_ascii_digit() || c == '/')
        };

        let words = text
            .split(is_separator)
            .map(|word| word.trim_matches(['-', '.']));
        let mut words: Vec<String> = words
            .filter(is_constant)
            .map(str::to_ascii_lowercase)
            .collect();

        if words.len() > MAX_WORDS {
            words.drain(MAX_WORDS / 2..words.len() - MAX_WORDS / 2);
        }
        Self(words)
    }

    /// Whether `other` has them all, but for at most `max_missing` different ones.
    fn are_among(&self, other: &Self, max_missing: usize) -> bool {
        let mut missing = BTreeSet::new();
        for word in self.0.iter().filter(|word| !other.0.contains(word)) {
            missing.insert(word);
            if missing.len() > max_missing {
                return false;
            }
        }
        true
    }
}

/// The line for `usual_errors.txt` with which this error would no longer be new.
pub fn line_of_usual_error(error: &LoggedError) -> String {
    Words::of(&error.text).0.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAST_HEALTHY: u32 = 100;

    /// Each entry has its node, component, time and text. Returns `NODE COMPONENT COUNT+OTHER_NODES TEXT`.
    fn search(entries: &[(&str, &str, u32, &str)]) -> Vec<String> {
        let mut search = ErrorSearch::since(LAST_HEALTHY);
        for &(node, component, time, text) in entries {
            let source = LogSource {
                component,
                node: Some(node),
                file: "log",
            };
            search.read_entry(source, time, &format!("E0104 06:00:00.0 1 a.go:1] {text}"));
        }

        let describe = |error: LoggedError| {
            let (node, count) = (error.node.unwrap(), error.count);
            let others = error.other_nodes;
            format!("{node} {} {count}+{others} {}", error.component, error.text)
        };
        search.finish().into_iter().map(describe).collect()
    }

    #[test]
    fn errors_of_passing_runs_and_of_the_healthy_cluster_are_not_new() {
        let usual = r#""Failed to ensure lease exists, will retry" err="Get \"https://[fd00::7]:443/x\": dial tcp [fd00::7]:443: connect: connection refused""#;

        let found = search(&[
            ("cp2", "kubelet", 120, usual),
            ("cp2", "fan", 130, "bearing 7 squeaks terribly"),
            ("cp1", "fan", 50, "bearing 12 squeaks terribly"),
            ("cp1", "fan", 140, "rotor wobbles"),
        ]);

        assert_eq!(found, ["cp1 fan 1+0 rotor wobbles"]);
    }

    #[test]
    fn what_the_nodes_of_kinds_images_log_at_their_start_is_not_new() {
        for text in [
            "The image registry.k8s.io/pause:3.10.2 is not unpacked.",
            "modprobe: FATAL: Module overlay not found in directory /lib/modules/6.8.0-45-generic",
            "Ignoring unknown key in TOML for plugin: strict mode: fields in the document are missing in the target struct",
        ] {
            assert_eq!(search(&[("cp1", "fan", 101, text)]), [""; 0], "{text}");
        }
    }

    #[test]
    fn only_the_control_planes_errors_about_a_drills_objects_are_new() {
        let found = search(&[
            ("cp1", "kubelet", 101, "pod joinder-drill-a lacks its image"),
            (
                "cp1",
                "kube-controller-manager",
                102,
                "joinder-drill-b: the signer has expired",
            ),
        ]);

        assert_eq!(
            found,
            ["cp1 kube-controller-manager 1+0 joinder-drill-b: the signer has expired"]
        );
    }

    #[test]
    fn a_usual_message_is_new_with_another_reason() {
        for text in [
            r#""Unable to register node with API server" err="Unauthorized""#,
            r#""prober detected unhealthy status" err="dial tcp 10.0.0.2:2380: i/o timeout""#,
            r#""command failed" err="open /etc/kubernetes/pki/sa.key: no such file or directory""#,
        ] {
            assert_eq!(search(&[("cp1", "fan", 101, text)]).len(), 1, "{text}");
        }
    }

    #[test]
    fn a_log_of_long_and_different_lines_is_searched_within_limits() {
        let word = |number: usize| {
            let digits = number.to_string().into_bytes().into_iter();
            let letters: String = digits.map(|digit| char::from(digit + 49)).collect();
            letters + " "
        };
        let mut search = ErrorSearch::since(LAST_HEALTHY);
        let source = LogSource {
            component: "fan",
            node: None,
            file: "log",
        };

        for line in 0..2 * MAX_KINDS {
            let words: String = (0..100).map(|index| word(line * 100 + index)).collect();
            search.read_entry(source, 101, &format!("panic: {words}"));
        }

        assert!(search.kinds.len() < 2 * MAX_KINDS);
        assert!(search.kinds.keys().all(|(_, words, _)| words.0.len() < 100));
    }

    #[test]
    fn last_words_come_first_and_consequences_last() {
        let found = search(&[
            ("cp1", "pump", 101, "sluice jammed: connection refused"),
            ("cp1", "fan", 102, "rotor wobbles"),
            ("cp3", "valve", 109, "gasket 2 leaks badly"),
            ("cp2", "valve", 103, "gasket 1 leaks badly"),
            (
                "cp2",
                "boiler",
                200,
                r#""command failed" err="flame extinguished""#,
            ),
        ]);

        assert_eq!(
            found,
            [
                "cp2 boiler 1+0 command failed: flame extinguished",
                "cp2 valve 2+1 gasket 1 leaks badly",
                "cp1 fan 1+0 rotor wobbles",
                "cp1 pump 1+0 sluice jammed: connection refused",
            ]
        );
    }

    #[test]
    fn last_words_rank_low_once_their_component_has_got_further() {
        let exit = |error| format!(r#""command failed" err="{error}""#);

        let found = search(&[
            ("cp1", "fan", 101, &exit("socket absent")),
            ("cp1", "boiler", 105, &exit("flame extinguished")),
            ("cp1", "fan", 110, "rotor wobbles"),
        ]);

        assert!(found[0].ends_with("flame extinguished"), "{found:?}");
    }

    #[test]
    fn a_reason_that_two_components_report_comes_before_those_of_one() {
        let missing = |path| format!("exec {path}: no such file or directory");

        let found = search(&[
            ("cp1", "fan", 101, "rotor wobbles"),
            ("cp1", "fan", 102, &format!("tidy: {}", missing("/a/log"))),
            (
                "cp1",
                "fan",
                103,
                &format!("spin up: {}", missing("/b/oil")),
            ),
            ("cp1", "oven", 104, &format!("bake: {}", missing("/b/oil"))),
        ]);

        assert!(found[0].contains("spin up: exec /b/oil"), "{found:?}");
        assert_eq!(found.len(), 3, "{found:?}");
    }

    #[test]
    fn the_same_error_about_another_file_is_another_error() {
        let found = search(&[
            ("cp1", "fan", 50, "rotor wobbles: /a/old"),
            ("cp1", "fan", 101, "rotor wobbles: /a/old"),
            ("cp1", "fan", 102, "rotor wobbles: /a/1f/new"),
            ("cp1", "fan", 103, "rotor wobbles: /a/2e/new"),
        ]);

        assert_eq!(found, ["cp1 fan 2+0 rotor wobbles: /a/1f/new"]);
    }

    #[test]
    fn one_reason_is_quoted_once() {
        let found = search(&[
            ("cp1", "fan", 101, "spin apples: rotor hub wobbles badly"),
            ("cp1", "fan", 102, "spin pears: rotor hub wobbles badly"),
            ("cp2", "oven", 103, "bake: rotor hub wobbles badly"),
        ]);

        assert_eq!(found, ["cp1 fan 2+0 spin apples: rotor hub wobbles badly"]);
    }

    #[test]
    fn a_secret_is_masked_before_a_long_text_is_cut() {
        let padding = "wobble ".repeat(39);
        let text =
            format!("rotor squeaks {padding}token abcdef.0123456789abcdef {padding}{padding}");

        let found = search(&[("cp1", "fan", 101, &text)]);

        assert!(!found[0].contains("0123"), "{found:?}");
    }
}
