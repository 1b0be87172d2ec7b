//! The releases of joinder that have added scenarios.

use serde::{Deserialize, Serialize};

/// The file of accepted changes identifies a change by its scenarios, so those of a release stay as they are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Release {
    #[default]
    V0_4,
    V0_5,
    V0_6,
}
