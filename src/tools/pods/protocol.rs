//! What a session and a pod say to each other: one JSON object per line. An archive follows its line as raw bytes.

use std::io;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::fs::File;
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use super::delivery::Delivery;
use joinder_run::split::Part;

/// A pod sends a message at least this often, so that a longer silence means a dead connection.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Returns joinder's version, with its commit if that is known. The user's machine and the pods must have the same
/// version, because both plan the same workflows.
pub(super) fn joinder_version() -> String {
    match joinder_run::build_info::commit() {
        Some(commit) => format!("{} ({commit})", env!("CARGO_PKG_VERSION")),
        None => env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// The run id and the seed. They are the same in all parts, and do not change when joinder attaches to the Job again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunIdentity {
    pub run_id: String,
    pub seed: u64,
}

/// What a pod has to do.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Assignment {
    pub identity: RunIdentity,
    pub part: Part,
    /// The user's command line, without the program.
    pub(super) arguments: Vec<String>,
    /// The user's files and folders of which the pod has copies.
    pub(super) sent_paths: Vec<PathBuf>,
    /// The one among them that `JOINDER_IMAGES` names.
    pub(super) image_list: Option<PathBuf>,
    /// The user's current folder.
    pub(super) current_dir: PathBuf,
    /// The results of work that need not be done again. Each command chooses its own format for them.
    pub earlier_results: Vec<String>,
}

/// How a pod's command has ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CommandEnd {
    pub(super) exit_code: u8,
    pub(super) last_output: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum FromPod {
    /// From `receive_binary.sh`. The response is a line with the binary's size, and then the binary.
    NeedsBinary { architecture: String },
    Hello {
        version: String,
        has_assignment: bool,
    },
    /// The command's last line of output.
    Activity { text: String },
    Result {
        delivery: Delivery,
        archive_size: u64,
    },
    /// Follows the last result.
    Ended { end: CommandEnd },
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub(super) enum ToPod {
    /// The archive has the user's files.
    Assign {
        assignment: Assignment,
        archive_size: u64,
    },
    /// Asks the pod to send all its results, except those of the units that are already stored.
    Follow { stored_units: Vec<String> },
    /// All results are stored, so the pod may end.
    Release,
}

/// Sends a message as one line of JSON.
pub(super) async fn send(
    stream: &mut (impl AsyncWrite + Unpin),
    message: &impl Serialize,
) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).await?;
    stream.flush().await
}

/// Receives a message as one line of JSON. Fails if the stream ends before the line does.
pub(super) async fn receive<T: DeserializeOwned>(
    stream: &mut (impl AsyncBufRead + Unpin),
) -> io::Result<T> {
    let mut line = String::new();
    stream.read_line(&mut line).await?;
    if !line.ends_with('\n') {
        return Err(connection_closed());
    }
    Ok(serde_json::from_str(&line)?)
}

pub(super) async fn send_archive(
    stream: &mut (impl AsyncWrite + Unpin),
    mut archive: File,
) -> io::Result<()> {
    tokio::io::copy(&mut archive, stream).await?;
    stream.flush().await
}

/// Copies the next `size` bytes of the stream into a temporary file, and returns the file, ready to be read from its
/// start.
pub(super) async fn receive_archive(
    stream: &mut (impl AsyncBufRead + Unpin),
    size: u64,
) -> io::Result<std::fs::File> {
    let mut file = File::from_std(tempfile::tempfile()?);
    let received_size = tokio::io::copy(&mut stream.take(size), &mut file).await?;
    if received_size < size {
        return Err(connection_closed());
    }

    file.flush().await?;
    let mut file = file.into_std().await;
    io::Seek::rewind(&mut file)?;
    Ok(file)
}

pub(super) fn unexpected_message() -> io::Error {
    io::Error::new(
        io::ErrorKind::InvalidData,
        "the other side has sent an unexpected message",
    )
}

fn connection_closed() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the connection was closed")
}
