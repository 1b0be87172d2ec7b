//! A pod's side of a session. `kubectl exec` starts it, as often as the user's joinder connects.

use std::io;
use std::path::Path;
use std::time::Duration;

use flate2::read::GzDecoder;
use tokio::fs::File;
use tokio::io::{AsyncBufRead, AsyncWrite};
use tokio::time::{Instant, sleep};

use super::delivery::Delivery;
use super::pod_folder::{PodFolder, read_json, write_json};
use super::protocol::{
    Assignment, CommandEnd, FromPod, HEARTBEAT_INTERVAL, ToPod, joinder_version, receive,
    receive_archive, send, send_archive, unexpected_message,
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the pod's side of a connection (session): greets the joinder process on the user's machine, and answers its
/// requests.
///
/// Returns when that process has stored all results and lets the pod exit. Fails if the connection ends before that.
pub(crate) async fn serve(
    folder: &Path,
    mut input: impl AsyncBufRead + Unpin,
    mut output: impl AsyncWrite + Unpin,
) -> io::Result<()> {
    let folder = PodFolder(folder.to_owned());
    // While this guard exists, a pod that is being deleted waits a little, so that its last results can be fetched.
    let _session_guard = folder.mark_session_as_open()?;
    let hello = FromPod::Hello {
        version: joinder_version(),
        has_assignment: folder.assignment_file().exists(),
    };
    send(&mut output, &hello).await?;

    loop {
        match receive(&mut input).await? {
            ToPod::Assign {
                assignment,
                archive_size,
            } => {
                accept_assignment(&folder, &assignment, archive_size, &mut input).await?;
            }
            ToPod::Follow { stored_units } => {
                stream_results(&folder, &stored_units, &mut output).await?;
            }
            ToPod::Release => return folder.mark_results_as_fetched(),
        }
    }
}

/// Receives the archive with the user's files that follows an assignment, and stores both in the pod's folder.
async fn accept_assignment(
    folder: &PodFolder,
    assignment: &Assignment,
    archive_size: u64,
    input: &mut (impl AsyncBufRead + Unpin),
) -> io::Result<()> {
    let is_already_assigned = folder.assignment_file().exists();
    if is_already_assigned {
        return Err(unexpected_message());
    }

    let archive = receive_archive(input, archive_size).await?;
    std::fs::create_dir_all(folder.inputs())?;
    tar::Archive::new(GzDecoder::new(archive)).unpack(folder.inputs())?;
    // The assignment is written last, because the supervisor starts the command as soon as it appears.
    write_json(&folder.assignment_file(), assignment)
}

/// Sends each result (delivery) of the pod's command as its file appears, and finally how the command has ended.
/// `stored_units` names the results that the user's machine already has, which are skipped.
async fn stream_results(
    folder: &PodFolder,
    stored_units: &[String],
    output: &mut (impl AsyncWrite + Unpin),
) -> io::Result<()> {
    let mut next_number = 0;
    let mut next_heartbeat = Instant::now();
    loop {
        // The end is read before the results. Otherwise a result that appears just before the end could be missed.
        let end: Option<CommandEnd> = read_json(&folder.command_end_file())?;

        while let Some(delivery) = read_json::<Delivery>(&folder.delivery_file(next_number))? {
            if !stored_units.contains(&delivery.unit) {
                send_result(output, delivery, &folder.archive_file(next_number)).await?;
            }
            next_number += 1;
        }
        if let Some(end) = end {
            return send(output, &FromPod::Ended { end }).await;
        }

        if Instant::now() >= next_heartbeat {
            send_heartbeat(output, folder).await?;
            next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn send_result(
    output: &mut (impl AsyncWrite + Unpin),
    delivery: Delivery,
    archive: &Path,
) -> io::Result<()> {
    let archive = File::open(archive).await?;
    let message = FromPod::Result {
        delivery,
        archive_size: archive.metadata().await?.len(),
    };
    send(output, &message).await?;
    send_archive(output, archive).await
}

/// Sends the command's last line of output, which also shows that the connection is alive.
async fn send_heartbeat(
    output: &mut (impl AsyncWrite + Unpin),
    folder: &PodFolder,
) -> io::Result<()> {
    let text = read_json(&folder.activity_file())?.unwrap_or_default();
    send(output, &FromPod::Activity { text }).await
}
