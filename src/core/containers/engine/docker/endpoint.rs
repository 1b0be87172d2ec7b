//! Chooses the engine as the `docker` program does, so that both show the same containers.

use std::fmt;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use serde_json::Value;
use sha2::{Digest, Sha256};
use thiserror::Error;

use crate::engine::error::{EngineError, EngineErrorKind};
use joinder_system::env;

/// The action in errors while connecting.
pub(super) const CONNECT_ACTION: &str = "reach the container engine at";

/// Docker's socket, and that of a Podman that runs as root.
const DEFAULT_SOCKETS: [&str; 2] = ["/var/run/docker.sock", "/run/podman/podman.sock"];
/// The name of Docker's built-in context, which has no file of its own.
const DEFAULT_CONTEXT: &str = "default";

/// The address of an engine, and why it was chosen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// Such as `unix:///var/run/docker.sock`.
    pub address: String,
    pub source: EndpointSource,
}

/// Where the address of an engine comes from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EndpointSource {
    /// The variable `DOCKER_HOST`.
    Variable,
    /// A context other than the default one.
    Context(Context),
    Default,
}

/// A selected context of the `docker` program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Context {
    name: String,
    /// Whether `DOCKER_CONTEXT` has selected it, and not `docker context use`.
    is_from_variable: bool,
}

/// Why the address of the selected context cannot be read.
#[derive(Debug, Error)]
enum ContextError {
    #[error("it does not exist")]
    Missing,
    #[error("cannot read {}: {source}", path.display())]
    Unreadable {
        path: PathBuf,
        source: std::io::Error,
    },
}

/// The environment variables and the configuration folder that decide which engine is used.
#[derive(Debug, Default)]
struct Settings {
    host: Option<String>,
    context_from_env: Option<String>,
    config_dir: Option<PathBuf>,
}

impl Endpoint {
    /// Chooses the engine as the `docker` program does: by the first of `DOCKER_HOST`, `DOCKER_CONTEXT`, the current context, and
    /// the default sockets.
    ///
    /// # Errors
    /// If the selected context cannot be read.
    pub fn choose() -> Result<Self, EngineError> {
        Settings {
            host: env::var("DOCKER_HOST"),
            context_from_env: env::var("DOCKER_CONTEXT"),
            config_dir: config_dir(),
        }
        .choose()
    }

    /// The path of the engine's Unix socket. For any other kind of address, the error says what to change.
    pub(super) fn socket_path(&self) -> Result<&str, EngineError> {
        self.address
            .strip_prefix("unix://")
            .ok_or_else(|| self.unsupported_address_error())
    }

    /// The error for an address that does not begin with `unix://`. Its hint says what to change.
    fn unsupported_address_error(&self) -> EngineError {
        if self.address.starts_with('/') {
            let message = "this is a path, not an address".to_owned();
            let hint = format!("write it as unix://{}", self.address);
            return self.error(EngineErrorKind::Other, message).with_hint(hint);
        }

        let remedy = match &self.source {
            EndpointSource::Context(context) => context.command_to_select_default(),
            EndpointSource::Variable | EndpointSource::Default => "unset DOCKER_HOST",
        };
        let message =
            "only unix:// sockets are supported, because nodes must share joinder's clock";
        let hint =
            format!("run joinder on the engine's machine, or use this machine's engine: {remedy}");
        self.error(EngineErrorKind::Other, message.to_owned())
            .with_hint(hint)
    }

    /// Builds the error for a failed connection to this engine. If a Docker context has selected the engine, the error names that
    /// context, because the user may have forgotten it.
    pub(super) fn error(&self, kind: EngineErrorKind, message: String) -> EngineError {
        let target = if matches!(self.source, EndpointSource::Context(_)) {
            self.to_string()
        } else {
            self.address_without_user()
        };
        EngineError::new(kind, message).with_action(CONNECT_ACTION, &target)
    }

    /// Converts the error from opening the engine's socket into one whose hint says what to do.
    pub(super) fn connect_error(&self, error: &std::io::Error) -> EngineError {
        if error.kind() == ErrorKind::PermissionDenied {
            return self.error(EngineErrorKind::Denied, error.to_string());
        }

        match &self.source {
            EndpointSource::Context(context) => {
                // The general hint for an unreachable engine does not mention contexts, so this error gets its own.
                let command = context.command_to_select_default();
                let hint = format!("start that engine, or use the default one: {command}");
                self.error(EngineErrorKind::Unreachable, error.to_string())
                    .with_hint(hint)
            }
            EndpointSource::Variable | EndpointSource::Default => {
                self.error(EngineErrorKind::Unreachable, error.to_string())
            }
        }
    }

    /// The address for messages: without the `user:password@` that a remote address may have.
    fn address_without_user(&self) -> String {
        if let Some((scheme, rest)) = self.address.split_once("://")
            && scheme != "unix"
            && let Some((_user, host)) = rest.rsplit_once('@')
        {
            return format!("{scheme}://{host}");
        }
        self.address.clone()
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address_without_user();
        match &self.source {
            EndpointSource::Variable => write!(f, "{address} (from DOCKER_HOST)"),
            EndpointSource::Context(context) => write!(f, "{address} (from {context})"),
            EndpointSource::Default => write!(f, "{address} (the default)"),
        }
    }
}

impl Context {
    /// The command that selects the default context.
    fn command_to_select_default(&self) -> &'static str {
        if self.is_from_variable {
            "export DOCKER_CONTEXT=default"
        } else {
            "docker context use default"
        }
    }

    /// Reads the engine's address from this context's `meta.json`. Returns `None` if the file has no address.
    ///
    /// The `docker` program keeps that file in a folder that is named after the SHA-256 of the context's name.
    fn read_address(&self, config_dir: Option<&Path>) -> Result<Option<String>, ContextError> {
        let config_dir = config_dir.ok_or(ContextError::Missing)?;
        let name_hash = Sha256::digest(&self.name);
        let path = config_dir.join(format!("contexts/meta/{name_hash:x}/meta.json"));

        match read_json(&path) {
            Ok(meta) => Ok(non_empty_text(&meta["Endpoints"]["docker"]["Host"])),
            Err(source) if source.kind() == ErrorKind::NotFound => Err(ContextError::Missing),
            Err(source) => Err(ContextError::Unreadable { path, source }),
        }
    }

    fn explain_error(&self, error: &ContextError) -> EngineError {
        let hint = format!(
            "choose one of `docker context ls`, or use the default engine: {}",
            self.command_to_select_default()
        );
        EngineError::new(EngineErrorKind::Other, error.to_string())
            .with_action("use", &self.to_string())
            .with_hint(hint)
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_from_variable {
            write!(f, "the Docker context {:?} in DOCKER_CONTEXT", self.name)
        } else {
            write!(f, "the current Docker context {:?}", self.name)
        }
    }
}

impl Settings {
    /// Chooses the engine that `DOCKER_HOST` names, or else that of the selected Docker context, or else the default one.
    fn choose(self) -> Result<Endpoint, EngineError> {
        if let Some(address) = self.host {
            return Ok(Endpoint {
                address,
                source: EndpointSource::Variable,
            });
        }

        let Some(context) = self.selected_context() else {
            return Ok(Endpoint {
                address: default_address(),
                source: EndpointSource::Default,
            });
        };
        let address = context
            .read_address(self.config_dir.as_deref())
            .map_err(|error| context.explain_error(&error))?;
        Ok(Endpoint {
            address: address.unwrap_or_else(default_address),
            source: EndpointSource::Context(context),
        })
    }

    /// Returns the Docker context that is selected by `DOCKER_CONTEXT`, or else by `docker context use`. Returns
    /// `None` if no context is selected, or if the selected one is the default context.
    fn selected_context(&self) -> Option<Context> {
        let name = self
            .context_from_env
            .clone()
            .or_else(|| self.context_from_config_file())?;
        if name == DEFAULT_CONTEXT {
            return None;
        }
        Some(Context {
            name,
            is_from_variable: self.context_from_env.is_some(),
        })
    }

    /// The name that `docker context use` has stored. A configuration that cannot be read is ignored, as `docker` does.
    fn context_from_config_file(&self) -> Option<String> {
        let config = read_json(&self.config_dir.as_ref()?.join("config.json")).ok()?;
        non_empty_text(&config["currentContext"])
    }
}

/// The folder with the settings of the `docker` program.
pub(super) fn config_dir() -> Option<PathBuf> {
    if let Some(dir) = env::var("DOCKER_CONFIG") {
        return Some(dir.into());
    }
    let home = env::var("HOME")?;
    Some(Path::new(&home).join(".docker"))
}

/// Returns the address of the first default socket that exists. If no socket exists, returns the address of Docker's.
fn default_address() -> String {
    let socket = DEFAULT_SOCKETS
        .into_iter()
        .find(|socket| Path::new(socket).exists());
    format!("unix://{}", socket.unwrap_or(DEFAULT_SOCKETS[0]))
}

fn read_json(path: &Path) -> std::io::Result<Value> {
    Ok(serde_json::from_slice(&std::fs::read(path)?)?)
}

fn non_empty_text(value: &Value) -> Option<String> {
    value
        .as_str()
        .filter(|text| !text.is_empty())
        .map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Where and what `docker context create desktop-linux` writes.
    const DESKTOP_DIR: &str =
        "contexts/meta/fe9c6bd7a66301f49ca9b6a70b217107cd1284598bfc254700c989b916da791e";
    const DESKTOP: &str = r#"{"Name":"desktop-linux","Metadata":{},"Endpoints":{"docker":{"Host":"unix:///d.sock","SkipTLSVerify":false}}}"#;
    const DESKTOP_IS_CURRENT: &str = r#"{"auths":{},"currentContext":"desktop-linux"}"#;

    fn choose(
        host: Option<&str>,
        context: Option<&str>,
        config: &str,
        meta: &str,
    ) -> Result<Endpoint, EngineError> {
        let dir = tempfile::tempdir().expect("a folder");
        fs::create_dir_all(dir.path().join(DESKTOP_DIR)).expect("made");
        fs::write(dir.path().join(DESKTOP_DIR).join("meta.json"), meta).expect("written");
        fs::write(dir.path().join("config.json"), config).expect("written");

        Settings {
            host: host.map(str::to_owned),
            context_from_env: context.map(str::to_owned),
            config_dir: Some(dir.path().into()),
        }
        .choose()
    }

    #[test]
    fn the_host_wins_over_the_variable_and_that_over_the_current_context() {
        let default = format!("{} (the default)", default_address());

        for (host, context, config, expected) in [
            (
                Some("unix:///h.sock"),
                Some("none"),
                DESKTOP_IS_CURRENT,
                "unix:///h.sock (from DOCKER_HOST)",
            ),
            (
                None,
                Some("desktop-linux"),
                "{}",
                r#"unix:///d.sock (from the Docker context "desktop-linux" in DOCKER_CONTEXT)"#,
            ),
            (
                None,
                None,
                DESKTOP_IS_CURRENT,
                r#"unix:///d.sock (from the current Docker context "desktop-linux")"#,
            ),
            (None, Some("default"), DESKTOP_IS_CURRENT, &default),
            (None, None, r#"{"currentContext":""}"#, &default),
            (None, None, "no JSON", &default),
        ] {
            let endpoint = choose(host, context, config, DESKTOP).unwrap();
            assert_eq!(endpoint.to_string(), expected);
        }

        assert_eq!(
            Settings::default().choose().expect("chosen").to_string(),
            default
        );
    }

    #[test]
    fn a_context_that_cannot_be_read_is_not_replaced_by_another_engine() {
        let missing = choose(None, Some("colima"), "{}", DESKTOP)
            .expect_err("missing")
            .to_string();
        assert!(
            missing.starts_with(
                "cannot use the Docker context \"colima\" in DOCKER_CONTEXT: it does not exist\n"
            ),
            "{missing}"
        );
        assert!(
            missing.ends_with("export DOCKER_CONTEXT=default"),
            "{missing}"
        );

        let damaged = choose(None, None, DESKTOP_IS_CURRENT, "{")
            .expect_err("damaged")
            .to_string();
        assert!(
            damaged.contains("/meta.json: ") && damaged.ends_with("docker context use default"),
            "{damaged}"
        );
    }

    #[test]
    fn a_remote_engine_is_refused_without_showing_its_user() {
        let meta = DESKTOP.replace("unix:///d.sock", "ssh://me:secret@builder.test");
        let endpoint = choose(None, None, DESKTOP_IS_CURRENT, &meta).expect("chosen");

        let error = endpoint.socket_path().expect_err("remote").to_string();
        assert!(error.contains("at ssh://builder.test (from the current Docker context \"desktop-linux\"): only unix://"), "{error}");
        assert!(error.ends_with("docker context use default"), "{error}");
    }

    #[test]
    fn a_path_without_a_scheme_is_refused_with_the_right_spelling() {
        let endpoint = choose(Some("/h.sock"), None, "{}", DESKTOP).expect("chosen");

        let error = endpoint.socket_path().expect_err("no scheme");

        assert_eq!(error.hint(), Some("write it as unix:///h.sock"));
    }
}
