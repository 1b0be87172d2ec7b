//! The tests of two versions of Kubernetes, with the rounds that ledgers have for them.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use super::candidate::{Candidate, Candidates, Side, reclassify_known_bugs};
use super::known_losses::KnownLosses;
use super::kubeadm_diff::{DiffReport, Gate, steps_path};
use super::kubeadm_result::{Exemption, Gap, Identity, KubeadmResult};
use super::left_out::LeftOutTests;
use super::results::{TestResults, failure_reasons};
use super::test_definition::{Compared, Test};
use super::test_list::{is_added_after, predates_kubeadm_diff, shows_full_qualification};
use joinder_checks::judge::Conclusion;
use joinder_model::event::UsedImage;
use joinder_model::ledger::file::{self, LedgerContents, LedgerEntry};
use joinder_model::ledger::statistics::RoundOutcome;
use joinder_run::runner::ClusterOptions;

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub(crate) struct Comparison {
    candidates: Candidates,
    tests: Vec<Test>,
    ledger: LedgerContents,
    /// The tests, by name, whose process has ended without a line in the ledger.
    attempts_without_result: BTreeSet<(String, Side)>,
    /// Whether the ledgers are those of several parts. A missing result may then be lost.
    pub(super) is_merged: bool,
    /// Whether merged ledgers have several builds under one name, so that the one in question is not known.
    pub(super) mixes_builds: bool,
    /// What the two builds of kubeadm write.
    pub kubeadm: KubeadmResult,
    /// Why this process does not compare kubeadm.
    pub(crate) kubeadm_exemption: Option<Exemption>,
    pub(crate) gate: Gate,
    pub(crate) known_losses: KnownLosses,
    /// Whether other processes have the remaining tests.
    pub(crate) is_part: bool,
    pub(crate) is_quick: bool,
    pub(crate) left_out: LeftOutTests,
    /// Tests that the ledger need not have, because they are newer than the joinder that wrote it.
    pub(super) newer_tests: Vec<Test>,
}

impl Comparison {
    /// A comparison without rounds.
    pub(crate) fn new(new: Candidate, old: Candidate, tests: Vec<Test>) -> Self {
        Self {
            candidates: Candidates::new(new, old),
            tests,
            ledger: LedgerContents::default(),
            attempts_without_result: BTreeSet::new(),
            is_merged: false,
            mixes_builds: false,
            kubeadm: KubeadmResult::Missing(Gap::NotStored),
            kubeadm_exemption: None,
            gate: Gate::default(),
            known_losses: KnownLosses::default(),
            is_part: false,
            is_quick: false,
            left_out: LeftOutTests::default(),
            newer_tests: Vec::new(),
        }
    }

    /// Sets the image that a side is tested with. From the next reading of the ledgers on, only rounds with the same
    /// contents count for that side. Without this call, the image with the most rounds counts.
    pub(crate) fn use_image(&mut self, side: Side, image: &UsedImage) {
        self.candidates.use_image(side, image);
    }

    /// Loads the test results (rounds) from these files, in place of those loaded before. Results that belong to
    /// neither of the two compared versions are left out. Returns warnings about what was left out.
    pub(crate) fn read_ledgers(&mut self, ledgers: &[PathBuf]) -> io::Result<Vec<String>> {
        self.ledger = file::read_ledgers(ledgers)?;
        let rounds = &mut self.ledger.entries;

        // The files may have results of several builds of one version, which must not be mixed.
        self.mixes_builds = self.is_merged && self.candidates.has_several_builds(rounds);
        self.candidates.choose_most_recorded_images(rounds);
        let warnings = self.candidates.remove_unrelated_rounds(rounds);
        self.ledger.warnings.extend(warnings);

        // A known bug must count the same in a custom build as in a release.
        for round in rounds {
            reclassify_known_bugs(round);
        }
        Ok(self.warnings().to_vec())
    }

    /// Like [`Self::read_ledgers`], for ledgers that together must have each test with each version.
    pub(crate) fn merge_parts(&mut self, ledgers: &[PathBuf]) -> io::Result<Vec<String>> {
        self.is_merged = true;
        let warnings = self.read_ledgers(ledgers)?;
        self.leave_out_newer_tests();

        let directories: Vec<&Path> = ledgers
            .iter()
            .filter_map(|ledger| ledger.parent())
            .collect();
        self.load_kubeadm_result(&directories);
        self.compare_steps(&directories);
        Ok(warnings)
    }

    /// Keeps a ledger complete that was complete for the joinder which wrote it. This changes the indexes of tests.
    pub(crate) fn leave_out_newer_tests(&mut self) {
        if self.was_complete_for_its_writer() {
            let tests = std::mem::take(&mut self.tests);
            (self.newer_tests, self.tests) = tests
                .into_iter()
                .partition(|test| self.is_newer_than_ledger(test));
        }
    }

    /// Takes the worst result that is stored in the directories of the ledgers. Those must have been read.
    pub(crate) fn load_kubeadm_result(&mut self, directories: &[&Path]) {
        let stored = directories
            .iter()
            .map(|path| KubeadmResult::read(path, &self.identity(), &self.image_ids(), &self.gate))
            .max_by_key(KubeadmResult::rank)
            .unwrap_or(KubeadmResult::Missing(Gap::NotStored));

        let old_ledger = self
            .has_complete_old_ledger()
            .then_some(Exemption::OldLedger);
        self.kubeadm = match self.kubeadm_exemption.or(old_ledger) {
            Some(exemption) if !stored.was_stored() => KubeadmResult::NotApplicable(exemption),
            _ => stored,
        };
    }

    pub(crate) fn set_kubeadm_report(&mut self, mut report: DiffReport) {
        report.gate = self.gate.clone();
        report.image_ids = self.image_ids();
        report.repeat_command = self.candidates.scenario_command();
        self.kubeadm = KubeadmResult::Compared(Box::new(report));
    }

    /// Notes why this call has not compared kubeadm. What an earlier call has stored still counts.
    pub(crate) fn record_kubeadm_gap(&mut self, gap: Gap) {
        if self.kubeadm.is_left_to_do() && !self.kubeadm.was_stored() {
            self.kubeadm = KubeadmResult::Missing(gap);
        }
    }

    fn has_complete_old_ledger(&self) -> bool {
        let mut rounds = self.ledger.entries.iter();
        rounds.all(|round| predates_kubeadm_diff(&round.joinder_version))
            && self.was_complete_for_its_writer()
    }

    fn was_complete_for_its_writer(&self) -> bool {
        !self.is_quick
            && self.tests.iter().any(|test| self.has_begun(test))
            && self
                .tests
                .iter()
                .all(|test| self.has_begun(test) || self.is_newer_than_ledger(test))
    }

    fn is_newer_than_ledger(&self, test: &Test) -> bool {
        let mut rounds = self.ledger.entries.iter();
        rounds.all(|round| {
            is_added_after(test, &round.joinder_version) && round.workflow != test.workflow
        })
    }

    pub(super) fn image_ids(&self) -> [Option<String>; 2] {
        Side::BOTH.map(|side| self.candidates.image_id(side))
    }

    /// How the page names the new and the old side.
    pub(super) fn name_sides(&self) -> [String; 2] {
        Side::BOTH.map(|side| match self.binary_version(side) {
            Some(version) => self.candidate(side).label_with_kubeadm(version),
            None => self.candidate(side).label(),
        })
    }

    /// Those of the new and the old side.
    pub(super) fn kubeadm_versions(&self) -> [&str; 2] {
        Side::BOTH.map(|side| {
            self.binary_version(side)
                .unwrap_or(&self.candidate(side).version)
        })
    }

    /// The version of the kubeadm that the user has named, once that is compared.
    pub(super) fn binary_version(&self, side: Side) -> Option<&str> {
        let [new, old] = &self.kubeadm.report()?.binary_versions;
        match side {
            Side::New => new.as_deref(),
            Side::Old => old.as_deref(),
        }
    }

    pub(super) fn identity(&self) -> Identity {
        Side::BOTH
            .map(|side| self.candidate(side))
            .map(|candidate| (candidate.label(), candidate.ledger_key.inputs_id.clone()))
    }

    /// Adds to `kubeadm` what the builds have written in the tests that both have passed. That is stored in the
    /// `directories` of the ledgers. Returns the additional changes in Markdown.
    pub(crate) fn compare_steps(&mut self, directories: &[&Path]) -> String {
        let mut markdown = String::new();
        for test in self
            .tests
            .iter()
            .filter(|test| test.compared == Compared::Steps)
        {
            if let Some(old) = self.find_steps(test, Side::Old, directories)
                && let Some(new) = self.find_steps(test, Side::New, directories)
                && let KubeadmResult::Compared(report) = &mut self.kubeadm
            {
                markdown += &report.add_steps(&test.name(), &old, &new);
            }
        }
        markdown
    }

    /// Where the steps of the side's last passed round are, or should be.
    fn find_steps(&self, test: &Test, side: Side, directories: &[&Path]) -> Option<PathBuf> {
        let rounds = self.rounds(test, side);
        let round = rounds
            .filter(|round| round.outcome == RoundOutcome::Passed)
            .last()?;
        let paths = directories
            .iter()
            .map(|directory| steps_path(directory, &round.run_id));
        paths.max_by_key(|path| path.exists())
    }

    /// Whether no test is required: with `--no-cluster`, or if there are more parts than tests.
    pub(super) fn is_without_cluster(&self) -> bool {
        self.tests.is_empty() && (self.is_part || self.kubeadm.report().is_some())
    }

    pub(super) fn record_attempt_without_result(&mut self, test_index: usize, side: Side) {
        self.attempts_without_result
            .insert((self.tests[test_index].name(), side));
    }

    /// The result of each test and of the comparison of kubeadm, and one more if the ledgers as a whole are no evidence.
    pub(super) fn conclusions(&self) -> Vec<Conclusion> {
        let mut conclusions: Vec<Conclusion> =
            self.tests.iter().map(|test| self.conclude(test)).collect();
        let has_attempted_nothing = conclusions
            .iter()
            .all(|conclusion| *conclusion == Conclusion::NotAttempted);
        conclusions.push(self.kubeadm.conclusion());
        if (has_attempted_nothing && !self.is_without_cluster()) || self.mixes_builds {
            conclusions.push(Conclusion::Inconclusive);
        }
        if self.has_unreadable_results() {
            conclusions.push(Conclusion::Unfinished);
        }
        conclusions
    }

    /// What a test says about the new version.
    pub(super) fn conclude(&self, test: &Test) -> Conclusion {
        let new = self.results(test, Side::New);
        let old = self.results(test, Side::Old);
        let lacks_old_result = self.lacks_old_result(test);

        // Neither the old version nor the budget excuses damage.
        if new.find_damage().is_some() || self.is_regression(test) {
            return Conclusion::Failed;
        }
        // This holds even if the old version fails in the same way: the test has not got to what it should show.
        if new.has_failure_besides_known_bugs() || self.lacks_part_with(test) {
            return Conclusion::Inconclusive;
        }
        if !test.is_assigned_to_this_machine(Side::New) {
            // Another part runs the new version, and the merge compares the two.
            return if lacks_old_result {
                old.conclude_without_result()
            } else {
                Conclusion::Passed
            };
        }

        if new.fully_judged_count() == 0 {
            new.conclude_without_result()
        } else if self.is_quick && old.passed == 0 {
            // The steps were not compared.
            Conclusion::Inconclusive
        } else if !new.has_failures() {
            Conclusion::Passed
        } else if lacks_old_result && test.is_assigned_to_this_machine(Side::Old) {
            Conclusion::Inconclusive
        } else {
            Conclusion::Known
        }
    }

    /// Whether the new version is seen to do worse than the old one.
    pub(super) fn is_regression(&self, test: &Test) -> bool {
        let [new, old] = [Side::New, Side::Old].map(|side| self.results(test, side));
        !self.lacks_old_result(test) && new.is_worse_than(&old)
    }

    fn lacks_old_result(&self, test: &Test) -> bool {
        test.runs_separately_with_old_version()
            && self.results(test, Side::Old).conclusive_count() == 0
    }

    /// Whether merged ledgers have no round of this test with one of the versions.
    pub(super) fn lacks_part_with(&self, test: &Test) -> bool {
        let lacks_new = self.round_count(test, Side::New) == 0;
        let lacks_old = test.needs_old_result() && self.round_count(test, Side::Old) == 0;
        self.is_merged && (lacks_new || lacks_old)
    }

    pub(super) fn warnings(&self) -> &[String] {
        &self.ledger.warnings
    }

    pub(super) fn has_unreadable_results(&self) -> bool {
        self.ledger.is_incomplete
    }

    pub(crate) fn candidate(&self, side: Side) -> &Candidate {
        self.candidates.get(side)
    }

    /// The command line that runs a test again with the options, the version and the images of a recorded round.
    pub(super) fn repeat_command(&self, test: &Test, round: &LedgerEntry) -> String {
        let side = if self.is_round_of(round, test, Side::New) {
            Side::New
        } else {
            Side::Old
        };
        let cluster = ClusterOptions {
            image: Some(round.image.clone()),
            upgrade_image: round.upgrade_image.clone().map(|image| image.name),
            ..self.candidate(side).cluster.clone()
        };
        test.describe_run(&round.kubernetes, cluster).command()
    }

    pub(super) fn etcd_version(&self, side: Side) -> Option<&str> {
        self.candidates.etcd_version(side)
    }

    /// The etcd that an image must have for the recorded rounds to keep counting.
    pub(crate) fn etcd_to_continue_with(&self, side: Side) -> Option<&str> {
        let mut rounds = self.ledger.entries.iter();
        self.etcd_version(side)
            .filter(|_| rounds.any(shows_full_qualification))
    }

    /// The most valuable first.
    pub(crate) fn tests(&self) -> &[Test] {
        &self.tests
    }

    pub(crate) fn test(&self, index: usize) -> &Test {
        &self.tests[index]
    }

    pub(super) fn rounds(&self, test: &Test, side: Side) -> impl Iterator<Item = &LedgerEntry> {
        self.ledger
            .entries
            .iter()
            .filter(move |round| self.is_round_of(round, test, side))
    }

    pub(crate) fn has_begun(&self, test: &Test) -> bool {
        self.round_count(test, test.only_side.unwrap_or(Side::New)) > 0
    }

    pub(super) fn round_count(&self, test: &Test, side: Side) -> usize {
        self.rounds(test, side).count()
    }

    /// Sorts the recorded executions (rounds) of a test with the new or the old version (`side`) into passed, failed
    /// and inconclusive ones.
    pub(super) fn results(&self, test: &Test, side: Side) -> TestResults<'_> {
        let mut results = TestResults::default();
        for round in self.rounds(test, side) {
            if test.upgrades_old_to_new && failed_before_new_version(test, round) {
                // The new version has not run at all, so the failure says nothing about it.
                results.inconclusive += 1;
            } else if has_failure_or_known_bug(round) {
                results.failed.push(round);
                results.inconclusive += usize::from(round.outcome == RoundOutcome::Inconclusive);
            } else if round.outcome == RoundOutcome::Inconclusive {
                results.inconclusive += 1;
            } else {
                results.passed += 1;
            }
        }
        if self.attempts_without_result.contains(&(test.name(), side)) {
            results.inconclusive += 1;
        }
        results
    }

    /// Describes the result of a test with one version so far, such as `failed in 2 of 3 rounds`.
    pub(crate) fn describe_result(&self, test: &Test, side: Side) -> String {
        if side == Side::Old && !test.runs_separately_with_old_version() {
            return "–".to_owned();
        }
        self.results(test, side).describe()
    }

    /// Whether a recorded round is an execution of this test with this side's version. The upgrade test uses both
    /// versions, and counts for the new side only.
    fn is_round_of(&self, round: &LedgerEntry, test: &Test, side: Side) -> bool {
        if round.workflow != test.workflow || round.case != test.case {
            return false;
        }

        if test.upgrades_old_to_new {
            side == Side::New && self.candidates.upgraded_in(round)
        } else {
            self.candidates.ran_with(side, round)
        }
    }
}

/// A known bug counts against a version, even though it does not make the round's outcome a failure.
fn has_failure_or_known_bug(round: &LedgerEntry) -> bool {
    failure_reasons(round).next().is_some()
}

/// Whether a round with both versions has failed before it reached the task in which the new one first runs, which then has no
/// recorded time.
fn failed_before_new_version(test: &Test, round: &LedgerEntry) -> bool {
    let task = if test.has_upgrade_step {
        "upgrade"
    } else {
        "join"
    };
    round.outcome == RoundOutcome::Failed && !round.millis.tasks.contains_key(task)
}

#[cfg(test)]
mod tests;
