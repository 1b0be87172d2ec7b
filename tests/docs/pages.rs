//! What the documentation shows is true: each workflow is planned, each console block is run, every link leads somewhere, and every
//! key of the language is described.
//!
//! On any page a ```` ```yaml ```` block with a line `version: 2` is a workflow. In `docs/workflows.md` and `docs/reference/` all of them are, by their
//! first line:
//!
//! | begins with | is | what the test adds |
//! |---|---|---|
//! | `version:` or a comment | a whole file | nothing |
//! | `- ` | some tasks | `version: 2`, a cluster of 3 control planes and 2 workers, or none with `capi:`, and a task `init` where the block has none of `init:`, `create:` and `capi:` |
//! | another key | the head of a file | `version: 2`, and tasks `init`, `join` and `delete` where it has none |
//!
//! A comment `# parts/say.yaml` among the first lines names the file that the block is; others can import it. What is below
//! `parts/` is planned only where it is imported.
//! A ```` ```console ```` block is commands behind `$ ` with what they print; they run in the folder of the named files.
//! A ```` ```text ```` block that begins with `error:` is a piece of a snapshot of `tests/bad`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use joinder::kinder::{plan_workflow_file, plan_workflow_text};
use joinder::ledger::merge_ledgers;
use joinder::plan::PlanOptions;
use serde_json::Value;

use crate::language;

/// The description of the language, below the root.
const REFERENCE: &str = "docs/workflows.md";
/// Its pages that are made of the sources.
const PAGES: [&str; 5] = [
    "docs/reference/invariants.md",
    "docs/reference/file.md",
    "docs/reference/steps.md",
    "docs/reference/expectations.md",
    "docs/reference/faults.md",
];

/// A fenced block.
#[derive(Debug)]
struct Block {
    /// The file that it stands in.
    doc: String,
    /// Line of its first line, from 1.
    line: usize,
    kind: String,
    text: String,
}

impl Block {
    /// The name that a comment among its first lines gives it.
    fn name(&self) -> Option<&str> {
        let comments = self.text.lines().map_while(|line| line.strip_prefix("# "));
        comments.map(str::trim).find(|word| {
            Path::new(word).extension().is_some_and(|e| e == "yaml") && !word.contains(' ')
        })
    }

    fn is_part(&self) -> bool {
        self.name().is_some_and(|name| name.starts_with("parts/"))
    }

    /// The block as a whole file. Its lines have the numbers that they have in the documentation, so that errors point there.
    fn whole(&self) -> String {
        let text = &self.text;
        let has = |key: &str| {
            text.lines().any(|line| {
                line.trim_start_matches(['-', ' ', '{']).starts_with(key)
                    || line.contains(&format!(", {key}"))
            })
        };
        let (before, behind) = match text.lines().next().unwrap_or_default() {
            first if first.starts_with("version:") || first.starts_with('#') => (String::new(), ""),
            first if first.starts_with("- ") => {
                let init = if has("init:") || has("create:") || has("capi:") {
                    ""
                } else {
                    "\n- {name: init, init: {}}"
                };
                let workers = if has("capi:") { 0 } else { 2 };
                (
                    format!(
                        "version: 2\ncluster: {{controlPlanes: 3, workers: {workers}}}\ntasks:{init}\n"
                    ),
                    "",
                )
            }
            _ if has("tasks:") => ("version: 2\n".to_owned(), ""),
            _ => {
                let tasks = "tasks:\n- {name: init, init: {}}\n- {name: join, join: {allowEmpty: true}}\n- {name: delete, delete: {}}\n";
                ("version: 2\n".to_owned(), tasks)
            }
        };
        let lines = before.matches('\n').count();
        format!(
            "{}{before}{text}{behind}",
            "\n".repeat((self.line - 1).saturating_sub(lines))
        )
    }
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR"))
}

fn read(path: &str) -> String {
    std::fs::read_to_string(root().join(path)).unwrap_or_else(|e| panic!("{path}: {e}"))
}

/// All pages, below the root.
fn pages() -> Vec<String> {
    let tops = [
        "README.md",
        "ARCHITECTURE.md",
        "CHANGELOG.md",
        "CONTRIBUTING.md",
        "SECURITY.md",
        "docs",
    ];
    let (mut open, mut found) = (tops.map(|name| root().join(name)).to_vec(), Vec::new());
    while let Some(path) = open.pop() {
        if path.is_dir() {
            open.extend(
                std::fs::read_dir(&path)
                    .expect("a folder")
                    .map(|entry| entry.expect("an entry").path()),
            );
        } else if path.extension().is_some_and(|end| end == "md") {
            found.push(
                path.strip_prefix(root())
                    .expect("below the root")
                    .display()
                    .to_string(),
            );
        }
    }
    found.sort();
    found
}

fn blocks(doc: &str) -> Vec<Block> {
    let (mut all, mut open) = (Vec::new(), None::<Block>);
    for (at, line) in read(doc).lines().enumerate() {
        match (&mut open, line.strip_prefix("```")) {
            (None, Some(kind)) => {
                open = Some(Block {
                    doc: doc.to_owned(),
                    line: at + 2,
                    kind: kind.trim().to_owned(),
                    text: String::new(),
                });
            }
            (Some(_), Some(_)) => all.extend(open.take()),
            (Some(block), None) => block.text.extend([line, "\n"]),
            (None, None) => {}
        }
    }
    assert!(open.is_none(), "{doc}: a block does not end");
    all
}

fn yaml() -> Vec<Block> {
    let mut all: Vec<Block> = pages().iter().flat_map(|page| blocks(page)).collect();
    all.retain(|block| {
        block.kind == "yaml"
            && (block.doc == REFERENCE
                || PAGES.contains(&block.doc.as_str())
                || block.text.lines().any(|line| line == "version: 2"))
    });
    all
}

/// A folder with all blocks that have a name.
fn folder(blocks: &[Block]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    for (name, block) in blocks
        .iter()
        .filter_map(|block| Some((block.name()?, block)))
    {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        assert!(
            !path.exists(),
            "{}:{}: an earlier block is {name} too",
            block.doc,
            block.line
        );
        std::fs::write(path, &block.text).expect("written");
    }
    dir
}

#[test]
fn every_block_is_planned() {
    let blocks = yaml();
    assert!(blocks.len() > 25, "{} blocks", blocks.len());
    let dir = folder(&blocks);
    let request = PlanOptions {
        env: [("HOME".to_owned(), "/root".to_owned())].into(),
        ..PlanOptions::default()
    };
    let mut wrong = Vec::new();
    for block in blocks.iter().filter(|block| !block.is_part()) {
        // The path is the documentation's, in the folder of what can be imported.
        let path = dir
            .path()
            .join(Path::new(&block.doc).file_name().expect("a name"));
        if let Err(problems) = plan_workflow_text(&path, &block.whole(), &request) {
            wrong.push(
                problems
                    .to_string()
                    .replace(&dir.path().display().to_string(), "…"),
            );
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
    let imported: String = blocks.iter().map(|block| block.text.as_str()).collect();
    for part in blocks.iter().filter(|block| block.is_part()) {
        let name = part.name().expect("a name");
        assert!(
            imported.contains(&format!("import: {name}")),
            "{}:{}: nobody imports {name}",
            part.doc,
            part.line
        );
    }
    for name in blocks
        .iter()
        .filter(|block| !block.is_part())
        .filter_map(Block::name)
    {
        plan_workflow_file(&dir.path().join(name), &request)
            .unwrap_or_else(|problems| panic!("{problems}"));
    }
}

#[test]
fn every_block_is_valid_by_the_schema() {
    let validator = jsonschema::validator_for(&language::schema()).expect("a schema");
    for block in yaml() {
        let at = format!("{}:{}", block.doc, block.line);
        let value: Value =
            serde_saphyr::from_str(&block.whole()).unwrap_or_else(|e| panic!("{at}: {e}"));
        let errors: Vec<String> = validator
            .iter_errors(&value)
            .map(|e| format!("{}: {e}", e.instance_path()))
            .collect();
        assert!(errors.is_empty(), "{at}: {errors:#?}");
    }
}

#[test]
fn every_command_prints_what_is_shown() {
    let dir = folder(&yaml());
    let consoles: Vec<Block> = blocks(REFERENCE)
        .into_iter()
        .filter(|block| block.kind == "console")
        .collect();
    assert!(!consoles.is_empty());
    for block in consoles {
        let at = format!("{}:{}", block.doc, block.line);
        for shown in format!("\n{}", block.text).split("\n$ ").skip(1) {
            let (command, wanted) = shown.split_once('\n').expect("a line");
            let args: Vec<&str> = command
                .strip_prefix("joinder ")
                .expect("joinder")
                .split(' ')
                .collect();
            let harmless = matches!(args[0], "lint" | "schema")
                || args
                    .iter()
                    .any(|arg| matches!(*arg, "--dry-run" | "--list"));
            assert!(harmless, "{at}: {command} would do something");
            let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
                .args(&args)
                .current_dir(dir.path())
                .output()
                .expect("joinder starts");
            let printed =
                String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
            assert_eq!(printed.trim_end(), wanted.trim_end(), "{at}: {command}");
        }
    }
}

#[test]
fn every_shown_run_of_an_example_can_be_planned() {
    const FOLDERS: [&str; 8] = [
        "bugs/",
        "capi/",
        "cluster/",
        "etcd/",
        "faults/",
        "join/",
        "oracle/",
        "workflows/",
    ];
    let texts: String = pages().iter().map(|page| read(page)).collect();
    let ends = |text: &str| {
        text.find(['`', '\n'])
            .into_iter()
            .chain(text.find(" #"))
            .chain(text.find(" &"))
            .min()
            .unwrap_or(text.len())
    };
    let commands: BTreeSet<&str> = texts
        .match_indices("joinder run ")
        .map(|(at, _)| &texts[at..at + ends(&texts[at..])])
        .collect();
    // a command that ends with an ellipsis is the head of a column
    let commands: Vec<&str> = commands
        .into_iter()
        .filter(|command| {
            !command.ends_with('…')
                && FOLDERS
                    .iter()
                    .any(|folder| command[12..].starts_with(folder))
        })
        .collect();
    assert!(commands.len() > 30, "{commands:?}");
    for command in commands {
        let mut args: Vec<&str> = command.split_whitespace().skip(1).collect();
        if !args.contains(&"--list") {
            args.push("--dry-run");
        }
        let output = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(&args)
            .current_dir(root())
            .output()
            .expect("joinder starts");
        assert!(
            output.status.success(),
            "{command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn the_published_table_has_every_round_of_the_ledgers() {
    let ledgers = ["parallel", "two-clusters"]
        .map(|name| root().join(format!("docs/results/rounds/{name}.jsonl")));
    let merged = merge_ledgers(&ledgers).expect("read");
    assert_eq!(merged.warnings, [""; 0]);

    // the same rows, without etcd and the times
    let summary = read("docs/results/parallel-joins.md");
    let rows: Vec<&str> = merged
        .table
        .lines()
        .skip(2)
        .take_while(|line| !line.is_empty())
        .collect();
    assert!(!rows.is_empty());
    for row in rows {
        let cells: Vec<&str> = row.split(" | ").collect();
        let [
            case,
            version,
            _,
            conclusive,
            failed,
            bound,
            _,
            _,
            inconclusive,
        ] = cells[..]
        else {
            panic!("not a row of the table: {row}")
        };
        let nodes = if case.ends_with("five-parallel") {
            "four"
        } else {
            "two"
        };
        let row = format!(
            "| {nodes} | {} | {conclusive} | {failed} | {bound} | {inconclusive}",
            version.trim_start_matches('v')
        );
        assert!(
            summary.contains(&row),
            "docs/results/parallel-joins.md lacks this row:\n{row}"
        );
    }
}

/// The fragments by which GitHub and mdBook link to headings.
fn anchors(page: &str) -> BTreeSet<String> {
    let headings = unfenced(page)
        .filter(|(_, line)| line.starts_with('#'))
        .map(|(_, line)| line.trim_start_matches('#').trim());
    let kept = |c: &char| c.is_alphanumeric() || " -_".contains(*c);
    headings
        .map(|heading| {
            heading
                .to_lowercase()
                .chars()
                .filter(kept)
                .collect::<String>()
                .replace(' ', "-")
        })
        .collect()
}

#[test]
fn every_link_to_a_file_or_heading_leads_there() {
    let mut broken = Vec::new();
    for page in pages() {
        for (number, line) in unfenced(&read(&page)) {
            let without_code: String = line.split('`').step_by(2).collect();
            let links = without_code
                .split("](")
                .skip(1)
                .filter_map(|rest| rest.split(')').next());
            for link in links.filter(|link| !link.contains("://")) {
                let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
                let target = if path.is_empty() {
                    root().join(&page)
                } else {
                    root().join(&page).with_file_name("").join(path)
                };
                let there = target.exists()
                    && (anchor.is_empty()
                        || std::fs::read_to_string(&target)
                            .is_ok_and(|text| anchors(&text).contains(anchor)));
                if !there {
                    broken.push(format!("{page}:{number}: {link}"));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn the_index_lists_every_page() {
    let index = read("docs/SUMMARY.md");
    let mut pages = pages();
    pages.retain(|page| {
        page.strip_prefix("docs/")
            .is_some_and(|page| page != "SUMMARY.md" && !index.contains(&format!("]({page})")))
    });
    assert!(pages.is_empty(), "add to docs/SUMMARY.md: {pages:?}");
}

/// The address of the repository is a placeholder until a release is published.
#[test]
fn no_page_for_users_offers_an_address_that_does_not_exist() {
    for page in pages().into_iter().filter(|page| page != "CONTRIBUTING.md") {
        assert!(
            !read(&page).contains(concat!("OWNER", "/joinder")),
            "{page}"
        );
    }
}

/// History is in git.
#[test]
fn no_page_of_the_manual_has_a_date() {
    for page in pages().into_iter().filter(|page| page != "CHANGELOG.md") {
        for (number, line) in unfenced(&read(&page)) {
            let mut words = line.split(|c: char| !c.is_ascii_digit() && c != '-');
            assert!(!words.any(is_date), "{page}:{number}: {line}");
        }
    }
}

fn is_date(digits_and_dashes: &str) -> bool {
    digits_and_dashes.split('-').map(str::len).eq([4, 2, 2])
}

/// `joinder run lifecycle/NAME` must work where there is no repository.
#[test]
fn workflows_that_pages_name_without_a_file_are_in_the_program() {
    let listed = Command::new(env!("CARGO_BIN_EXE_joinder"))
        .args(["get", "workflows"])
        .output()
        .expect("joinder starts");
    let listed = String::from_utf8(listed.stdout).expect("text");
    for page in pages() {
        let text = read(&page);
        let folders = text
            .split("joinder run ")
            .skip(1)
            .filter_map(|rest| rest.split_once('/').map(|(folder, _)| folder));
        for folder in folders.filter(|name| {
            *name != "workflows" && !name.is_empty() && name.chars().all(|c| c.is_ascii_lowercase())
        }) {
            assert!(
                listed
                    .lines()
                    .any(|name| name.starts_with(&format!("{folder}/"))),
                "{page} names {folder}/: add it to EXAMPLES in build.rs"
            );
        }
    }
}

#[test]
fn the_versions_that_kind_publishes_are_listed() {
    let page = read("docs/guides/node-images.md");
    for image in read("images/kindest-node")
        .lines()
        .filter(|line| !line.starts_with('#'))
    {
        let version = image.split([':', '@']).nth(1).expect("a version");
        assert!(
            page.contains(version),
            "docs/guides/node-images.md lacks {version}"
        );
    }
}

#[test]
fn every_quoted_error_is_one_that_joinder_prints() {
    let dir = root().join("tests/cli/snapshots");
    let snapshots: Vec<String> = std::fs::read_dir(dir)
        .expect("a folder")
        .map(|entry| entry.expect("an entry").path())
        .filter(|path: &PathBuf| {
            path.display()
                .to_string()
                .contains("cli__command_line__bad__")
        })
        .map(|path| {
            std::fs::read_to_string(path)
                .expect("read")
                .replace("tests/bad/", "")
        })
        .collect();
    let errors: Vec<Block> = blocks(REFERENCE)
        .into_iter()
        .filter(|block| block.text.starts_with("error:"))
        .collect();
    assert!(!errors.is_empty());
    for block in errors {
        assert!(
            snapshots
                .iter()
                .any(|printed| printed.contains(block.text.trim_end())),
            "{}:{}: nobody says so",
            block.doc,
            block.line
        );
    }
}

/// Lines outside of fenced blocks, with their numbers from 1.
fn unfenced(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut fenced = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let fence = line.trim_start().starts_with("```");
        fenced ^= fence;
        !fenced && !fence
    })
}

/// Words in the inline code of a text; what is fenced does not describe.
fn described(text: &str) -> BTreeSet<String> {
    let code = unfenced(text).flat_map(|(_, line)| line.split('`').skip(1).step_by(2));
    code.flat_map(|code| code.split(|c: char| !(c.is_alphanumeric() || c == '-')))
        .map(str::to_owned)
        .collect()
}

/// Names of properties, and words that can be values, wherever they stand.
fn words(schema: &Value, found: &mut BTreeSet<String>) {
    match schema {
        Value::Object(map) => {
            for (key, value) in map {
                match (key.as_str(), value) {
                    ("properties", Value::Object(properties)) => {
                        found.extend(properties.keys().cloned());
                    }
                    ("const", Value::String(word)) => drop(found.insert(word.clone())),
                    ("enum", Value::Array(all)) => {
                        found.extend(all.iter().filter_map(Value::as_str).map(str::to_owned));
                    }
                    _ => {}
                }
                words(value, found);
            }
        }
        Value::Array(list) => list.iter().for_each(|value| words(value, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Commands for people in trouble must work: a workflow runs each block of the guide.
#[test]
fn workflows_run_every_command_of_the_guides_without_joinder() {
    let trimmed = |text: &str| text.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    for (guide, workflow) in [("recovery", "runbook"), ("replace-ca", "ca-rotated")] {
        let workflow = trimmed(&read(&format!("workflows/lifecycle/{workflow}.yaml")));
        let blocks = blocks(&format!("docs/guides/{guide}.md"));
        assert!(blocks.len() > 3);
        for block in blocks {
            // the workflow has another name for the lost node
            let text = trimmed(
                block
                    .text
                    .strip_prefix("lost=NAME\n")
                    .unwrap_or(&block.text),
            );
            assert!(
                workflow.contains(&text),
                "not in the workflow:\n{}",
                block.text
            );
        }
    }
}

/// `kubeadm reset` alone can take etcd's quorum, or the member of another machine.
#[test]
fn pages_that_advise_a_reset_link_to_the_safe_way() {
    let is_advice = |page: &String| {
        page.starts_with("docs/findings/")
            || [
                "docs/errors.md",
                "docs/reference/fault-injection.md",
                "docs/guides/recovery.md",
            ]
            .contains(&&**page)
    };

    for page in pages().into_iter().filter(is_advice) {
        let text = read(&page);
        assert!(
            !text.contains("kubeadm reset") || text.contains("#reset-a-control-plane)"),
            "{page}"
        );
    }
}

/// That a guide and its workflow are equal is not enough: these parts must not be lost from both.
#[test]
fn commands_in_the_docs_have_their_safeguards() {
    let safeguards = [
        // bugs/reset-removes-replacement
        ("kubeadm reset", "rm -f /etc/kubernetes/admin.conf\n"),
        // bugs/restore-keeps-identity
        ("snapshot restore", "--initial-cluster-token"),
    ];
    let all: Vec<Block> = pages()
        .iter()
        .flat_map(|page| blocks(page))
        .filter(|block| block.kind == "sh")
        .collect();

    for (command, safeguard) in safeguards {
        let with_command: Vec<&Block> = all
            .iter()
            .filter(|block| block.text.contains(command))
            .collect();
        assert!(!with_command.is_empty(), "no block has `{command}`");
        for block in with_command {
            assert!(
                block.text.contains(safeguard),
                "{}:{}: `{command}` without `{safeguard}`",
                block.doc,
                block.line
            );
        }
    }
}

/// `scripts/verify-breaks` compares each run with that line.
#[test]
fn each_workflow_that_breaks_something_states_how_it_fails() {
    for entry in std::fs::read_dir(root().join("workflows/breaks")).expect("a folder") {
        let path = entry.expect("an entry").path();
        let text = std::fs::read_to_string(&path).expect("a file");
        let stated = text
            .lines()
            .filter_map(|line| line.strip_prefix("# fails: ")?.split_once(": "));
        assert_eq!(
            stated
                .filter(|(judgement, text)| !judgement.is_empty() && !text.is_empty())
                .count(),
            1,
            "{}",
            path.display()
        );
    }
}

#[test]
fn every_key_and_word_of_the_language_is_described() {
    let schema = language::schema();
    let mut wanted = BTreeSet::new();
    words(&schema, &mut wanted);
    assert!(wanted.len() > 100, "{wanted:?}");
    let described = described(&(read(REFERENCE) + &PAGES.map(read).concat()));
    let missing: Vec<&String> = wanted.difference(&described).collect();
    assert!(
        missing.is_empty(),
        "{REFERENCE} does not describe {missing:?}"
    );
}
