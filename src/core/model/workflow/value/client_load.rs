//! The load of joinder's own clients.

use schemars::JsonSchema;
use serde::Deserialize;

use super::Size;
use joinder_system::wait::patience_factor;

/// Calls per second of a writer.
const DEFAULT_RATE: u32 = 10;
/// The same in a fast cluster. On two cores, the default load takes a fifth of a round's processor time.
const FAST_RATE: u32 = 5;
const DEFAULT_VALUE_SIZE: Size = Size(64);
const DEFAULT_PRELOAD_VALUE_SIZE: Size = Size(1 << 20);

/// The load from joinder's own clients, from the end of `init` on: one writer and one reader of etcd on each voter, and a writer and a
/// reader through the API server. Those two run on a control-plane node, and move to another if theirs stops or is cut off from etcd.
/// Each voter and each API server also has a watcher, and each API server is listed once a second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Load {
    /// Calls per second of each writer, 1 to 1000. Readers, and both clients of the API server, make a fifth of that. Default: 10, or 5 with `fast`,
    /// divided by `--patience`.
    pub rate: Option<u32>,
    /// The size of each value. Default: 64B.
    pub value_size: Option<Size>,
    /// Amount of data written to etcd before any node joins, up to 1GiB. Default: 0.
    pub preload: Option<Size>,
    /// The size of each value of `preload`, up to 1MiB. Kubernetes' objects have a few KiB. Default: 1MiB.
    pub preload_value_size: Option<Size>,
    /// Disables all clients.
    #[serde(default)]
    pub off: bool,
}

impl Load {
    /// Returns the calls per second of each etcd writer. The default is lower on a slow machine, where the writers
    /// would take processor time that the cluster needs.
    pub fn write_rate(&self) -> u32 {
        self.rate.unwrap_or(slowed_down(DEFAULT_RATE))
    }

    /// Switches to the lower default rate of a fast cluster. Does nothing if the workflow sets its own rate, or turns
    /// the clients off.
    pub fn lower_default_rate(&mut self) {
        if !self.off {
            self.rate.get_or_insert(slowed_down(FAST_RATE));
        }
    }

    /// Returns the calls per second of each etcd reader and each client of the API server: a fifth of the write rate,
    /// but at least 1.
    pub fn read_rate(&self) -> u32 {
        (self.write_rate() / 5).max(1)
    }

    /// `None` if nothing is written.
    pub fn effective_preload(&self) -> Option<Size> {
        self.preload.filter(|size| size.bytes() > 0)
    }

    pub fn effective_preload_value_size(&self) -> Size {
        self.preload_value_size
            .unwrap_or(DEFAULT_PRELOAD_VALUE_SIZE)
    }

    pub fn effective_value_size(&self) -> Size {
        self.value_size.unwrap_or(DEFAULT_VALUE_SIZE)
    }
}

/// Divides a rate by the factor of `--patience`, the flag for slow machines. The result is at least 1.
fn slowed_down(rate: u32) -> u32 {
    (rate / patience_factor()).max(1)
}
