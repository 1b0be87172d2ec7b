//! The layout of the sources: which folder may import which, and what belongs in one place only.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

/// The folders below `src/`, lowest first: each imports only from those above it in this list.
const FOLDERS: [&str; 22] = [
    "sys",
    "event",
    "state",
    "text",
    "workflow",
    "engine",
    "image",
    "agent",
    "cluster",
    "kubeadm",
    "fault",
    "step",
    "expect",
    "invariant",
    "plan",
    "kinder",
    "record",
    "ledger",
    "report",
    "runner",
    "qualify",
    "cli",
];

/// A file with one job stays below this, with its tests. Split a file by its jobs, not by its length.
const MAX_LINES: usize = 1_200;

struct Source {
    /// Below `src/`, `node/boot.rs`.
    path: String,
    text: String,
}

impl Source {
    /// `cluster`; `None` for the files next to the folders.
    fn folder(&self) -> Option<&str> {
        self.path.split_once('/').map(|(folder, _)| folder)
    }

    fn is_mod(&self) -> bool {
        self.path.ends_with("/mod.rs")
    }

    /// Lines with their numbers, without those that are only a comment.
    fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        self.text
            .lines()
            .enumerate()
            .map(|(at, line)| (at + 1, line))
            .filter(|(_, line)| !line.trim_start().starts_with("//"))
    }

    /// Where `word` stands in its code.
    fn lines_with<'a>(&'a self, word: &'a str) -> impl Iterator<Item = String> + 'a {
        self.code()
            .filter(move |(_, line)| line.contains(word))
            .map(|(at, line)| format!("src/{}:{at}: {}", self.path, line.trim()))
    }
}

fn sources() -> Vec<Source> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let (mut open, mut found) = (vec![root.clone()], Vec::<PathBuf>::new());
    while let Some(dir) = open.pop() {
        for entry in fs::read_dir(&dir).expect("a folder of sources") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                open.push(path);
            } else if path.extension().is_some_and(|e| e == "rs") {
                found.push(path);
            }
        }
    }
    found.sort();
    let source = |path: PathBuf| Source {
        text: fs::read_to_string(&path).expect("UTF-8"),
        path: path
            .strip_prefix(&root)
            .expect("below src")
            .display()
            .to_string(),
    };
    found.into_iter().map(source).collect()
}

/// The folders that a line names by `crate::FOLDER`.
fn folders_in(line: &str) -> impl Iterator<Item = &str> {
    line.split("crate::").skip(1).map(|rest| {
        rest.split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
            .next()
            .unwrap_or(rest)
    })
}

fn none(found: &[String], rule: &str) {
    let list = found.iter().fold(String::new(), |mut text, line| {
        let _ = write!(text, "\n  {line}");
        text
    });
    assert!(found.is_empty(), "{rule}{list}");
}

#[test]
fn a_folder_imports_only_from_lower_ones() {
    let level = |folder: &str| FOLDERS.iter().position(|name| *name == folder);
    let mut wrong = Vec::new();
    for source in sources() {
        let Some(folder) = source.folder() else {
            continue;
        };
        let Some(own) = level(folder) else {
            wrong.push(format!(
                "src/{}: the folder is not in the list",
                source.path
            ));
            continue;
        };
        for (at, line) in source.code() {
            if folders_in(line).any(|to| level(to).is_none_or(|to| to > own)) {
                wrong.push(format!("src/{}:{at}: {}", source.path, line.trim()));
            }
        }
    }
    none(
        &wrong,
        "is the line in the wrong folder? Name one folder a line, as in `use crate::sys::stop`:",
    );
}

/// The path or tree of paths at the beginning of a text without spaces: `node::{Node,path}`.
fn tree(text: &str) -> &str {
    let (mut depth, mut last) = (0, ':');
    let end = text.find(|c: char| {
        match c {
            '{' if last == ':' || depth > 0 => depth += 1,
            '}' if depth > 0 => depth -= 1,
            _ if depth == 0 && c != ':' && c != '_' && !c.is_alphanumeric() => return true,
            _ => {}
        }
        last = c;
        false
    });
    &text[..end.unwrap_or(text.len())]
}

/// `a::{b,c::d}` as `a::b` and `a::c::d`.
fn paths(before: &str, tree: &str) -> Vec<String> {
    let (mut depth, mut begin, mut all) = (0, 0, Vec::new());
    for (at, c) in tree.char_indices().chain([(tree.len(), ',')]) {
        match c {
            '{' => depth += 1,
            '}' => depth -= 1,
            ',' if depth == 0 => {
                let part = &tree[begin..at];
                begin = at + 1;
                match part.strip_suffix('}').and_then(|part| part.split_once('{')) {
                    Some((path, inside)) => all.extend(paths(&format!("{before}{path}"), inside)),
                    None => all.push(format!("{before}{part}")),
                }
            }
            _ => {}
        }
    }
    all
}

#[test]
fn no_files_import_each_other() {
    let sources = sources();
    let module = |source: &Source| {
        source
            .path
            .trim_end_matches(".rs")
            .trim_end_matches("/mod")
            .replace('/', "::")
    };
    let modules: BTreeMap<String, &Source> = sources
        .iter()
        .map(|source| (module(source), source))
        .collect();
    // all paths that a file names after one of these words, from the root
    let named = |source: &Source, words: &[&str]| {
        let code = source
            .text
            .split("#[cfg(test)]\nmod tests")
            .next()
            .unwrap_or_default()
            .lines();
        let code: String = code
            .filter(|line| !line.trim_start().starts_with("//"))
            .flat_map(str::split_whitespace)
            .collect();
        let (mut rest, mut all) = (code.as_str(), Vec::new());
        while let Some((at, word)) = words
            .iter()
            .filter_map(|word| Some((rest.find(word)?, *word)))
            .min()
        {
            let mut folder = module(source);
            rest = &rest[at + if word == "use" { word.len() } else { 0 }..];
            if let Some(path) = rest.strip_prefix("crate::") {
                (folder, rest) = (String::new(), path);
            }
            while let Some(path) = rest.strip_prefix("super::") {
                folder = folder
                    .rsplit_once("::")
                    .map_or("", |(parent, _)| parent)
                    .to_owned();
                rest = path;
            }
            let tree = tree(rest);
            rest = &rest[tree.len()..];
            all.extend(paths(
                &if folder.is_empty() {
                    folder
                } else {
                    folder + "::"
                },
                tree,
            ));
        }
        all
    };
    let exported = sources
        .iter()
        .filter(|source| source.is_mod())
        .flat_map(|source| {
            let name = |path: String| {
                Some((
                    format!("{}::{}", module(source), path.rsplit_once("::")?.1),
                    path,
                ))
            };
            named(source, &["use"]).into_iter().filter_map(name)
        });
    let exported: BTreeMap<String, String> = exported.collect();
    // the file that defines what a path names
    let definer = |path: &String| {
        let mut path = path.as_str();
        loop {
            let mut ends = [path.len()]
                .into_iter()
                .chain(path.rmatch_indices("::").map(|(at, _)| at));
            let (at, end) = ends.find_map(|end| Some((*modules.get(&path[..end])?, end)))?;
            if !at.is_mod() {
                return Some(module(at));
            }
            let name = path[end..].trim_start_matches("::").split("::").next()?;
            path = exported
                .get(&format!("{}::{name}", &path[..end]))
                .filter(|next| *next != path)?;
        }
    };
    let files = sources
        .iter()
        .filter(|source| source.folder().is_some() && !source.is_mod());
    let mut imports: BTreeSet<(String, String)> = files
        .flat_map(|source| {
            named(source, &["crate::", "super::"])
                .iter()
                .filter_map(definer)
                .map(|to| (module(source), to))
                .collect::<Vec<_>>()
        })
        .filter(|(from, to)| from != to)
        .collect();
    assert!(
        imports.len() > 1000,
        "only {} imports were found",
        imports.len()
    );
    // what only imports or is only imported is in no circle
    loop {
        let (from, to): (BTreeSet<String>, BTreeSet<String>) = imports.iter().cloned().unzip();
        let count = imports.len();
        imports.retain(|(a, b)| to.contains(a) && from.contains(b));
        if imports.len() == count {
            break;
        }
    }
    let circle: Vec<String> = imports
        .iter()
        .map(|(from, to)| format!("{from} imports {to}"))
        .collect();
    none(
        &circle,
        "these files import each other; move what they share to the lower one:",
    );
}

#[test]
fn super_stays_within_a_folder() {
    let mut wrong = Vec::new();
    for source in sources() {
        // node/boot.rs is crate::cluster::node::boot, two deep; node/mod.rs is crate::cluster::node, one deep
        let depth = source.path.split('/').count() - usize::from(source.is_mod());
        if source.folder().is_none() {
            continue;
        }
        // a test module is one deeper
        let tests = source
            .code()
            .find(|(_, line)| *line == "#[cfg(test)]")
            .map_or(usize::MAX, |(at, _)| at);
        for (at, line) in source.code() {
            if line.contains(&"super::".repeat(depth + usize::from(at > tests))) {
                wrong.push(format!("src/{}:{at}: {}", source.path, line.trim()));
            }
        }
    }
    none(&wrong, "name what is in another folder by crate::FOLDER:");
}

#[test]
fn files_are_small() {
    let long = |s: &Source| {
        (s.text.lines().count() > MAX_LINES)
            .then(|| format!("src/{}: {} lines", s.path, s.text.lines().count()))
    };
    none(
        &sources().iter().filter_map(long).collect::<Vec<_>>(),
        "does this file have more than one job?",
    );
}

#[test]
fn a_mod_file_says_what_is_in_the_folder_and_holds_no_logic() {
    let sources = sources();
    let all: Vec<&Source> = sources.iter().filter(|source| source.is_mod()).collect();
    let silent = all
        .iter()
        .filter(|source| !source.text.starts_with("//! "))
        .map(|source| format!("src/{}", source.path));
    none(
        &silent.collect::<Vec<_>>(),
        "a mod.rs begins with a line on what is in the folder:",
    );
    let logic = all.iter().flat_map(|source| source.lines_with("fn "));
    none(
        &logic.collect::<Vec<_>>(),
        "a mod.rs holds no logic; move it into a file next to it:",
    );
}

#[test]
fn what_has_one_owner_is_named_only_there() {
    let sources = sources();
    for (word, owner) in [
        ("bollard", "engine/docker"),
        ("std::env::var", "sys/env.rs"),
        ("use std::env", "sys/env.rs"),
        ("etcd_client", "agent/etcd/"),
    ] {
        let strays = sources
            .iter()
            .filter(|s| !s.path.starts_with(owner))
            .flat_map(|s| s.lines_with(word));
        none(
            &strays.collect::<Vec<_>>(),
            &format!("{word} belongs to src/{owner}:"),
        );
    }
}
