//! Makes the middle of `docs/errors.md` from the catalog.

use std::fmt::Write as _;

use super::catalog::{CATALOG, Cause, Retry, Sign, Symptom};
use super::manual::{PROCEDURES, general_repair};
use super::pattern::Pattern;
use super::template::PlaceholderValues;
use crate::repairs::instruction::Instruction;

const PAGE: &str = "../../../docs/errors.md";
const BEGIN: &str =
    "<!-- Made from src/core/diagnosis/causes/: JOINDER_UPDATE=1 cargo test --lib doc_page -->\n";
const END: &str = "<!-- End of what is made. -->\n";

/// Stands for any text in a message.
const GAP: &str = " … ";

fn render_catalog() -> String {
    let mut text = String::from("\n");
    text.push_str("## Clean up after a failed join\n\n`sudo joinder explain --live` prints only the steps that a node needs. \
        Without it, [define `etcdctl`](guides/recovery.md#before-you-begin), and follow these:\n\n");
    write_steps(&mut text, &PROCEDURES.failed_join, "");
    text.push_str("\nThen [join again](guides/recovery.md#let-control-planes-join).\n\n## Clean up after a failed init\n\n");
    write_steps(&mut text, &PROCEDURES.failed_init, "");
    text.push('\n');

    text.push_str("## Messages that have several causes\n\n");
    for symptom in &CATALOG.symptoms {
        write_symptom(&mut text, symptom);
    }

    text.push_str("## Causes\n\nThe most frequent come first.\n\n");
    for cause in &CATALOG.causes {
        write_cause(&mut text, cause);
    }

    text.push_str("## Messages that do no harm\n\n| message | why |\n|---|---|\n");
    for harmless in &CATALOG.harmless {
        let _ = writeln!(
            text,
            "| {} | {} |",
            quote_messages(&harmless.message.expanded).join(", "),
            harmless.why
        );
    }

    text + "\n"
}

/// Appends the Markdown section about a message that has several causes, with the command that decides between them.
fn write_symptom(text: &mut String, symptom: &Symptom) {
    let _ = writeln!(text, "### {}\n", symptom.id);
    for message in [&symptom.kubeadm_patterns, &symptom.log_patterns]
        .into_iter()
        .flat_map(|patterns| quote_messages(&patterns.expanded))
    {
        let _ = writeln!(text, "- {message}");
    }

    let _ = writeln!(
        text,
        "\nIt means: {}. Causes: {}.\n",
        with_generic_placeholders(&symptom.meaning),
        list_causes(symptom)
    );
    write_check(text, symptom);
}

fn list_causes(symptom: &Symptom) -> String {
    if let Some(general) = &symptom.same_causes_as {
        return format!("those of {}", link_to(general));
    }

    let causes: Vec<String> = CATALOG
        .causes
        .iter()
        .filter(|cause| cause.can_lead_to(symptom))
        .map(|cause| link_to(&cause.id))
        .collect();
    causes.join(", ")
}

/// A check that several symptoms share is printed for the first of them.
fn write_check(text: &mut String, symptom: &Symptom) {
    let check = &symptom.check;
    let first = CATALOG.symptoms.iter().find(|other| other.check == *check);

    let _ = match first {
        Some(first) if first.id != symptom.id => writeln!(
            text,
            "To decide, run the command under {}.\n",
            link_to(&first.id)
        ),
        _ => writeln!(
            text,
            "To decide, {}:\n\n```sh\n{}\n```\n",
            with_generic_placeholders(&check.instructions),
            with_generic_placeholders(&check.command)
        ),
    };
}

fn link_to(section: &str) -> String {
    format!("[{section}](#{section})")
}

/// Appends the Markdown section about a cause: its description, its messages and its repair.
fn write_cause(text: &mut String, cause: &Cause) {
    let _ = writeln!(
        text,
        "### {}\n\n**{}.** {}\n",
        cause.id, cause.title, cause.about
    );

    write_messages(text, &cause.signs);

    if !cause.hints.is_empty() {
        let _ = writeln!(
            text,
            "- A hint, but no proof: {}",
            quote_messages(&cause.hints.expanded).join(" · ")
        );
    }

    text.push_str("- Repair:\n");
    write_steps(text, &list_repair_steps(cause), "  ");
    text.push('\n');
}

/// A removal that several causes need is printed for the first of them.
fn list_repair_steps(cause: &Cause) -> Vec<Instruction> {
    let mut steps = general_repair(cause);

    let has_removal = !PROCEDURES.for_removal(cause.removes).is_empty();
    let first = CATALOG
        .causes
        .iter()
        .find(|other| other.removes == cause.removes);
    if has_removal
        && let Some(first) = first
        && first.id != cause.id
    {
        steps.truncate(cause.detailed_repair().len());
        steps.push(Instruction::new(format!(
            "continue with step {} of {}",
            first.detailed_repair().len() + 1,
            link_to(&first.id)
        )));
    }

    if cause.then >= Retry::Reset {
        steps.push(Instruction::new(
            "if a join has failed, [clean up](#clean-up-after-a-failed-join), and join again",
        ));
    }
    steps
}

/// The messages of one program that prove a cause under the same conditions.
struct MessageItem {
    label: String,
    patterns: Vec<Pattern>,
    /// A line for each other program of which a message is needed too.
    sub_items: String,
}

impl MessageItem {
    /// `None` if the sign needs no message.
    fn of_sign(sign: &Sign) -> Option<Self> {
        let condition = match (&sign.symptom, sign.fact) {
            (Some(symptom), _) => format!(", after {}", link_to(symptom)),
            (None, Some(_)) => ", if the state of the cluster confirms it".to_owned(),
            (None, None) => String::new(),
        };
        let mut lists = sign.required_messages().map(|(program, patterns)| {
            let source = program.map_or("any log", |program| program.as_str());
            (source, &patterns.expanded)
        });
        let (source, patterns) = lists.next()?;

        let mut sub_items = String::new();
        for (other_source, other_patterns) in lists {
            let messages = quote_messages(other_patterns).join(" · ");
            let _ = writeln!(sub_items, "  - together with {other_source}: {messages}");
        }

        Some(Self {
            label: format!("{source}{condition}"),
            patterns: patterns.clone(),
            sub_items,
        })
    }
}

/// Each sign is one way to prove the cause. Signs that differ only in their messages share an item.
fn write_messages(text: &mut String, signs: &[Sign]) {
    let mut items: Vec<MessageItem> = Vec::new();
    for new in signs.iter().filter_map(MessageItem::of_sign) {
        match items
            .iter_mut()
            .find(|item| item.label == new.label && item.sub_items == new.sub_items)
        {
            Some(item) => item.patterns.extend(new.patterns),
            None => items.push(new),
        }
    }

    for item in items {
        let messages = quote_messages(&item.patterns).join(" · ");
        let _ = writeln!(text, "- {}: {messages}", item.label);
        text.push_str(&item.sub_items);
    }
}

fn write_steps(text: &mut String, steps: &[Instruction], indent: &str) {
    for (number, step) in (1..).zip(steps) {
        let block = step
            .commands
            .first()
            .filter(|command| command.contains('\n'));
        let sentence = block
            .map_or_else(|| step.to_sentence(), |_| step.text.clone())
            .replace(
                "`joinder explain recovery`",
                "[the recovery guide](guides/recovery.md)",
            )
            .replace(
                "`joinder explain etcd-rollback`",
                "[the page on rollbacks](guides/etcd-rollback.md)",
            );
        let _ = writeln!(text, "{indent}{number}. {sentence}");

        if let Some(block) = block {
            for line in format!("```sh\n{block}\n```").lines() {
                let _ = writeln!(text, "{indent}   {line}");
            }
        }
    }
}

/// Messages that consist of any of the beginnings, a gap, and any of the endings. No search spans a gap, so each half is printed once.
struct MessageVariants {
    beginnings: Vec<String>,
    /// Empty for a message without a gap.
    endings: Vec<String>,
}

impl MessageVariants {
    fn of_message(message: &str) -> Self {
        let (beginning, endings) = match message.split_once(GAP) {
            Some((beginning, ending)) => (beginning, vec![ending.to_owned()]),
            None => (message, Vec::new()),
        };
        Self {
            beginnings: vec![beginning.to_owned()],
            endings,
        }
    }

    fn has_gap(&self) -> bool {
        !self.endings.is_empty()
    }

    fn to_markdown(&self) -> String {
        let beginnings = self.beginnings.join("` or `");
        let endings = self.endings.join("` or `");

        match (self.beginnings.len(), self.endings.len()) {
            (_, 0) => format!("`{beginnings}`"),
            (1, 1) => format!("`{beginnings}{GAP}{endings}`"),
            _ => format!("`{beginnings}`, followed by `{endings}`"),
        }
    }
}

/// Turns `dial {host}: <reset|refused>` into `dial HOST: reset` and `dial HOST: refused`, each in backticks.
fn quote_messages(patterns: &[Pattern]) -> Vec<String> {
    let mut messages: Vec<String> = Vec::new();
    for pattern in patterns {
        let quoted = pattern.quote(&PlaceholderValues::default());
        let message = quoted.trim().to_owned();
        // A browser's search ignores case.
        let is_listed = messages
            .iter()
            .any(|other| other.eq_ignore_ascii_case(&message));
        if !is_listed {
            messages.push(message);
        }
    }

    let groups = group_by_endings(group_by_beginning(&messages));
    groups.iter().map(MessageVariants::to_markdown).collect()
}

fn group_by_beginning(messages: &[String]) -> Vec<MessageVariants> {
    let mut groups: Vec<MessageVariants> = Vec::new();
    for message in messages {
        let new = MessageVariants::of_message(message);
        match groups
            .iter_mut()
            .find(|group| group.has_gap() && new.has_gap() && group.beginnings == new.beginnings)
        {
            Some(group) => group.endings.extend(new.endings),
            None => groups.push(new),
        }
    }
    groups
}

fn group_by_endings(variants: Vec<MessageVariants>) -> Vec<MessageVariants> {
    let mut groups: Vec<MessageVariants> = Vec::new();
    for new in variants {
        match groups
            .iter_mut()
            .find(|group| group.has_gap() && group.endings == new.endings)
        {
            Some(group) => group.beginnings.extend(new.beginnings),
            None => groups.push(new),
        }
    }
    groups
}

/// Turns `remove {member}` into `remove MEMBER`.
fn with_generic_placeholders(template: &str) -> String {
    PlaceholderValues::default().fill(template)
}

#[test]
fn every_variant_of_a_message_can_be_found() {
    let page = render_catalog();

    for message in [
        "kubelet-wait-bootstrap",
        "mark-control-plane",
        "ImagePullBackOff",
        "[ERROR Mem]",
    ] {
        assert!(page.contains(message), "{message}");
    }
}

#[test]
fn no_half_of_a_message_is_lost_by_grouping() {
    let page = render_catalog().to_lowercase();
    let signs = CATALOG.causes.iter().flat_map(|cause| &cause.signs);

    for (_, patterns) in signs.flat_map(Sign::required_messages) {
        for pattern in &patterns.expanded {
            let message = pattern.quote(&PlaceholderValues::default());
            for part in message.trim().split(GAP) {
                assert!(page.contains(&part.to_lowercase()), "{message}");
            }
        }
    }
}

#[test]
fn the_page_is_up_to_date() {
    let page = std::fs::read_to_string(PAGE).expect("the page");
    let (head, rest) = page.split_once(BEGIN).expect("the first mark");
    let (_, tail) = rest.split_once(END).expect("the second mark");
    let expected = [head, BEGIN, &render_catalog(), END, tail].concat();

    if joinder_system::env::var("JOINDER_UPDATE").is_some() {
        std::fs::write(PAGE, expected).expect("written");
    } else {
        assert!(
            page == expected,
            "{PAGE} is out of date: JOINDER_UPDATE=1 cargo test --lib doc_page"
        );
    }
}
