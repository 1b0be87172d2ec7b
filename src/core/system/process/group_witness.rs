//! Tells a signal to joinder's process group from one to joinder alone, which the kernel does not.
//!
//! The witness is an idle child in the group. Its signals are blocked, so they wait until joinder asks for them.

use std::io::{self, Read, Write};
use std::process::Stdio;

use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::process::{Child, Command};

use crate::signal::FORWARDED_SIGNALS;

/// Under this name, joinder's binary must call [`serve_as_witness`]. `pkill joinder` does not match it.
pub const WITNESS_NAME: &str = "signal-witness";

pub(super) struct GroupWitness(Child);

impl GroupWitness {
    /// It ends when this is dropped, or joinder is killed.
    pub(super) fn start() -> io::Result<Self> {
        // A child inherits the mask, and so is never without it.
        let blocked = SigSet::from_iter(FORWARDED_SIGNALS);
        let usual_mask = blocked.thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
        let child = Command::new("/proc/self/exe")
            .arg0(WITNESS_NAME)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn();
        usual_mask.thread_set_mask()?;
        child.map(Self)
    }

    /// Whether the group has received this signal since the last call for it.
    pub(super) async fn has_received(&mut self, signal: Signal) -> io::Result<bool> {
        let (Some(questions), Some(answers)) = (&mut self.0.stdin, &mut self.0.stdout) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        questions.write_u8(signal as u8).await?;
        Ok(answers.read_u8().await? != 0)
    }
}

pub fn serve_as_witness() -> io::Result<()> {
    let mut answers = io::stdout().lock();
    for number in io::stdin().lock().bytes() {
        let signal = Signal::try_from(i32::from(number?))?;
        let pending =
            SignalFd::with_flags(&signal.into(), SfdFlags::SFD_NONBLOCK)?.read_signal()?;
        answers.write_all(&[u8::from(pending.is_some())])?;
        answers.flush()?;
    }
    Ok(())
}
