//! The user's side of a connection to one pod.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use tokio::fs::File;
use tokio::io::{AsyncBufRead, AsyncWrite};
use tokio::sync::{mpsc, oneshot};

use super::delivery::Delivery;
use super::protocol::{
    Assignment, CommandEnd, FromPod, HEARTBEAT_INTERVAL, ToPod, joinder_version, receive,
    receive_archive, send, send_archive, unexpected_message,
};
use joinder_system::wait::timeout;

const MAX_SILENCE: Duration = HEARTBEAT_INTERVAL.saturating_mul(6);
const MAX_TRANSFER_TIME: Duration = Duration::from_mins(10);

/// What a session tells the collector, with the index of its part.
pub(super) type Reports = mpsc::Sender<(usize, Report)>;

#[derive(Debug)]
pub(super) enum Report {
    Connected,
    OtherVersion(String),
    OtherArchitecture(String),
    Activity(String),
    Result(Delivery, std::fs::File),
    /// The pod's command has ended. The collector answers once it has stored all earlier results, and only then is the
    /// pod released.
    CommandEnded(CommandEnd, oneshot::Sender<()>),
    /// The session has ended, with this error message if it has failed. This is always its last report.
    SessionClosed(Option<String>),
}

async fn send_own_binary(output: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
    // Unlike its path, this is still the running binary after the user has rebuilt it.
    let binary = File::open("/proc/self/exe").await?;
    send(output, &binary.metadata().await?.len()).await?;
    send_archive(output, binary).await
}

pub(super) struct Session {
    /// Only sent if the pod is new.
    pub(super) assignment: Assignment,
    /// The archive with the user's files.
    pub(super) inputs: PathBuf,
    pub(super) stored_units: Vec<String>,
    pub(super) reports: Reports,
}

impl Session {
    /// Talks to one pod from the user's machine: checks the pod's version, sends it its work (assignment) if it has not
    /// got any yet, and reports its results until its command has ended. Then lets the pod exit.
    pub(super) async fn run(
        &self,
        mut input: impl AsyncBufRead + Unpin,
        mut output: impl AsyncWrite + Unpin,
    ) -> io::Result<()> {
        let mut greeting = timeout(MAX_SILENCE, receive(&mut input)).await??;
        if let FromPod::NeedsBinary { architecture } = greeting {
            if architecture != std::env::consts::ARCH {
                return self.report(Report::OtherArchitecture(architecture)).await;
            }
            timeout(MAX_TRANSFER_TIME, send_own_binary(&mut output)).await??;
            greeting = timeout(MAX_TRANSFER_TIME, receive(&mut input)).await??;
        }

        let FromPod::Hello {
            version,
            has_assignment,
        } = greeting
        else {
            return Err(unexpected_message());
        };
        if version != joinder_version() {
            // The collector, which gets the reports, turns this into an error for the whole Job.
            return self.report(Report::OtherVersion(version)).await;
        }

        if !has_assignment {
            timeout(MAX_TRANSFER_TIME, self.send_assignment(&mut output)).await??;
        }
        // `Follow` asks the pod to send all its results, except those that are already stored here.
        let stored_units = self.stored_units.clone();
        send(&mut output, &ToPod::Follow { stored_units }).await?;

        let end = self.forward_results(&mut input).await?;

        // The results are lost when the pod exits, so the collector must first confirm that it has stored them.
        let (confirm, confirmation) = oneshot::channel();
        self.report(Report::CommandEnded(end, confirm)).await?;
        confirmation.await.map_err(io::Error::other)?;
        send(&mut output, &ToPod::Release).await
    }

    /// Sends the pod its assignment, followed by the archive with the user's files.
    async fn send_assignment(&self, output: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let archive = File::open(&self.inputs).await?;
        let message = ToPod::Assign {
            assignment: self.assignment.clone(),
            archive_size: archive.metadata().await?.len(),
        };
        send(output, &message).await?;
        send_archive(output, archive).await
    }

    /// Forwards the pod's results and activity to the collector until the pod's command has ended, and returns how it
    /// ended.
    async fn forward_results(
        &self,
        input: &mut (impl AsyncBufRead + Unpin),
    ) -> io::Result<CommandEnd> {
        // The first message may take long, because the user's files may still be on their way in kubectl's buffers.
        let mut message = timeout(MAX_TRANSFER_TIME, receive(input)).await??;
        self.report(Report::Connected).await?;

        loop {
            match message {
                FromPod::Activity { text } => self.report(Report::Activity(text)).await?,
                FromPod::Result {
                    delivery,
                    archive_size,
                } => {
                    let archive =
                        timeout(MAX_TRANSFER_TIME, receive_archive(input, archive_size)).await??;
                    self.report(Report::Result(delivery, archive)).await?;
                }
                FromPod::Ended { end } => return Ok(end),
                FromPod::Hello { .. } | FromPod::NeedsBinary { .. } => {
                    return Err(unexpected_message());
                }
            }
            message = timeout(MAX_SILENCE, receive(input)).await??;
        }
    }

    /// Sends a report about this session's part to the collector. Fails if the collector has ended.
    pub(super) async fn report(&self, report: Report) -> io::Result<()> {
        let sent = self
            .reports
            .send((self.assignment.part.index, report))
            .await;
        sent.map_err(|_| io::Error::other("the results are no longer collected"))
    }
}
