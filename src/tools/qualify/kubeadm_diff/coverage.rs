//! Which statements of a kubeadm that was built with Go's `-cover` the scenarios have executed.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use joinder_model::text::markdown::code_block;
use joinder_system::process::{self, ProcessExit, Program};
use joinder_system::stop::Stop;
use joinder_system::terminal::make_printable;
use serde::{Deserialize, Serialize};

use super::changed_lines::ChangedLines;
use super::error::DiffError;

const KUBEADM_DIRECTORY: &str = "cmd/kubeadm/";
/// A branch may also update the vendored modules.
const MAX_LISTED_LINES: usize = 500;
const KILL_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// By the import path of the file.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Profile(BTreeMap<String, Vec<Block>>);

#[derive(Serialize, Deserialize)]
struct Block {
    lines: RangeInclusive<usize>,
    statement_count: usize,
    is_executed: bool,
}

/// What a profile says about the changed lines.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reach {
    executed_count: usize,
    /// Each as `PATH:NUMBER: CODE`.
    missed_lines: Vec<String>,
    /// Declarations, and code that was built without `-cover`.
    unmeasured: Vec<String>,
    statement_count: usize,
    executed_statement_count: usize,
}

impl Profile {
    /// Converts the files that kubeadm has written to its `GOCOVERDIR`.
    pub(super) async fn read(directory: &Path, stop: &Stop) -> Result<Self, DiffError> {
        let program = Program {
            program: "go".to_owned(),
            args: ["tool", "covdata", "textfmt", "-i=.", "-o=profile"]
                .map(str::to_owned)
                .into(),
            dir: Some(directory.to_owned()),
            ..Program::default()
        };
        let mut output = Vec::new();
        let result = process::run(&program, KILL_GRACE_PERIOD, stop, |_, line, _| {
            output.push(line);
        })
        .await;
        if result.exit != ProcessExit::Exited(0) {
            output.insert(0, result.exit.to_string());
            return Err(DiffError::Covdata(output.join(": ")));
        }
        Ok(Self::parse(&std::fs::read_to_string(
            directory.join("profile"),
        )?))
    }

    fn parse(text: &str) -> Self {
        let mut profile = Self::default();
        for (file, block) in text.lines().filter_map(parse_block) {
            profile.0.entry(file.to_owned()).or_default().push(block);
        }
        profile
    }

    pub(super) fn measure_reach(&self, changed: &ChangedLines) -> Reach {
        let mut reach = Reach::default();
        for (path, lines) in &changed.0 {
            let blocks = self.find_blocks(path);
            for (number, code) in lines {
                // The line of an `if` ends one block and begins another.
                let on_line = blocks.iter().filter(|block| block.lines.contains(number));
                match on_line.map(|block| block.is_executed).max() {
                    Some(true) => reach.executed_count += 1,
                    Some(false) => reach.missed_lines.push(format!("{path}:{number}: {code}")),
                    None => reach.unmeasured.push(format!("{path}:{number}: {code}")),
                }
            }
        }

        let of_kubeadm = self
            .0
            .iter()
            .filter(|(file, _)| file.contains(KUBEADM_DIRECTORY));
        for block in of_kubeadm.flat_map(|(_, blocks)| blocks) {
            reach.statement_count += block.statement_count;
            if block.is_executed {
                reach.executed_statement_count += block.statement_count;
            }
        }
        reach
    }

    /// A path in a diff may begin above or below the repository's root. Empty unless it fits exactly one file.
    fn find_blocks(&self, path: &str) -> &[Block] {
        let start = path
            .find(KUBEADM_DIRECTORY)
            .or(path.rfind("k8s.io/"))
            .unwrap_or(0);
        let mut matches = self
            .0
            .iter()
            .filter(|(file, _)| Path::new(file).ends_with(&path[start..]));
        match (matches.next(), matches.next()) {
            (Some((_, blocks)), None) => blocks,
            _ => &[],
        }
    }
}

/// `FILE:LINE.COLUMN,LINE.COLUMN STATEMENTS COUNT`
fn parse_block(line: &str) -> Option<(&str, Block)> {
    let (file, rest) = line.rsplit_once(':')?;
    let numbers: Vec<usize> = rest.split(['.', ',', ' ']).flat_map(str::parse).collect();
    let [first_line, _, last_line, _, statement_count, executions] = numbers[..] else {
        return None;
    };
    let block = Block {
        lines: first_line..=last_line,
        statement_count,
        is_executed: executions > 0,
    };
    Some((file, block))
}

impl Reach {
    pub(crate) fn summary(&self) -> String {
        let missed = self.missed_lines.len();
        let measured = missed + self.executed_count;
        let mut text =
            format!("Changed lines that no scenario has executed: {missed} of {measured}");
        if !self.unmeasured.is_empty() {
            let _ = write!(text, "; {} more cannot be measured", self.unmeasured.len());
        }
        text + "."
    }

    pub(super) fn to_markdown(&self) -> String {
        let mut paragraphs = vec![if self.missed_lines.is_empty() {
            format!("None of the {} that were measured.", self.executed_count)
        } else {
            list_lines(&self.missed_lines)
        }];

        if !self.unmeasured.is_empty() {
            paragraphs.push("Go has no counters for these lines, which are declarations or outside of `-coverpkg`:".to_owned());
            paragraphs.push(list_lines(&self.unmeasured));
        }
        paragraphs.push(format!(
            "The scenarios have executed {} of kubeadm's {} statements ({} %). Tests in a cluster are not measured.",
            self.executed_statement_count,
            self.statement_count,
            100 * self.executed_statement_count / self.statement_count.max(1)
        ));
        paragraphs.join("\n\n")
    }
}

fn list_lines(lines: &[String]) -> String {
    let mut text = lines[..lines.len().min(MAX_LISTED_LINES)].join("\n");
    if lines.len() > MAX_LISTED_LINES {
        let _ = write!(text, "\nand {} more", lines.len() - MAX_LISTED_LINES);
    }
    code_block(&make_printable(&text)).trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_line_is_executed_or_missed_or_not_measured() {
        let file = "k8s.io/kubernetes/cmd/kubeadm/app/a.go";
        let profile = Profile::parse(&format!(
            "mode: set\n{file}:2.10,3.9 3 1\n{file}:3.9,5.3 1 0\n"
        ));

        for path in [
            "cmd/kubeadm/app/a.go",
            "new/cmd/kubeadm/app/a.go",
            "app/a.go",
        ] {
            let diff = format!(
                "+++ b/{path}\n@@ -0,0 +1,5 @@\n+const a = 1\n+func f() {{\n+if a {{\n+return\n+}}\n"
            );
            let reach = profile.measure_reach(&ChangedLines::parse(&diff, Path::new("d")).unwrap());

            assert_eq!(reach.missed_lines, [format!("{path}:4: return")]);
            assert!(
                reach
                    .summary()
                    .ends_with("1 of 3; 1 more cannot be measured.")
            );
            assert!(reach.to_markdown().contains("(75 %)"));
        }
    }
}
