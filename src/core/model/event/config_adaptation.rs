//! How a test cluster differs from the user's configuration file. It has none of the file's addresses or secrets.

use serde::{Deserialize, Serialize};

use joinder_system::shell::quoted;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigAdaptation {
    /// As the user named it.
    pub file: String,
    /// The names of the settings that were replaced or left out.
    pub settings: Vec<String>,
    pub missing_files: Vec<MissingFile>,
}

/// A file that the configuration needs on the nodes, and that nobody has supplied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MissingFile {
    /// On the nodes.
    pub path: String,
    /// What was left out because of it, such as `--audit-policy-file`.
    pub settings: Vec<String>,
}

impl MissingFile {
    /// The flag that supplies the file, once the user has replaced `FROM`.
    pub fn volume_flag(&self) -> String {
        format!("--volume {}", quoted(&format!("FROM:{}", self.path)))
    }
}
