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
//! A ```` ```console ```` block is commands after `$ ` with what they print; they run in the folder of the named files.
//! A ```` ```text ```` block that begins with `error:` is a piece of a snapshot of `tests/bad`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::{Command, Output};

use joinder_model::ledger::merge_ledgers;
use joinder_run::kinder_language::{plan_workflow_file, plan_workflow_text};
use joinder_run::planner::PlanOptions;
use semver::Version;
use serde_json::Value;

use crate::files::files_below;
use crate::language;
use crate::markdown::{
    Block, anchors, blocks, blocks_of_all_pages, inline_code_words, local_links, pages, read, root,
    unfenced,
};

/// The description of the language, below the root.
const REFERENCE: &str = "docs/workflows.md";
/// The pages of the reference that are generated from the sources.
const GENERATED_PAGES: [&str; 5] = [
    "docs/reference/invariants.md",
    "docs/reference/file.md",
    "docs/reference/steps.md",
    "docs/reference/expectations.md",
    "docs/reference/faults.md",
];

const DEFAULT_TASKS: &str = "tasks:\n- {name: init, init: {}}\n- {name: join, join: {allowEmpty: true}}\n- {name: delete, delete: {}}\n";

impl Block {
    /// The file name that a comment among the block's first lines gives it, as in `# parts/say.yaml`.
    fn name(&self) -> Option<&str> {
        let comments = self.text.lines().map_while(|line| line.strip_prefix("# "));
        comments.map(str::trim).find(|comment| {
            let is_yaml = Path::new(comment)
                .extension()
                .is_some_and(|extension| extension == "yaml");
            is_yaml && !comment.contains(' ')
        })
    }

    /// Whether the block is only meant to be imported by others.
    fn is_part(&self) -> bool {
        self.name().is_some_and(|name| name.starts_with("parts/"))
    }

    /// Whether the block has this key, such as `init:`, at the start of a line or in a `{…}` map.
    fn has_key(&self, key: &str) -> bool {
        self.text.lines().any(|line| {
            line.trim_start_matches(['-', ' ', '{']).starts_with(key)
                || line.contains(&format!(", {key}"))
        })
    }

    /// What must stand before a block of tasks to make it a workflow: a cluster, and `init` unless the block creates the cluster.
    fn head_for_tasks(&self) -> String {
        let uses_cluster_api = self.has_key("capi:");
        let workers = if uses_cluster_api { 0 } else { 2 };

        let mut head =
            format!("version: 2\ncluster: {{controlPlanes: 3, workers: {workers}}}\ntasks:\n");
        if !uses_cluster_api && !self.has_key("init:") && !self.has_key("create:") {
            head.push_str("- {name: init, init: {}}\n");
        }
        head
    }

    /// The block, completed to a whole workflow. Blank lines in front give its lines the numbers that they have on the page,
    /// so that errors point there.
    fn to_workflow(&self) -> String {
        let text = &self.text;
        let (head, tail) = if text.starts_with("version:") || text.starts_with('#') {
            (String::new(), "")
        } else if text.starts_with("- ") {
            (self.head_for_tasks(), "")
        } else if self.has_key("tasks:") {
            ("version: 2\n".to_owned(), "")
        } else {
            ("version: 2\n".to_owned(), DEFAULT_TASKS)
        };

        let blank_lines = "\n".repeat((self.line - 1).saturating_sub(head.lines().count()));
        format!("{blank_lines}{head}{text}{tail}")
    }
}

/// All YAML blocks of the reference, and those on other pages that have a line `version: 2`.
fn workflow_blocks() -> Vec<Block> {
    let mut blocks = blocks_of_all_pages();
    blocks.retain(|block| {
        let is_in_reference =
            block.page == REFERENCE || GENERATED_PAGES.contains(&block.page.as_str());
        let has_version = block.text.lines().any(|line| line == "version: 2");
        block.language == "yaml" && (is_in_reference || has_version)
    });
    blocks
}

/// Writes each block that has a name into a new folder, so that others can import it.
fn write_named_blocks(blocks: &[Block]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    for block in blocks {
        let Some(name) = block.name() else {
            continue;
        };
        let path = dir.path().join(name);
        assert!(
            !path.exists(),
            "{}: an earlier block is {name} too",
            block.place()
        );

        std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        std::fs::write(path, &block.text).expect("written");
    }
    dir
}

fn run_joinder(args: &[&str], dir: &Path) -> Output {
    Command::new(env!("CARGO_BIN_EXE_joinder"))
        .args(args)
        .current_dir(dir)
        .output()
        .expect("joinder starts")
}

#[test]
fn every_block_is_planned() {
    let blocks = workflow_blocks();
    assert!(blocks.len() > 25, "{} blocks", blocks.len());
    let dir = write_named_blocks(&blocks);
    let (parts, workflows): (Vec<&Block>, Vec<&Block>) =
        blocks.iter().partition(|block| block.is_part());
    let options = PlanOptions {
        env: [("HOME".to_owned(), "/root".to_owned())].into(),
        ..PlanOptions::default()
    };

    let mut refusals = Vec::new();
    for block in &workflows {
        // The block has its page's name in errors, and finds its imports next to it.
        let path = dir
            .path()
            .join(Path::new(&block.page).file_name().expect("a name"));
        if let Err(problems) = plan_workflow_text(&path, &block.to_workflow(), &options) {
            refusals.push(
                problems
                    .to_string()
                    .replace(&dir.path().display().to_string(), "…"),
            );
        }
    }
    assert!(refusals.is_empty(), "{}", refusals.join("\n\n"));

    // A part is planned by the block that imports it.
    for part in parts {
        let import = format!("import: {}", part.name().expect("a name"));
        let is_imported = blocks.iter().any(|block| block.text.contains(&import));

        assert!(is_imported, "{}: nobody imports it", part.place());
    }

    // A block that is shown as a file must work without any additions.
    for name in workflows.into_iter().filter_map(Block::name) {
        plan_workflow_file(&dir.path().join(name), &options)
            .unwrap_or_else(|problems| panic!("{problems}"));
    }
}

#[cfg(feature = "schema-tests")]
#[test]
fn every_block_is_valid_by_the_schema() {
    let validator = jsonschema::validator_for(&language::schema()).expect("a schema");
    for block in workflow_blocks() {
        let place = block.place();
        let value: Value = serde_saphyr::from_str(&block.to_workflow())
            .unwrap_or_else(|error| panic!("{place}: {error}"));
        let errors: Vec<String> = validator
            .iter_errors(&value)
            .map(|error| format!("{}: {error}", error.instance_path()))
            .collect();

        assert!(errors.is_empty(), "{place}: {errors:#?}");
    }
}

#[test]
fn every_command_prints_what_is_shown() {
    let dir = write_named_blocks(&workflow_blocks());
    let mut consoles = blocks(REFERENCE);
    consoles.retain(|block| block.language == "console");
    assert!(!consoles.is_empty());

    for block in consoles {
        let place = block.place();
        for command_and_output in format!("\n{}", block.text).split("\n$ ").skip(1) {
            let (command, shown_output) = command_and_output.split_once('\n').expect("a line");
            let args: Vec<&str> = command
                .strip_prefix("joinder ")
                .expect("joinder")
                .split(' ')
                .collect();
            let is_harmless = matches!(args[0], "lint" | "schema")
                || args.contains(&"--dry-run")
                || args.contains(&"--list");
            assert!(is_harmless, "{place}: {command} would do something");

            let output = run_joinder(&args, dir.path());

            let printed =
                String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
            assert_eq!(
                printed.trim_end(),
                shown_output.trim_end(),
                "{place}: {command}"
            );
        }
    }
}

/// The arguments of each `joinder run` in a text, up to the end of its line or inline code, a comment, or a `&`.
fn run_arguments_in(text: &str) -> BTreeSet<&str> {
    let mut commands = BTreeSet::new();
    for (offset, command) in text.match_indices("joinder run ") {
        let rest = &text[offset + command.len()..];
        let end = ["`", "\n", " #", " &"]
            .iter()
            .filter_map(|terminator| rest.find(terminator))
            .min();
        commands.insert(&rest[..end.unwrap_or(rest.len())]);
    }
    commands
}

#[test]
fn every_shown_run_of_an_example_can_be_planned() {
    const FOLDERS: [&str; 10] = [
        "bugs/",
        "capi/",
        "cluster/",
        "etcd/",
        "faults/",
        "join/",
        "legacy/",
        "mistakes/",
        "oracle/",
        "workflows/",
    ];
    let texts: String = pages().iter().map(|page| read(page)).collect();
    let mut commands = run_arguments_in(&texts);
    commands.retain(|arguments| FOLDERS.iter().any(|folder| arguments.starts_with(folder)));
    // A command that ends with an ellipsis is the heading of a column.
    commands.retain(|arguments| !arguments.ends_with('…'));
    assert!(commands.len() > 30, "{commands:?}");

    for arguments in commands {
        let mut args = vec!["run"];
        for word in arguments.split_whitespace() {
            // The reader's own files must exist, also in a dry run.
            args.push(match args.last() {
                Some(&("--kubeadm" | "--kubelet" | "--etcd")) => env!("CARGO_BIN_EXE_joinder"),
                Some(&"--config") => "tests/data/configs/kubeadm-v1beta4.yaml",
                _ => word,
            });
        }
        if !args.contains(&"--list") {
            args.push("--dry-run");
        }

        let output = run_joinder(&args, root());

        assert!(
            output.status.success(),
            "{args:?}: {}",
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

    // The page has the same rows, without etcd's version and the times. Two lines of the table are its header.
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
        let joining_nodes = if case.ends_with("five-parallel") {
            "four"
        } else {
            "two"
        };
        let expected_row = format!(
            "| {joining_nodes} | {} | {conclusive} | {failed} | {bound} | {inconclusive}",
            version.trim_start_matches('v')
        );

        assert!(
            summary.contains(&expected_row),
            "docs/results/parallel-joins.md lacks this row:\n{expected_row}"
        );
    }
}

/// Whether a link on this page leads to a file that exists, and, if it has a `#fragment`, to a heading of that file.
fn link_target_exists(page: &str, link: &str) -> bool {
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let mut target = root().join(page);
    if !path.is_empty() {
        target.pop();
        target.push(path);
    }

    if anchor.is_empty() {
        return target.exists();
    }
    std::fs::read_to_string(&target).is_ok_and(|text| anchors(&text).contains(anchor))
}

#[test]
fn every_link_to_a_file_or_heading_leads_there() {
    let mut broken = Vec::new();
    for page in pages() {
        for (number, line) in unfenced(&read(&page)) {
            for link in local_links(line) {
                if !link_target_exists(&page, &link) {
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
    let pages = pages();

    let unlisted: Vec<&str> = pages
        .iter()
        .filter_map(|page| page.strip_prefix("docs/"))
        .filter(|page| *page != "SUMMARY.md" && !index.contains(&format!("]({page})")))
        .collect();

    assert!(unlisted.is_empty(), "add to docs/SUMMARY.md: {unlisted:?}");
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

/// The version comes from `Cargo.toml`, so this also holds for a build without git.
#[test]
fn the_version_tells_a_later_build_from_a_release() {
    let output = run_joinder(&["version", "-o", "name"], root());
    let printed = String::from_utf8(output.stdout).expect("text");
    let version = Version::parse(printed.trim()).expect("a version");
    let changelog = read("CHANGELOG.md");
    let newest_release = changelog
        .lines()
        .filter_map(|line| Version::parse(line.strip_prefix("## ")?).ok())
        .max()
        .expect("a release");

    if changelog.contains("\n## Unreleased\n") {
        assert_eq!(version.pre.as_str(), "dev", "{version}");
        assert!(version > newest_release, "{version}");
    } else {
        assert_eq!(version, newest_release);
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
    let output = run_joinder(&["get", "workflows"], root());
    let examples = String::from_utf8(output.stdout).expect("text");

    for page in pages() {
        for arguments in read(&page).split("joinder run ").skip(1) {
            let Some((folder, _)) = arguments.split_once('/') else {
                continue;
            };
            let is_one_word = !folder.is_empty() && folder.chars().all(|c| c.is_ascii_lowercase());
            if !is_one_word || folder == "workflows" {
                continue;
            }

            assert!(
                examples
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
    let mut messages = Vec::new();
    for path in files_below(&root().join("tests/cli/snapshots")) {
        if path.to_string_lossy().contains("cli__command_line__bad__") {
            let snapshot = std::fs::read_to_string(path).expect("read");
            messages.push(snapshot.replace("tests/bad/", ""));
        }
    }
    let mut quoted_errors = blocks(REFERENCE);
    quoted_errors.retain(|block| block.text.starts_with("error:"));
    assert!(!quoted_errors.is_empty());

    for block in quoted_errors {
        let is_printed = messages
            .iter()
            .any(|message| message.contains(block.text.trim_end()));
        assert!(is_printed, "{}: no snapshot has this error", block.place());
    }
}

/// Adds the names of all properties in a JSON Schema, and all words that it allows as values, to `words`.
fn collect_keys_and_words(schema: &Value, words: &mut BTreeSet<String>) {
    if let Some(properties) = schema["properties"].as_object() {
        words.extend(properties.keys().cloned());
    }
    if let Some(word) = schema["const"].as_str() {
        words.insert(word.to_owned());
    }
    if let Some(variants) = schema["enum"].as_array() {
        words.extend(variants.iter().filter_map(Value::as_str).map(str::to_owned));
    }

    let children: Vec<&Value> = match schema {
        Value::Object(map) => map.values().collect(),
        Value::Array(list) => list.iter().collect(),
        _ => Vec::new(),
    };
    for child in children {
        collect_keys_and_words(child, words);
    }
}

fn trim_lines(text: &str) -> String {
    text.lines().map(str::trim).collect::<Vec<_>>().join("\n")
}

#[test]
fn the_tutorial_writes_the_example_of_its_name() {
    let mut parts = blocks("docs/tutorial.md");
    parts.retain(|block| block.language == "yaml");
    let written: String = parts.into_iter().map(|block| block.text).collect();

    let parse = |text: &str| serde_saphyr::from_str::<Value>(text).expect("YAML");
    assert_eq!(
        parse(&written),
        parse(&read("workflows/join/tutorial.yaml"))
    );
}

#[test]
fn the_readme_shows_the_example_that_it_names() {
    let shown = blocks("README.md")
        .into_iter()
        .find(|block| block.language == "yaml")
        .expect("a workflow");
    let parse = |text: &str| serde_saphyr::from_str::<Value>(text).expect("YAML");

    let mut shipped = parse(&read("workflows/join/learners.yaml"));
    shipped.as_object_mut().expect("a map").remove("summary");

    assert_eq!(parse(&shown.text), shipped);
}

/// Commands for people in trouble must work: a workflow runs each block of the guide.
#[test]
fn a_workflow_runs_every_command_of_the_recovery_guide() {
    let workflow = trim_lines(&read("workflows/lifecycle/runbook.yaml"));
    let mut blocks = blocks("docs/guides/recovery.md");
    blocks.retain(|block| block.language != "text");

    assert!(blocks.len() > 3);
    for block in blocks {
        // the workflow has its own values for what the reader fills in
        let commands = [
            "address=ADDRESS node=NAME\n",
            "backup=FILE\n",
            "backup=DIR\n",
            "peer=PEER\n",
        ]
        .iter()
        .find_map(|first_line| block.text.strip_prefix(first_line));
        let text = trim_lines(commands.unwrap_or(&block.text));
        assert!(
            workflow.contains(&text),
            "not in the workflow:\n{}",
            block.text
        );
    }
}

/// `kubeadm reset` alone can take etcd's quorum, or the member of another machine.
#[test]
fn pages_that_advise_a_reset_link_to_the_safe_way() {
    let other_advice = [
        "docs/errors.md",
        "docs/reference/fault-injection.md",
        "docs/guides/recovery.md",
    ];

    for page in pages() {
        let gives_advice =
            page.starts_with("docs/findings/") || other_advice.contains(&page.as_str());
        let text = read(&page);
        if gives_advice && text.contains("kubeadm reset") {
            assert!(text.contains("#reset-a-control-plane)"), "{page}");
        }
    }
}

/// That a guide and its workflow are equal is not enough: these parts must not be lost from both.
#[test]
fn commands_in_the_docs_have_their_safeguards() {
    let safeguards = [
        // bugs/reset-removes-replacement
        ("kubeadm reset", "--skip-phases=remove-etcd-member"),
        // bugs/restore-keeps-identity
        ("snapshot restore", "--initial-cluster-token"),
    ];
    let mut shell_blocks = blocks_of_all_pages();
    shell_blocks.retain(|block| block.language == "sh");

    for (command, safeguard) in safeguards {
        let with_command: Vec<&Block> = shell_blocks
            .iter()
            .filter(|block| block.text.contains(command))
            .collect();
        assert!(!with_command.is_empty(), "no block has `{command}`");
        for block in with_command {
            assert!(
                block.text.contains(safeguard),
                "{}: `{command}` without `{safeguard}`",
                block.place()
            );
        }
    }
}

/// `scripts/verify examples breaks` compares each run with that line.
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
    let mut expected = BTreeSet::new();
    collect_keys_and_words(&schema, &mut expected);

    assert!(expected.len() > 100, "{expected:?}");
    let written = read(REFERENCE) + &read("docs/reference/networks.md");
    let described = inline_code_words(&(written + &GENERATED_PAGES.map(read).concat()));
    let missing: Vec<&String> = expected.difference(&described).collect();
    assert!(
        missing.is_empty(),
        "{REFERENCE} does not describe {missing:?}"
    );
}

#[test]
fn the_tasks_of_the_job_for_kubeadms_ci_are_a_valid_workflow() {
    let file = "examples/kubeadm-ci/templates/workflows/parallel-join-tasks.yaml";

    let output = run_joinder(&["lint", file], root());

    assert!(output.status.success(), "{output:?}");
    // kubeadm's presubmit check plans each file with kinder, which knows none of joinder's labels.
    assert!(!read(file).contains("resolve"));
}
