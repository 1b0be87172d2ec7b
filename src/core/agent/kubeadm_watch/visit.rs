//! Watches kubeadm in a node that another process has created, and leaves the node as it was.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::{fs, io};

use tokio_util::sync::CancellationToken;

use super::listener::watch_kubeadm;
use super::options::Visit;
use super::report::{RUNTIME_DIR, SOCKET};
use super::wrapped_files::remove_unused_real_binaries;
use crate::PROGRAM_PATH;
use crate::protocol::Responder;

pub(crate) async fn visit_node(
    visit: Visit,
    responder: &Responder,
    stop: &CancellationToken,
) -> io::Result<()> {
    if visit.yields_to_other_watch && UnixStream::connect(SOCKET).is_ok() {
        return Err(io::Error::other("another joinder watches it"));
    }
    let result = watch_kubeadm(visit.kubeadm_files, responder, stop).await;

    // A script that could not be replaced needs the real binary and the agent.
    remove_unused_real_binaries(Path::new("/"))?;
    let _ = fs::remove_dir_all(RUNTIME_DIR);
    if visit.removes_agent {
        fs::remove_file(PROGRAM_PATH)?;
    }
    result
}
