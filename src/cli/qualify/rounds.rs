//! Runs the tests of a comparison, each as a `joinder run` of its own.

use std::fs::File;
use std::io::Write;
use std::time::Duration;

use anyhow::Context;
use tokio::time::Instant;

use super::folder::Folder;
use super::images::ImagePair;
use crate::cli::stderr;
use crate::qualify::{Comparison, Side};
use crate::sys::clock::human;
use crate::sys::process::{self, Program};
use crate::sys::stop::Stop;

/// Time for a run to remove its cluster after a signal.
const GRACE: Duration = Duration::from_mins(3);

/// What all rounds of a comparison need.
pub(super) struct RoundRunner<'a> {
    pub(super) images: &'a ImagePair,
    pub(super) folder: &'a Folder,
    pub(super) stop: &'a Stop,
}

impl RoundRunner<'_> {
    /// Runs one round after the other, until none is missing or the budget is used up.
    pub(super) async fn run(
        &self,
        comparison: &mut Comparison,
        budget: Duration,
    ) -> anyhow::Result<()> {
        let began = Instant::now();
        let mut without_result = Vec::new();

        while began.elapsed() < budget && !self.stop.soft.is_cancelled() {
            let Some((index, side)) = comparison.next(&without_result) else {
                break;
            };
            let (label, name) = (
                comparison.candidate(side).label(),
                comparison.test(index).name(),
            );
            stderr::say(&format!("{:>7}  {label}  {name}", human(began.elapsed())));

            if !self.run_round(comparison, index, side).await? {
                without_result.push((index, side));
            }
        }
        Ok(())
    }

    /// Runs a test once, and updates the page. Returns whether the round is in the ledger.
    async fn run_round(
        &self,
        comparison: &mut Comparison,
        index: usize,
        side: Side,
    ) -> anyhow::Result<bool> {
        let test = comparison.test(index);
        let round = comparison.count(test, side) + 1;
        let tested = self.images.get(side);
        let first = if test.is_upgrade {
            self.images.get(Side::Old)
        } else {
            tested
        };
        let (artifacts, log) = self.folder.round(test, tested, round);

        let mut args = test.arguments(&tested.kubernetes, &first.name, Some(&tested.name));
        let [artifacts, ledger] =
            [artifacts, self.folder.ledger()].map(|path| path.display().to_string());
        args.extend(
            [
                "--name",
                "qualify",
                "--artifacts",
                &artifacts,
                "--ledger",
                &ledger,
            ]
            .map(str::to_owned),
        );
        let joinder = std::env::current_exe()
            .context("cannot find this program")?
            .display()
            .to_string();
        let program = Program {
            program: joinder,
            args,
            joined: true,
            ..Program::default()
        };

        let mut output =
            File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        let ran = process::run(&program, GRACE, self.stop, |_, line, continues| {
            let _ = write!(output, "{line}{}", if continues { "" } else { "\n" });
        })
        .await;

        self.folder.read_rounds(comparison)?;
        self.folder.write_page(comparison)?;
        let has_result = comparison.count(comparison.test(index), side) >= round;
        if !has_result && !self.stop.soft.is_cancelled() {
            stderr::say(&format!(
                "warning: this test gave no result ({}): see {}",
                ran.end,
                log.display()
            ));
        }
        Ok(has_result)
    }
}
