//! Receives all events, shows them and records them.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{MissedTickBehavior, interval};

use super::artifacts::{ArtifactsError, ArtifactsWriter};
use super::ci::github;
use super::terminal::live_frame::render_frame;
use super::terminal::live_view::LiveView;
use super::terminal::merged_output::{Activities, MergedOutput};
use super::terminal::output_mode::{DisplayOptions, LogReader, OutputMode, View};
use super::terminal::printer::Printer;
use super::terminal::render_event::{render_event, render_notice};
use super::terminal::slow_tasks::SlowTasks;
use super::terminal::summary::render_summary;
use joinder_model::event::{Event, EventRecord};
use joinder_model::state::{Case, Purpose, RunState};
use joinder_model::text::style::paint_lines;
use joinder_system::clock::Stamp;
use joinder_system::env;
use joinder_system::stop::Abort;

/// Time between two updates of the live view and checks for slow tasks.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);

/// The path of a run's artifacts, or why they are incomplete; `None` if it has none.
pub type ArtifactsResult = Option<Result<PathBuf, ArtifactsError>>;

#[derive(Debug, thiserror::Error)]
#[error("the artifacts are incomplete: {0}")]
struct WriteFailure<'a>(&'a ArtifactsError);

pub struct Reporter {
    artifacts: Option<ArtifactsWriter>,
    mode: OutputMode,
    /// `None` if it only records.
    printer: Option<Printer>,
    live_view: Option<LiveView>,
    run: RunState,
    slow_tasks: SlowTasks,
    /// Only set if the cases run at the same time, so that their lines must be held back.
    parallel_output: Option<MergedOutput>,
    abort: Abort,
}

impl Reporter {
    /// Shows events in the way that fits the terminal, and records them in `artifacts` if given.
    pub fn new(artifacts: Option<ArtifactsWriter>, options: DisplayOptions) -> Self {
        let mode = OutputMode::detect(options);
        let live_view = (mode.view == View::Live).then(LiveView::new);
        let printer = match &live_view {
            Some(view) => Printer::for_live_view(view.clone()),
            None => Printer::for_lines(io::stderr()),
        };
        Self {
            artifacts,
            mode,
            printer: Some(printer),
            live_view,
            run: RunState::only_for(Purpose::Reporting),
            slow_tasks: SlowTasks::default(),
            parallel_output: None,
            abort: Abort::default(),
        }
    }

    /// Only records events.
    pub fn quiet(artifacts: ArtifactsWriter) -> Self {
        Self {
            artifacts: Some(artifacts),
            mode: OutputMode {
                view: View::Plain,
                use_colour: false,
                reader: LogReader::Person,
            },
            printer: None,
            live_view: None,
            run: RunState::only_for(Purpose::Reporting),
            slow_tasks: SlowTasks::default(),
            parallel_output: None,
            abort: Abort::default(),
        }
    }

    /// For a run whose cases arrive whole. The live view shows the `activities` of those that still run.
    pub fn for_merged_cases(self, activities: Activities) -> Self {
        Self {
            parallel_output: Some(MergedOutput::new(activities)),
            ..self
        }
    }

    /// Stops the command as soon as an artifact cannot be written, because its further results would be lost.
    pub fn stopping_with(self, abort: &Abort) -> Self {
        Self {
            abort: abort.clone(),
            ..self
        }
    }

    /// Shows and records events until their channel closes, and refreshes the live view in between.
    /// Then prints the run's summary, and returns where the artifacts are.
    pub async fn listen(
        mut self,
        mut events: mpsc::UnboundedReceiver<EventRecord>,
    ) -> ArtifactsResult {
        let mut refresh_timer = interval(REFRESH_INTERVAL);
        refresh_timer.set_missed_tick_behavior(MissedTickBehavior::Skip);

        loop {
            tokio::select! {
                entry = events.recv() => match entry {
                    Some(entry) => self.report_event(&entry),
                    None => break,
                },
                _ = refresh_timer.tick() => self.refresh(Stamp::now()),
            }
        }
        self.finish()
    }

    /// Applies an event to the run's state, records it in the artifacts, and prints it.
    fn report_event(&mut self, entry: &EventRecord) {
        self.run.apply(entry);
        if let Some(artifacts) = &mut self.artifacts {
            artifacts.write_event(entry, &self.run);
            if let Some(error) = artifacts.first_error() {
                self.abort.request(&WriteFailure(error));
            }
        }
        let text = match &mut self.parallel_output {
            Some(parallel_output) => {
                parallel_output.render_or_hold_back(entry, &self.run, self.mode, Stamp::now())
            }
            None => render_event(entry, &self.run, self.mode),
        };
        match (&entry.event, &self.printer) {
            (Event::Paused { .. } | Event::CaseFinished { .. }, Some(printer)) => {
                printer.print_despite_backlog(&text);
            }
            _ => self.print(&text),
        }
    }

    /// Updates what changes without an event: warns of tasks that have become slow, and redraws the
    /// live view with the current times.
    fn refresh(&mut self, now: Stamp) {
        // A merged case has already ended when its events arrive, and a wrapped command has no timeout.
        let wraps_command = self
            .run
            .current_case
            .as_ref()
            .is_some_and(Case::wraps_command);
        if self.parallel_output.is_none() && !wraps_command {
            self.warn_of_slow_tasks(now);
        }
        self.redraw_live_view(now);
    }

    fn warn_of_slow_tasks(&mut self, now: Stamp) {
        for notice in self.slow_tasks.take_new_notices(&self.run, now) {
            self.print(&render_notice(&notice, now, &self.run, self.mode));
        }
    }

    fn redraw_live_view(&self, now: Stamp) {
        let (Some(view), Some(printer)) = (&self.live_view, &self.printer) else {
            return;
        };

        let is_paused = (self.run.current_case.iter()).any(|case| case.current_pause().is_some());
        let frame = match &self.parallel_output {
            // It would overwrite what the user types.
            _ if is_paused => Vec::new(),
            Some(parallel_output) => parallel_output.render_frame(&self.run, now, view.size()),
            None => render_frame(&self.run, now, view.size()),
        };
        printer.draw(paint_lines(&frame, self.mode.use_colour));
    }

    /// Ends the output of a run: removes the live view, completes the artifacts, and prints the
    /// summary. In GitHub Actions, the job's summary page is written too.
    fn finish(mut self) -> ArtifactsResult {
        let artifacts = self
            .artifacts
            .as_mut()
            .map(|writer| writer.finish(&self.run));
        let Some(printer) = self.printer.take() else {
            return artifacts;
        };

        // The summary comes after the backlog, and is never left out.
        printer.finish();
        if let Some(view) = &self.live_view {
            view.close();
        }
        let summary = render_summary(
            &self.run,
            artifacts.as_ref(),
            self.mode.view,
            self.mode.use_colour,
        );
        self.print_escaped(&summary);

        if self.mode.reader == LogReader::GitHub {
            self.write_github_summary();
        }
        artifacts
    }

    /// Appends the run's result to the summary page of the job in GitHub Actions.
    fn write_github_summary(&self) {
        let Some(path) = env::var("GITHUB_STEP_SUMMARY") else {
            return;
        };

        let summary = github::render_step_summary(&self.run);
        // What the job has written there, such as the success of its set-up, would come first.
        let result = if self.run.cases().any(Case::has_wrapped_command_failed) {
            prepend_to_file(&path, &summary)
        } else {
            append_to_file(&path, &summary)
        };
        if let Err(error) = result {
            self.print_escaped(&format!(
                "warning: cannot append to GITHUB_STEP_SUMMARY ({path}): {error}\n"
            ));
        }
    }

    /// Prints text so that a CI system cannot take any of it for a command.
    fn print_escaped(&self, text: &str) {
        // A write error is ignored, because the artifacts contain everything.
        let _ = io::stderr().write_all(self.mode.reader.escape_commands(text).as_bytes());
    }

    fn print(&self, text: &str) {
        if let Some(printer) = &self.printer {
            printer.print(text);
        }
    }
}

fn prepend_to_file(path: &str, text: &str) -> io::Result<()> {
    let earlier = match std::fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        result => result?,
    };
    std::fs::write(path, [text.as_bytes(), &earlier].concat())
}

fn append_to_file(path: &str, text: &str) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).create(true).open(path)?;
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::ci::junit;
    use joinder_model::event::Event;
    use joinder_model::state::fixture::RunFixture;

    /// The files that a run leaves in its folder if it publishes these events and then ends or crashes.
    async fn files_after(entries: &[EventRecord]) -> BTreeMap<String, String> {
        let dir = tempfile::tempdir().expect("a folder");
        let reporter = Reporter::quiet(ArtifactsWriter::create(dir.path()).expect("made"));

        let (sender, receiver) = mpsc::unbounded_channel();
        for entry in entries {
            sender.send(entry.clone()).expect("sent");
        }
        drop(sender);

        let result = reporter.listen(receiver).await;
        assert_eq!(result.expect("artifacts").expect("complete"), dir.path());
        read_files_below(dir.path())
    }

    /// The text of each file below `root`, by its path relative to `root`.
    fn read_files_below(root: &Path) -> BTreeMap<String, String> {
        let mut files = BTreeMap::new();
        let mut folders = vec![root.to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(&folder).expect("listed") {
                let path = entry.expect("an entry").path();
                if path.is_dir() {
                    folders.push(path);
                } else {
                    let name = path
                        .strip_prefix(root)
                        .expect("below")
                        .display()
                        .to_string();
                    files.insert(name, fs::read_to_string(&path).expect("text"));
                }
            }
        }
        files
    }

    fn ends_during_task(entries: &[EventRecord]) -> bool {
        let mut is_running = false;
        for entry in entries {
            match entry.event {
                Event::TaskStarted { .. } => is_running = true,
                Event::TaskFinished { .. } => is_running = false,
                _ => {}
            }
        }
        is_running
    }

    #[tokio::test]
    async fn each_case_has_its_folder() {
        let files = files_after(&RunFixture::matrix().entries).await;

        let names: Vec<String> = files.into_keys().collect();
        assert_eq!(
            names,
            [
                "01-case/junit_runner.xml",
                "01-case/report.html",
                "01-case/task-01-init-log.txt",
                "01-case/task-02-delete-log.txt",
                "01-case/trace.json",
                "02-case/junit_runner.xml",
                "02-case/report.html",
                "02-case/task-01-init-log.txt",
                "02-case/task-02-delete-log.txt",
                "02-case/trace.json",
                "03-case/junit_runner.xml",
                "03-case/report.html",
                "03-case/task-01-init-log.txt",
                "03-case/trace.json",
                "events.jsonl",
                "index.html"
            ]
        );
    }

    #[tokio::test]
    async fn wherever_a_run_breaks_off_its_junit_file_is_there() {
        let entries = RunFixture::passing().entries;
        let case_start = entries
            .iter()
            .position(|entry| matches!(entry.event, Event::CaseStarted { .. }))
            .expect("a case");

        for last in case_start..entries.len() {
            let published = &entries[..=last];
            let files = files_after(published).await;

            let xml = &files[junit::FILE_NAME];
            assert_eq!(
                xml.contains("<error>"),
                ends_during_task(published),
                "after event {}",
                last + 1
            );
            assert!(xml.ends_with("</testsuite>\n"));
        }
    }

    #[tokio::test]
    async fn a_run_that_ends_before_its_first_case_says_so() {
        let files = files_after(&RunFixture::new().finish(4).entries).await;
        assert!(files[junit::FILE_NAME].contains("exit code 4"), "{files:?}");
    }
}
