//! Makes the middle of `docs/errors.md` from the catalog.

use std::fmt::Write as _;

use super::catalog::{CATALOG, Cause, Reproduction, Retry, Sign, Symptom};
use super::instruction::Instruction;
use super::manual::{PROCEDURES, general_repair};
use super::pattern::Patterns;
use super::template::PlaceholderValues;

const PAGE: &str = "../../docs/errors.md";
const BEGIN: &str =
    "<!-- Made from src/diagnosis/causes/: JOINDER_UPDATE=1 cargo test --lib doc_page -->\n";
const END: &str = "<!-- End of what is made. -->\n";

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
            quote_messages(&harmless.message).join(", "),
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
        .flat_map(quote_messages)
    {
        let _ = writeln!(text, "- {message}");
    }

    let causes: Vec<String> = CATALOG
        .causes
        .iter()
        .filter(|cause| cause.can_lead_to(symptom))
        .map(|cause| format!("[{0}](#{0})", cause.id))
        .collect();

    let _ = writeln!(
        text,
        "\nIt means: {}. Causes: {}.\n",
        with_generic_placeholders(&symptom.meaning),
        causes.join(", ")
    );
    let _ = writeln!(
        text,
        "To decide, {}:\n",
        with_generic_placeholders(&symptom.check.instructions)
    );
    let _ = writeln!(
        text,
        "```sh\n{}\n```\n",
        with_generic_placeholders(&symptom.check.command)
    );
}

/// Appends the Markdown section about a cause: its description, its messages, its repair and how to reproduce it.
fn write_cause(text: &mut String, cause: &Cause) {
    let _ = writeln!(
        text,
        "### {}\n\n**{}.** {}\n",
        cause.id, cause.title, cause.about
    );

    for sign in &cause.signs {
        write_messages(text, sign);
    }

    if !cause.hints.is_empty() {
        let _ = writeln!(
            text,
            "- A hint, but no proof: {}",
            quote_messages(&cause.hints).join(" · ")
        );
    }

    let mut steps = general_repair(cause);
    steps.extend(describe_how_to_join_again(cause.then).map(Instruction::new));
    text.push_str("- Repair:\n");
    write_steps(text, &steps, "  ");

    let _ = match &cause.reproduce {
        None => writeln!(text),
        Some(Reproduction::Run(arguments)) => {
            writeln!(text, "- Reproduce: `joinder run {arguments}`\n")
        }
        Some(Reproduction::Impossible(reason)) => {
            writeln!(text, "- It cannot be reproduced: {reason}.\n")
        }
    };
}

/// Each sign is one way to prove the cause, and needs one message of each of its lists.
fn write_messages(text: &mut String, sign: &Sign) {
    let condition = match (&sign.symptom, sign.fact) {
        (Some(symptom), _) => format!(", after [{symptom}](#{symptom})"),
        (None, Some(_)) => ", if the state of the cluster confirms it".to_owned(),
        (None, None) => String::new(),
    };

    for (index, (program, patterns)) in sign.required_messages().enumerate() {
        let source = program.map_or("any log", |program| program.as_str());
        let messages = quote_messages(patterns).join(" · ");
        let _ = if index == 0 {
            writeln!(text, "- {source}{condition}: {messages}")
        } else {
            writeln!(text, "  - together with {source}: {messages}")
        };
    }
}

fn describe_how_to_join_again(retry: Retry) -> Option<&'static str> {
    match retry {
        Retry::Nothing => None,
        Retry::Join => Some("run the command again"),
        Retry::Reset | Retry::CleanUp => {
            Some("if a join has failed, [clean up](#clean-up-after-a-failed-join), and join again")
        }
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

/// Turns `dial {host}: <reset|refused>` into `dial HOST: reset` and `dial HOST: refused`, each in backticks.
fn quote_messages(patterns: &Patterns) -> Vec<String> {
    let mut messages: Vec<String> = patterns
        .expanded
        .iter()
        .map(|pattern| format!("`{}`", pattern.quote(&PlaceholderValues::default()).trim()))
        .collect();
    messages.dedup();
    messages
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
