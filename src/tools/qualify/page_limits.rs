//! The parts of the page that say what a pass does not mean: what was not tested, and which known bugs the new version has.

use std::fmt::Write as _;

use joinder_model::text::markdown::{code_cell, escape_markdown};
use joinder_model::text::style::count_of;

use super::comparison::Comparison;
use super::known_losses::KnownLoss;

const WITHOUT_CLUSTER: &str =
    "No cluster has run: no real kubelet or pod, no fault, and no rollback of etcd.";
const ONE_CLUSTER: &str = "`--quick` runs only one small cluster with each build: no parallel join, no fault, and no rollback of etcd.";
const FULL_QUALIFICATION: &str = "A qualification without `--quick` and its options tests those.";
const ONLY_KNOWN_FAULTS: &str = "The faults are those of bugs that somebody has seen; `joinder explore` searches for others. \
                                 All nodes shared one kernel, clock and disk.";
const NOT_COMPARED: &str = "The scenarios do not compare what a failed command leaves behind, nor kubeadm's reads and retries.";

pub(super) struct Limits<'a> {
    comparison: &'a Comparison,
    /// The versions of the new and the old kubeadm.
    versions: [&'a str; 2],
    losses: Vec<KnownLoss<'a>>,
}

impl<'a> Limits<'a> {
    pub(super) fn new(comparison: &'a Comparison) -> Self {
        let versions @ [new, old] = comparison.kubeadm_versions();
        Self {
            comparison,
            versions,
            losses: comparison.known_losses.select(new, old),
        }
    }

    /// The sentence that follows the headline, with a space before it. The tests of a full qualification find these bugs themselves.
    pub(super) fn warn_of_new_losses(&self) -> String {
        let [new, old] = self.versions;
        let count = self.losses.iter().filter(|loss| loss.is_new).count();
        if count == 0 || !self.comparison.is_quick {
            return String::new();
        }
        format!(
            " By its version number, {new} has {} that can lose data or the quorum, and that {old} is not known to have.",
            count_of(count, "known bug")
        )
    }

    pub(super) fn to_markdown(&self) -> String {
        self.describe_known_losses() + &self.describe_untested()
    }

    fn describe_known_losses(&self) -> String {
        if self.losses.is_empty() {
            return String::new();
        }
        let [new, old] = self.versions.map(escape_markdown);
        let mut text = format!(
            "\n## Known bugs of {new} that lose data or the quorum\n\n\
             They follow from its version number, and do not change the exit code. `joinder run WORKFLOW` tests a build for one.\n\n\
             | bug | workflow | also in {old} |\n|---|---|---|\n"
        );
        for loss in &self.losses {
            let in_old = if loss.is_new {
                "**not as far as known**"
            } else {
                "yes"
            };
            let _ = writeln!(
                text,
                "| {} | {} | {in_old} |",
                escape_markdown(loss.summary),
                code_cell(loss.workflow)
            );
        }
        text
    }

    fn describe_untested(&self) -> String {
        let comparison = self.comparison;
        let mut sentences = match (comparison.is_quick, comparison.tests().is_empty()) {
            (true, true) => vec![WITHOUT_CLUSTER, FULL_QUALIFICATION],
            (true, false) => vec![ONE_CLUSTER, FULL_QUALIFICATION],
            (false, _) => vec![ONLY_KNOWN_FAULTS],
        };
        sentences.extend(comparison.kubeadm.report().map(|_| NOT_COMPARED));

        let mut text = format!("\n## Not tested\n\n{}\n", sentences.join(" "));
        for sentence in comparison.left_out.describe() {
            let _ = writeln!(text, "\n{}", escape_markdown(&sentence));
        }
        text
    }
}
