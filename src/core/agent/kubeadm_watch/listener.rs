//! Passes the reports of all shims in the node on to the host.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use super::options::KubeadmFiles;
use super::report::{RUNTIME_DIR, SOCKET, ShimReport, UNTOUCHED_MARKER};
use super::unseen::{UnseenDetector, UnseenKubeadm};
use super::wrapped_files::KubeadmFile;
use crate::protocol::{CallResult, Responder};
use joinder_system::lock;
use joinder_system::wait::timeout;

const SEARCH_INTERVAL: Duration = Duration::from_millis(250);
/// For the last reports of a kubeadm that has just ended.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Reports each kubeadm that starts in this node, until `stop` is cancelled.
pub(crate) async fn watch_kubeadm(
    files: KubeadmFiles,
    responder: &Responder,
    stop: &CancellationToken,
) -> io::Result<()> {
    let listener = listen(files)?;
    // The first link to a file of the image copies it, which must not hold up the samplers.
    if let Err(error) = spawn_blocking(move || for_each_kubeadm(files, KubeadmFile::wrap)).await? {
        for_each_kubeadm(files, KubeadmFile::restore)?;
        return Err(error);
    }
    let watch = Watch {
        files,
        responder,
        detector: Mutex::new(UnseenDetector::new()),
    };
    responder.send(CallResult::WatchStarted);

    let result = watch.serve(listener, stop).await;
    for_each_kubeadm(files, KubeadmFile::restore)?;
    result
}

fn for_each_kubeadm(
    files: KubeadmFiles,
    action: fn(&KubeadmFile) -> io::Result<()>,
) -> io::Result<()> {
    if files == KubeadmFiles::Untouched {
        return Ok(());
    }
    KubeadmFile::find_all(Path::new("/"))
        .iter()
        .try_for_each(action)
}

fn listen(files: KubeadmFiles) -> io::Result<UnixListener> {
    fs::create_dir_all(RUNTIME_DIR)?;
    let _ = fs::remove_file(UNTOUCHED_MARKER);
    if files == KubeadmFiles::Untouched {
        fs::write(UNTOUCHED_MARKER, "")?;
    }

    let _ = fs::remove_file(SOCKET);
    let listener = UnixListener::bind(SOCKET)?;
    // Running kubeadm without root is a mistake worth recording.
    fs::set_permissions(SOCKET, Permissions::from_mode(0o666))?;
    Ok(listener)
}

struct Watch<'a> {
    files: KubeadmFiles,
    responder: &'a Responder,
    detector: Mutex<UnseenDetector>,
}

impl Watch<'_> {
    async fn serve(&self, listener: UnixListener, stop: &CancellationToken) -> io::Result<()> {
        let mut shims = FuturesUnordered::new();
        let mut searches = interval(SEARCH_INTERVAL);
        searches.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            tokio::select! {
                // Reports that have arrived come before a search or the end.
                biased;
                Some(()) = shims.next() => {}
                accepted = listener.accept() => shims.push(self.follow_shim(accepted?.0)),
                () = stop.cancelled() => break,
                _ = searches.tick() => {
                    // After an error, the detector reports that kubeadm.
                    let _ = for_each_kubeadm(self.files, KubeadmFile::wrap_if_installed);
                    self.report_ends_of_unseen();
                    self.report_unseen(lock(&self.detector).find_running());
                }
            }
        }

        drop(listener);
        let _ = timeout(DRAIN_TIMEOUT, shims.count()).await;
        self.report_ends_of_unseen();
        self.report_unseen(lock(&self.detector).find_trace());
        Ok(())
    }

    async fn follow_shim(&self, connection: UnixStream) {
        let mut lines = BufReader::new(connection).lines();
        let mut running_pid = None;

        while let Ok(Some(line)) = lines.next_line().await
            && let Ok(report) = serde_json::from_str::<ShimReport>(&line)
        {
            if let ShimReport::Started { pid, command, .. } = &report {
                running_pid = Some(*pid);
                lock(&self.detector).record_seen(*pid, command);
            }
            let Some(pid) = running_pid else { return };
            if matches!(report, ShimReport::Exited { .. }) {
                running_pid = None;
            }
            self.responder
                .send(CallResult::WatchedKubeadm { pid, report });
        }

        // The shim has got a SIGKILL that was meant for kubeadm.
        if let Some(pid) = running_pid {
            let _ = kill(Pid::from_raw(pid.cast_signed()), Signal::SIGKILL);
            let report = ShimReport::Exited { code: None };
            self.responder
                .send(CallResult::WatchedKubeadm { pid, report });
        }
    }

    fn report_ends_of_unseen(&self) {
        for unseen in lock(&self.detector).take_ended() {
            self.responder
                .send(CallResult::UnseenKubeadmEnded { unseen });
        }
    }

    fn report_unseen(&self, unseen: Option<UnseenKubeadm>) {
        if let Some(unseen) = unseen {
            self.responder.send(CallResult::UnseenKubeadm { unseen });
        }
    }
}
