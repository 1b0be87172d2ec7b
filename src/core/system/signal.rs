//! SIGINT, SIGTERM and SIGHUP stop the program: the first one softly, the second one hard. A SIGHUP never counts as the second, since a
//! closed terminal sends it twice, once through its shell.

use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use super::stop::Stop;

/// What joinder passes on to a program in whose place it was started.
pub const FORWARDED_SIGNALS: [nix::sys::signal::Signal; 6] =
    [SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2];
/// A shell reports a signal as this plus its number.
pub const SIGNAL_EXIT_BASE: i32 = 128;

/// The signal that stopped the program first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaughtSignal {
    /// SIGINT: exit code 130.
    Interrupt,
    /// SIGTERM or SIGHUP: exit code 143.
    Terminate,
}

impl CaughtSignal {
    fn from_kind(kind: SignalKind) -> Self {
        if kind == SignalKind::interrupt() {
            Self::Interrupt
        } else {
            Self::Terminate
        }
    }
}

/// Installed signal handlers. From then on, a signal only has an effect through [`Self::listen`].
pub struct SignalHandlers {
    interrupt: Signal,
    terminate: Signal,
    /// `None` under `nohup`.
    hangup: Option<Signal>,
}

impl SignalHandlers {
    /// Call this before starting anything that needs a clean-up.
    pub fn install() -> std::io::Result<Self> {
        Ok(Self {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: (!is_ignored(SIGHUP))
                .then(|| signal(SignalKind::hangup()))
                .transpose()?,
        })
    }

    /// Turns signals such as Ctrl-C into stop requests, and never returns. The first signal is published in
    /// `first_signal`, and requests the soft stop, which ends the work but lets the clean-up run. The second requests
    /// the hard stop, which ends the clean-up too.
    pub async fn listen(mut self, stop: Stop, first_signal: watch::Sender<Option<CaughtSignal>>) {
        loop {
            let kind = self.next_signal().await;
            if first_signal.borrow().is_none() {
                first_signal.send_replace(Some(CaughtSignal::from_kind(kind)));
            }

            if !stop.soft.is_cancelled() {
                stop.soft.cancel();
                continue;
            }
            // A closed terminal sends SIGHUP twice, which must not end the clean-up.
            if kind == SignalKind::hangup() {
                continue;
            }
            request_harder_stop(&stop);
        }
    }

    async fn next_signal(&mut self) -> SignalKind {
        tokio::select! {
            _ = self.interrupt.recv() => SignalKind::interrupt(),
            _ = self.terminate.recv() => SignalKind::terminate(),
            Some(()) = async { self.hangup.as_mut()?.recv().await } => SignalKind::hangup(),
        }
    }
}

/// Whether joinder's caller ignores the signal, as `nohup` does. A handler would end that, also for the programs that joinder starts.
pub(crate) fn is_ignored(signal: nix::sys::signal::Signal) -> bool {
    let status = procfs::process::Process::myself().and_then(|process| process.status());
    status.is_ok_and(|status| status.sigign & (1 << (signal as i32 - 1)) != 0)
}

/// Requests the next level after the soft stop: first `hard`, and if that was requested already, `after_hard`.
fn request_harder_stop(stop: &Stop) {
    if stop.hard.is_cancelled() {
        stop.after_hard.cancel();
    } else {
        stop.hard.cancel();
    }
}
