//! SIGINT, SIGTERM and SIGHUP stop the program: the first one softly, the second one hard. A SIGHUP never counts as the second, since a
//! closed terminal sends it twice, once through its shell.

use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use super::stop::Stop;

/// The signal that stopped the program first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Caught {
    /// SIGINT: exit code 130.
    Interrupt,
    /// SIGTERM or SIGHUP: exit code 143.
    Terminate,
}

/// Installed signal handlers. From then on, a signal only has an effect through [`Handlers::listen`].
pub struct Handlers {
    int: Signal,
    term: Signal,
    hup: Signal,
}

impl Handlers {
    /// Installs the handlers. Call this before starting anything that needs a clean-up.
    ///
    /// # Errors
    /// If the system refuses.
    pub fn install() -> std::io::Result<Self> {
        Ok(Self {
            int: signal(SignalKind::interrupt())?,
            term: signal(SignalKind::terminate())?,
            hup: signal(SignalKind::hangup())?,
        })
    }

    /// Turns signals into stops while it is polled. The first signal is stored in `caught`.
    pub async fn listen(self, stop: Stop, caught: watch::Sender<Option<Caught>>) {
        let Self {
            mut int,
            mut term,
            mut hup,
        } = self;
        loop {
            let (which, again) = tokio::select! {
                _ = int.recv() => (Caught::Interrupt, true),
                _ = term.recv() => (Caught::Terminate, true),
                _ = hup.recv() => (Caught::Terminate, false),
            };
            if caught.borrow().is_none() {
                caught.send_replace(Some(which));
            }
            if !stop.soft.is_cancelled() {
                stop.soft.cancel();
            } else if again && stop.hard.is_cancelled() {
                stop.last.cancel();
            } else if again {
                stop.hard.cancel();
            }
        }
    }
}
