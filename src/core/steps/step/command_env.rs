//! The environment of a command on this machine, in which clients of Kubernetes reach the test cluster and not the caller's.

use std::path::Path;
use std::{fs, io};

use tempfile::TempDir;

use super::CaseContext;
use super::command_kubeconfig::server_url;
use joinder_system::env;
use joinder_system::file::write_atomic;

const SUDO_WRAPPER: &str = include_str!("shell/sudo.sh");
/// Ansible's `kubernetes.core` and Terraform prefer these to `KUBECONFIG`.
const KUBECONFIG_VARIABLES: [&str; 2] = ["K8S_AUTH_KUBECONFIG", "KUBE_CONFIG_PATH"];
/// Those two and Helm prefer these to any kubeconfig.
const SERVER_VARIABLES: [&str; 3] = ["HELM_KUBEAPISERVER", "K8S_AUTH_HOST", "KUBE_HOST"];

pub(super) struct CommandEnv {
    /// Includes the workflow's `env`. Of two values, the later one counts.
    variables: Vec<(String, String)>,
    /// Holds the files that the variables name.
    dir: TempDir,
}

impl CommandEnv {
    pub(super) fn new(context: &CaseContext) -> io::Result<Self> {
        let mut command_env = Self {
            variables: context.env.clone(),
            dir: tempfile::tempdir()?,
        };

        let bin = command_env.dir().join("bin");
        fs::create_dir(&bin)?;
        command_env.wrap_command("sudo", SUDO_WRAPPER)?;
        if command_env.effective_value("PATH").is_some() {
            command_env.prepend_directory("PATH", &bin);
        }
        Ok(command_env)
    }

    pub(super) fn variables(&self) -> &[(String, String)] {
        &self.variables
    }

    pub(super) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Replaces each inherited variable that selects a cluster.
    pub(super) fn use_kubeconfig(&mut self, kubeconfig: &Path, context: &CaseContext) {
        let path = kubeconfig.display().to_string();
        self.set_default("KUBECONFIG", &path);

        let is_inherited = |name: &&str| env::var(name).is_some();
        for name in KUBECONFIG_VARIABLES.into_iter().filter(is_inherited) {
            self.set_default(name, &path);
        }
        for name in SERVER_VARIABLES.into_iter().filter(is_inherited) {
            self.set_default(name, &server_url(context));
        }
    }

    /// Puts the script first on `PATH`, if this machine has the command of that name.
    pub(super) fn wrap_command(&self, name: &str, script: &str) -> io::Result<()> {
        let search_path = self.effective_value("PATH").unwrap_or_default();
        let mut directories = search_path.split(':').map(Path::new);
        if !directories.any(|directory| directory.join(name).is_file()) {
            return Ok(());
        }
        write_atomic(&self.dir().join("bin").join(name), script.as_bytes(), 0o755)
    }

    /// The workflow's `env` overrides this value.
    pub(super) fn set_default(&mut self, name: &str, value: &str) {
        self.variables
            .insert(0, (name.to_owned(), value.to_owned()));
    }

    pub(super) fn prepend_directory(&mut self, name: &str, directory: &Path) {
        let mut directories = vec![directory.display().to_string()];
        directories.extend(self.effective_value(name));
        self.variables
            .push((name.to_owned(), directories.join(":")));
    }

    fn effective_value(&self, name: &str) -> Option<String> {
        match self.variables.iter().rfind(|(other, _)| other == name) {
            Some((_, value)) => Some(value.clone()),
            None => env::var(name),
        }
    }
}
