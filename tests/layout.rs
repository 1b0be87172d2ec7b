//! The layout of the sources: which module of a crate may import which, and what belongs in one place only. The compiler keeps
//! the boundaries between crates.

#[path = "common/files.rs"]
mod files;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::files::files_below;

/// The crates that have layers, each with its directories from the lowest one up. The rest of such a crate is below them all.
const LAYERS: [(&str, &[&str]); 6] = [
    (
        "model",
        &["event", "state", "text", "workflow", "record", "ledger"],
    ),
    ("containers", &["engine", "image"]),
    (
        "cluster",
        &["kubeadm", "watched", "snapshot", "config_file"],
    ),
    ("steps", &["fault", "step"]),
    ("checks", &["expect", "invariant", "plan", "judge"]),
    (
        "run",
        &["planner", "kinder_language", "split", "runner", "replay"],
    ),
];

/// Those that read what cargo puts into their environment.
const BUILD_SCRIPTS: [&str; 2] = ["cli/build.rs", "core/system/build_packer.rs"];

/// A file with one job stays below this, with its tests. Split a file by its jobs, not by its length.
const MAX_LINES: usize = 1_200;

struct Source {
    /// Below `src/`, such as `core/cluster/node/boot.rs`.
    path: String,
    text: String,
}

impl Source {
    /// Such as `cluster/node/boot.rs`.
    fn path_from_crate(&self) -> &str {
        let path = self.path.trim_start_matches("core/");
        path.trim_start_matches("tools/")
    }

    /// Such as `cluster`; `None` for `main.rs`.
    fn crate_name(&self) -> Option<&str> {
        self.path_from_crate()
            .split_once('/')
            .map(|(folder, _)| folder)
    }

    /// Such as `cluster::node::boot`.
    fn module(&self) -> String {
        self.path_from_crate()
            .trim_end_matches(".rs")
            .trim_end_matches("/mod")
            .trim_end_matches("/lib")
            .replace('/', "::")
    }

    fn layer(&self) -> usize {
        let module = self.module();
        let top_module = module.split("::").nth(1).unwrap_or_default();
        layer_of(self.crate_name().unwrap_or_default(), top_module)
    }

    fn is_mod(&self) -> bool {
        self.path.ends_with("/mod.rs") || self.path.ends_with("/lib.rs")
    }

    /// Lines with their numbers, without those that are only a comment.
    fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..)
            .zip(self.text.lines())
            .filter(|(_, line)| !is_comment(line))
    }

    fn quote(&self, number: usize, line: &str) -> String {
        format!("src/{}:{number}: {}", self.path, line.trim())
    }

    fn quote_lines_with(&self, word: &str) -> Vec<String> {
        self.code()
            .filter(|(_, line)| line.contains(word))
            .map(|(number, line)| self.quote(number, line))
            .collect()
    }

    /// The code before the tests, without comments and whitespace.
    fn compact_code(&self) -> String {
        let before_tests = self
            .text
            .split("#[cfg(test)]\nmod tests")
            .next()
            .unwrap_or_default();
        before_tests
            .lines()
            .filter(|line| !is_comment(line))
            .flat_map(str::split_whitespace)
            .collect()
    }

    /// The paths that this file's code names at one of the markers (`crate::`, `super::`, or after `use`), made absolute and with
    /// `{…}` expanded. `use super::{a, b}` in `cluster/node/boot.rs` gives `cluster::node::a` and `cluster::node::b`.
    fn paths_at(&self, markers: &[&str]) -> Vec<String> {
        let code = self.compact_code();
        let mut rest = code.as_str();
        let mut paths = Vec::new();
        while let Some((offset, marker)) = find_first(rest, markers) {
            rest = &rest[offset..];
            if marker == "use" {
                rest = &rest[marker.len()..];
            }

            let mut base = self.module();
            if let Some(path) = rest.strip_prefix("crate::") {
                self.crate_name().unwrap_or_default().clone_into(&mut base);
                rest = path;
            }
            while let Some(path) = rest.strip_prefix("super::") {
                base.truncate(base.rfind("::").unwrap_or(0));
                rest = path;
            }
            if !base.is_empty() {
                base.push_str("::");
            }

            let tree = leading_path_tree(rest);
            rest = &rest[tree.len()..];
            paths.extend(expand_path_tree(&base, tree));
        }
        paths
    }
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with("//")
}

/// The marker that comes first in a text, with its offset.
fn find_first<'a>(text: &str, markers: &[&'a str]) -> Option<(usize, &'a str)> {
    markers
        .iter()
        .filter_map(|marker| Some((text.find(*marker)?, *marker)))
        .min()
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let mut files = files_below(&root);
    files.retain(|path| path.extension().is_some_and(|extension| extension == "rs"));

    files
        .iter()
        .map(|file| Source {
            path: file
                .strip_prefix(&root)
                .expect("below src")
                .display()
                .to_string(),
            text: fs::read_to_string(file).expect("UTF-8"),
        })
        .collect()
}

/// The folders that a line names by `crate::FOLDER`.
fn folders_in(line: &str) -> impl Iterator<Item = &str> {
    line.split("crate::").skip(1).map(|rest| {
        rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()
            .unwrap_or(rest)
    })
}

/// The layer of a top-level module, counted from 1; 0 if the crate has no such layer.
fn layer_of(crate_name: &str, module: &str) -> usize {
    LAYERS
        .iter()
        .find(|(name, _)| *name == crate_name)
        .and_then(|(_, layers)| layers.iter().position(|layer| *layer == module))
        .map_or(0, |index| index + 1)
}

fn assert_no_violations(violations: &[String], rule: &str) {
    assert!(
        violations.is_empty(),
        "{rule}\n  {}",
        violations.join("\n  ")
    );
}

#[test]
fn the_core_depends_on_no_tool() {
    let list_crates = |group: &str| -> Vec<PathBuf> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(group);
        let entries = fs::read_dir(folder).expect("a folder");
        entries.flatten().map(|entry| entry.path()).collect()
    };
    let (core, tools) = (list_crates("src/core"), list_crates("src/tools"));
    assert!(!core.is_empty() && !tools.is_empty());

    let mut violations = Vec::new();
    for folder in &core {
        let manifest = fs::read_to_string(folder.join("Cargo.toml")).expect("a manifest");
        for tool in tools.iter().filter_map(|tool| tool.file_name()) {
            if manifest.contains(&format!("joinder-{}", tool.display())) {
                violations.push(format!("{} needs {}", folder.display(), tool.display()));
            }
        }
    }
    assert_no_violations(&violations, "let the core call the tool through a trait:");
}

#[test]
fn a_folder_imports_only_from_lower_ones() {
    let mut violations = Vec::new();

    for source in sources() {
        let crate_name = source.crate_name().unwrap_or_default();
        for (number, line) in source.code() {
            if folders_in(line).any(|imported| layer_of(crate_name, imported) > source.layer()) {
                violations.push(source.quote(number, line));
            }
        }
    }

    assert_no_violations(
        &violations,
        "is the line in the wrong folder? Name one folder a line, as in `use crate::event::Event`:",
    );
}

/// The path or tree of paths at the beginning of a text without spaces: `node::{Node,path}`.
fn leading_path_tree(text: &str) -> &str {
    let mut depth = 0;
    let mut previous = ':';
    for (offset, c) in text.char_indices() {
        match c {
            '{' if previous == ':' || depth > 0 => depth += 1,
            '}' if depth > 0 => depth -= 1,
            _ if depth == 0 && c != ':' && c != '_' && !c.is_alphanumeric() => {
                return &text[..offset];
            }
            _ => {}
        }
        previous = c;
    }
    text
}

/// Expands `a::{b,c::d}` into `a::b` and `a::c::d`, each with `prefix` in front.
fn expand_path_tree(prefix: &str, tree: &str) -> Vec<String> {
    let mut paths = Vec::new();
    let mut depth = 0;
    let mut branch_start = 0;
    for (offset, c) in tree.char_indices().chain([(tree.len(), ',')]) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                let branch = &tree[branch_start..offset];
                branch_start = offset + 1;
                match branch
                    .strip_suffix('}')
                    .and_then(|branch| branch.split_once('{'))
                {
                    Some((path, subtree)) => {
                        paths.extend(expand_path_tree(&format!("{prefix}{path}"), subtree));
                    }
                    // after a trailing comma
                    None if branch.is_empty() => {}
                    None => paths.push(format!("{prefix}{branch}")),
                }
            }
            _ => {}
        }
    }
    paths
}

/// Finds the file behind a path, through the re-exports of `mod.rs` files.
struct ModuleTree<'a> {
    modules: BTreeMap<String, &'a Source>,
    /// From the re-exported path to the path that it stands for.
    reexports: BTreeMap<String, String>,
}

impl<'a> ModuleTree<'a> {
    fn new(sources: &'a [Source]) -> Self {
        let modules = sources
            .iter()
            .map(|source| (source.module(), source))
            .collect();

        let mut reexports = BTreeMap::new();
        for source in sources.iter().filter(|source| source.is_mod()) {
            for path in source.paths_at(&["use"]) {
                if let Some((_, name)) = path.rsplit_once("::") {
                    reexports.insert(format!("{}::{name}", source.module()), path.clone());
                }
            }
        }
        Self { modules, reexports }
    }

    /// The module of the file that defines the item at `path`. Follows re-exports of `mod.rs` files; `None` if no file is found.
    fn defining_module(&self, path: &str) -> Option<String> {
        let mut module = path;
        while !self.modules.contains_key(module) {
            module = module.rsplit_once("::")?.0;
        }
        if !self.modules[module].is_mod() {
            return Some(module.to_owned());
        }

        let name = path[module.len()..]
            .trim_start_matches("::")
            .split("::")
            .next()?;
        let original = self.reexports.get(&format!("{module}::{name}"))?;
        if original == path {
            return None;
        }
        self.defining_module(original)
    }
}

/// One module uses an item of another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Import {
    from: String,
    to: String,
}

fn imports_between_files(sources: &[Source]) -> BTreeSet<Import> {
    let tree = ModuleTree::new(sources);
    let mut imports = BTreeSet::new();
    for source in sources {
        if source.is_mod() {
            continue;
        }
        for path in source.paths_at(&["crate::", "super::"]) {
            let from = source.module();
            if let Some(to) = tree.defining_module(&path)
                && to != from
            {
                imports.insert(Import { from, to });
            }
        }
    }
    imports
}

/// Removes imports until only those on a cycle, or between two cycles, remain. A module that only imports, or is only
/// imported, is on no cycle.
fn retain_cycles(imports: &mut BTreeSet<Import>) {
    loop {
        let importers: BTreeSet<String> =
            imports.iter().map(|import| import.from.clone()).collect();
        let imported: BTreeSet<String> = imports.iter().map(|import| import.to.clone()).collect();

        let count_before = imports.len();
        imports.retain(|import| imported.contains(&import.from) && importers.contains(&import.to));
        if imports.len() == count_before {
            return;
        }
    }
}

#[test]
fn no_files_import_each_other() {
    let mut imports = imports_between_files(&sources());
    assert!(
        imports.len() > 1000,
        "only {} imports were found",
        imports.len()
    );

    retain_cycles(&mut imports);
    let violations: Vec<String> = imports
        .iter()
        .map(|Import { from, to }| format!("{from} imports {to}"))
        .collect();
    assert_no_violations(
        &violations,
        "these files import each other; move what they share to the lower one:",
    );
}

#[test]
fn super_stays_within_a_folder() {
    let mut violations = Vec::new();
    for source in sources() {
        if source.layer() == 0 {
            continue;
        }
        // steps/step/init.rs is two deep in its crate; steps/step/mod.rs is one deep
        let file_depth =
            source.path_from_crate().matches('/').count() - usize::from(source.is_mod());

        let mut is_in_tests = false;
        for (number, line) in source.code() {
            // a test module is one deeper
            let depth = file_depth + usize::from(is_in_tests);
            if line.contains(&"super::".repeat(depth)) {
                violations.push(source.quote(number, line));
            }
            is_in_tests |= line == "#[cfg(test)]";
        }
    }
    assert_no_violations(
        &violations,
        "name what is in another folder by crate::FOLDER:",
    );
}

#[test]
fn files_are_small() {
    let mut violations = Vec::new();

    for source in sources() {
        let line_count = source.text.lines().count();
        if line_count > MAX_LINES {
            violations.push(format!("src/{}: {line_count} lines", source.path));
        }
    }

    assert_no_violations(&violations, "does this file have more than one job?");
}

#[test]
fn a_mod_file_describes_its_folder_and_holds_no_logic() {
    let mut undescribed = Vec::new();
    let mut functions = Vec::new();
    for source in sources().into_iter().filter(Source::is_mod) {
        if !source.text.starts_with("//! ") {
            undescribed.push(format!("src/{}", source.path));
        }
        functions.extend(source.quote_lines_with("fn "));
    }

    assert_no_violations(
        &undescribed,
        "a mod.rs begins with a line on what is in the folder:",
    );
    assert_no_violations(
        &functions,
        "a mod.rs holds no logic; move it into a file next to it:",
    );
}

#[test]
fn what_has_one_owner_is_named_only_there() {
    let sources = sources();
    for (word, owner) in [
        ("bollard", "core/containers/engine/docker"),
        ("std::env::var", "core/system/env.rs"),
        ("use std::env", "core/system/env.rs"),
        ("etcd_client", "core/agent/etcd/"),
    ] {
        let violations: Vec<String> = sources
            .iter()
            .filter(|source| {
                !source.path.starts_with(owner) && !BUILD_SCRIPTS.contains(&source.path.as_str())
            })
            .flat_map(|source| source.quote_lines_with(word))
            .collect();
        assert_no_violations(&violations, &format!("{word} belongs to src/{owner}:"));
    }
}
