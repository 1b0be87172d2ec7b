//! Receives all events, shows them and records them.

use std::fs::OpenOptions;
use std::io::Write;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};

use super::artifacts::Artifacts;
use super::ci::github;
use super::terminal::live_view::Live;
use super::terminal::mode::{Around, Mode, Reader, View, mode, safe};
use super::terminal::slow_tasks::Slow;
use super::terminal::summary::Written;
use super::terminal::{live_frame, print, summary};
use crate::event::Entry;
use crate::state::State;
use crate::sys::clock::Stamp;
use crate::sys::env;
use crate::text::style::painted;

/// Time between two updates of the live view and checks for slow tasks.
const BEAT: Duration = Duration::from_millis(250);

/// Receives all events until the bus closes.
pub struct Reporter {
    artifacts: Option<Artifacts>,
    mode: Mode,
    screen: Screen,
    run: State,
    slow: Slow,
}

/// Where lines are printed.
enum Screen {
    Lines(Box<dyn Write + Send>),
    Live(Live),
}

impl Screen {
    fn lines() -> Self {
        Self::Lines(Box::new(std::io::stderr()))
    }
}

impl Reporter {
    /// Shows events in the way that fits the terminal, and records them in `artifacts` if given.
    pub fn new(artifacts: Option<Artifacts>, verbose: bool) -> Self {
        let mode = mode(&Around::look(), verbose);
        let screen = match mode.view {
            View::Live => Screen::Live(Live::new()),
            View::Plain | View::Verbose => Screen::lines(),
        };
        Self {
            artifacts,
            mode,
            screen,
            run: State::default(),
            slow: Slow::default(),
        }
    }

    /// Runs until the bus closes; returns the result.
    pub async fn listen(mut self, mut events: mpsc::UnboundedReceiver<Entry>) -> Written {
        let mut beat = interval(BEAT);
        beat.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                told = events.recv() => match told {
                    Some(told) => self.apply(&told),
                    None => break,
                },
                _ = beat.tick() => self.beat(Stamp::now()),
            }
        }
        self.end()
    }

    fn apply(&mut self, told: &Entry) {
        self.run.apply(told);
        if let Some(artifacts) = &mut self.artifacts {
            artifacts.keep(told, &self.run);
        }
        self.say(&print::text(told, &self.run, self.mode));
    }

    /// Updates what changes without an event: times, and reports of slow tasks.
    fn beat(&mut self, now: Stamp) {
        for notice in self.slow.notices(&self.run, now) {
            self.say(&print::notice(&notice, now, &self.run, self.mode));
        }
        if let Screen::Live(live) = &self.screen {
            live.draw(painted(
                &live_frame::lines(&self.run, now, live.size()),
                self.mode.colour,
            ));
        }
    }

    fn end(mut self) -> Written {
        if let Screen::Live(live) = &self.screen {
            live.close();
            self.screen = Screen::lines();
        }
        let artifacts = self
            .artifacts
            .as_mut()
            .map(|artifacts| artifacts.finish(&self.run));
        self.say(&safe(
            &summary::text(&self.run, artifacts.as_ref(), self.mode.colour),
            self.mode.reader,
        ));
        if let (Reader::GitHub, Some(path)) = (self.mode.reader, env::var("GITHUB_STEP_SUMMARY")) {
            let appended = OpenOptions::new().append(true).create(true).open(&path);
            let written = appended
                .and_then(|mut file| file.write_all(github::step_summary(&self.run).as_bytes()));
            if let Err(e) = written {
                self.say(&safe(
                    &format!("warning: cannot append to GITHUB_STEP_SUMMARY ({path}): {e}\n"),
                    self.mode.reader,
                ));
            }
        }
        artifacts
    }

    fn say(&mut self, text: &str) {
        match &mut self.screen {
            _ if text.is_empty() => {}
            Screen::Live(live) => live.say(text),
            // A write error is ignored: the artifacts contain everything.
            Screen::Lines(out) => drop(out.write_all(text.as_bytes())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ci::junit;
    use super::*;
    use crate::event::Event;
    use crate::state::fixture::Script;

    /// The files that a run leaves in its folder if it publishes these events and then ends or crashes.
    async fn artifacts(told: Vec<Entry>) -> Vec<(String, String)> {
        let dir = tempfile::tempdir().expect("a folder");
        let mode = Mode {
            view: View::Plain,
            colour: false,
            reader: Reader::People,
        };
        let artifacts = Some(Artifacts::create(dir.path()).expect("made"));
        let reporter = Reporter {
            artifacts,
            mode,
            screen: Screen::Lines(Box::new(std::io::sink())),
            run: State::default(),
            slow: Slow::default(),
        };
        let (tx, rx) = mpsc::unbounded_channel();
        for told in told {
            tx.send(told).expect("heard");
        }
        drop(tx);
        let written = reporter.listen(rx).await;
        assert_eq!(written, Some(Ok(dir.path().to_owned())));
        let mut found = Vec::new();
        let mut open = vec![dir.path().to_owned()];
        while let Some(folder) = open.pop() {
            for entry in std::fs::read_dir(&folder).expect("listed") {
                let path = entry.expect("an entry").path();
                if path.is_dir() {
                    open.push(path);
                } else {
                    let name = path
                        .strip_prefix(dir.path())
                        .expect("below")
                        .display()
                        .to_string();
                    found.push((name, std::fs::read_to_string(&path).expect("text")));
                }
            }
        }
        found.sort();
        found
    }

    #[tokio::test]
    async fn each_case_has_its_folder() {
        let names: Vec<String> = artifacts(Script::matrix().entries)
            .await
            .into_iter()
            .map(|(name, _)| name)
            .collect();
        let of = |case: u32, files: &[&str]| {
            files
                .iter()
                .map(|file| format!("{case:02}-case/{file}"))
                .collect::<Vec<_>>()
        };
        let both = [
            "junit_runner.xml",
            "report.html",
            "task-01-init-log.txt",
            "task-02-delete-log.txt",
            "trace.json",
        ];
        let last = [
            "junit_runner.xml",
            "report.html",
            "task-01-init-log.txt",
            "trace.json",
        ];
        let whole = vec!["events.jsonl".into(), "index.html".into()];
        let want: Vec<String> = [of(1, &both), of(2, &both), of(3, &last), whole].concat();
        assert_eq!(names, want);
    }

    #[tokio::test]
    async fn wherever_a_run_breaks_off_its_junit_file_is_there() {
        let whole = Script::passing().entries;
        let case = whole
            .iter()
            .position(|told| matches!(told.event, Event::CaseStarted { .. }))
            .expect("a case");
        for end in case..whole.len() {
            let files = artifacts(whole[..=end].to_vec()).await;
            let junit = &files
                .iter()
                .find(|(name, _)| name == junit::FILE)
                .expect("there")
                .1;
            let last = whole[..=end].iter().rev().find(|t| {
                matches!(
                    t.event,
                    Event::TaskStarted { .. } | Event::TaskFinished { .. }
                )
            });
            let running = last.is_some_and(|told| matches!(told.event, Event::TaskStarted { .. }));
            assert_eq!(
                junit.contains("<error>"),
                running,
                "after event {}",
                end + 1
            );
            assert!(junit.ends_with("</testsuite>\n"));
        }
    }

    #[tokio::test]
    async fn a_run_that_ends_before_its_first_case_says_so() {
        let files = artifacts(Script::new().finish(4).entries).await;
        assert!(
            files
                .iter()
                .any(|(name, text)| name == junit::FILE && text.contains("exit code 4")),
            "{files:?}"
        );
    }
}
