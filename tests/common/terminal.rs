//! A pseudo-terminal, which several test programs include by its path.

use std::fs::File;
use std::io::{Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::process::{Child, Command};

use nix::fcntl::OFlag;
use nix::pty::{PtyMaster, grantpt, posix_openpt, ptsname_r, unlockpt};

/// A program in a terminal of its own, as in a window or over SSH.
pub(crate) struct Terminal {
    master: PtyMaster,
    program: Child,
}

impl Terminal {
    /// Starts the program of `command` with its arguments, directory and variables, and no other variables.
    pub(crate) fn start(command: &Command) -> Self {
        let master =
            posix_openpt(OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_CLOEXEC).expect("a terminal");
        grantpt(&master).expect("granted");
        unlockpt(&master).expect("unlocked");
        let open_device = || {
            let mut options = File::options();
            options
                .read(true)
                .write(true)
                .custom_flags(OFlag::O_NOCTTY.bits());
            options
                .open(ptsname_r(&master).expect("a name"))
                .expect("opened")
        };

        let variables = command
            .get_envs()
            .filter_map(|(name, value)| Some((name, value?)));
        let program = Command::new("/usr/bin/setsid")
            .arg("--ctty")
            .arg(command.get_program())
            .args(command.get_args())
            .current_dir(command.get_current_dir().expect("a directory"))
            .env_clear()
            .envs(variables)
            .env("TERM", "xterm")
            .stdin(open_device())
            .stdout(open_device())
            .stderr(open_device())
            .spawn()
            .expect("setsid starts");
        Self { master, program }
    }

    /// Panics if the program ends without having printed `text`.
    pub(crate) fn read_until(&mut self, text: &str) {
        let mut printed = Vec::new();
        let mut buffer = [0; 4096];
        while !String::from_utf8_lossy(&printed).contains(text) {
            let length = self.master.read(&mut buffer).unwrap_or_default();
            assert!(
                length > 0,
                "{text:?} is not in:\n{}",
                String::from_utf8_lossy(&printed)
            );
            printed.extend_from_slice(&buffer[..length]);
        }
    }

    #[allow(dead_code, reason = "not every test program needs it")]
    pub(crate) fn type_keys(&mut self, keys: &str) {
        self.master.write_all(keys.as_bytes()).expect("typed");
    }

    /// What is printed until all processes have closed the terminal, and the program's exit code.
    #[allow(dead_code, reason = "not every test program needs it")]
    pub(crate) fn read_to_end(mut self) -> (Vec<u8>, Option<i32>) {
        let mut printed = Vec::new();
        // The end is an error, EIO.
        let _ = self.master.read_to_end(&mut printed);
        (printed, self.program.wait().expect("ends").code())
    }

    /// Closes the terminal, and waits for the program's exit code.
    pub(crate) fn close(mut self) -> Option<i32> {
        drop(self.master);
        self.program.wait().expect("ends").code()
    }
}
