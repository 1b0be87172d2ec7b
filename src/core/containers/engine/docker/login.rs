//! The credentials that `docker login` has stored for a registry, in `config.json` or with a credential helper.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bollard::auth::DockerCredentials as ApiCredentials;
use docker_credential::{CredentialRetrievalError, DockerCredential as StoredCredential};
use http::{HeaderValue, Request};
use thiserror::Error;
use tokio::sync::oneshot;

use joinder_system::secret;
use joinder_system::wait::timeout;

/// The name under which `docker login` stores the credentials for Docker Hub.
const DOCKER_HUB: &str = "https://index.docker.io/v1/";
/// A helper may wait for a passphrase that nobody types.
const HELPER_TIMEOUT: Duration = Duration::from_secs(20);
/// What helpers print if they work, but have nothing for a registry.
const HELPER_HAS_NOTHING: &str = "credentials not found";

/// Why stored credentials cannot be used. The messages never quote a file or a helper's output, which may contain
/// secrets.
#[derive(Debug, Error)]
pub(super) enum LoginError {
    #[error("{} cannot be read: {source}", path.display())]
    Config { path: PathBuf, source: ConfigError },
    #[error("the credential helper in {} cannot be started", .0.display())]
    HelperMissing(PathBuf),
    #[error("the credential helper in {} has failed", .0.display())]
    HelperFailed(PathBuf),
    #[error("the credential helper in {} does not answer", .0.display())]
    HelperTimeout(PathBuf),
}

/// What is wrong with Docker's `config.json`.
#[derive(Debug, Error)]
pub(super) enum ConfigError {
    #[error(transparent)]
    Io(io::Error),
    #[error("it is not valid JSON: {0}")]
    Syntax(#[source] serde_json::Error),
    #[error("auths, credsStore or credHelpers is not in the form that `docker login` writes")]
    Structure,
    #[error("the login for this registry is damaged")]
    DamagedLogin,
}

impl ConfigError {
    /// Works out what is wrong with the `contents` of a `config.json` that the crate `docker_credential` has
    /// rejected. That crate gives no reason itself.
    fn diagnose(contents: &[u8]) -> Self {
        // Any JSON fits a `Value`, so an error can only be about syntax. Such an error gives a position and never
        // quotes a password.
        match serde_json::from_slice::<serde_json::Value>(contents) {
            Ok(_) => Self::Structure,
            Err(error) => Self::Syntax(error),
        }
    }

    fn in_file(self, path: PathBuf) -> LoginError {
        LoginError::Config { path, source: self }
    }
}

/// A registry, by the name under which its credentials are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Registry(String);

impl Registry {
    /// The registry that an image is pulled from: the host at the start of its name, or else Docker Hub.
    pub(super) fn for_image(image: &str) -> Self {
        let name = match image.split_once('/') {
            Some(("docker.io" | "index.docker.io", _)) => DOCKER_HUB,
            Some((first_part, _)) if is_registry_host(first_part) => first_part,
            _ => DOCKER_HUB,
        };
        Self(name.to_owned())
    }

    fn name(&self) -> &str {
        &self.0
    }

    pub(super) fn login_command(&self) -> String {
        if self.name() == DOCKER_HUB {
            "docker login".to_owned()
        } else {
            format!("docker login {}", self.name())
        }
    }

    /// Looks up what `docker login` has stored for this registry, which may run a credential helper. `None` if the user is not
    /// logged in.
    pub(super) async fn credentials(
        &self,
        config_dir: &Path,
    ) -> Result<Option<ApiCredentials>, LoginError> {
        let config_path = config_dir.join("config.json");
        let (sender, receiver) = oneshot::channel();

        // A credential helper may hang. It runs on a plain thread, because tokio would wait for one of its own
        // blocking threads when the program exits.
        let registry = self.clone();
        let path = config_path.clone();
        std::thread::spawn(move || {
            // Sending fails if the timeout below has passed.
            let _ = sender.send(registry.read_credentials(path));
        });

        match timeout(HELPER_TIMEOUT, receiver).await {
            Ok(Ok(credentials)) => credentials,
            _ => Err(LoginError::HelperTimeout(config_path)),
        }
    }

    /// Reads this registry's credentials from Docker's `config.json`, or from the credential helper that the file names. Blocks
    /// while the helper runs. `None` if the user is not logged in.
    fn read_credentials(&self, config_path: PathBuf) -> Result<Option<ApiCredentials>, LoginError> {
        let contents = match fs::read(&config_path) {
            Ok(contents) => contents,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(ConfigError::Io(error).in_file(config_path)),
        };

        match docker_credential::get_credential_from_reader(contents.as_slice(), self.name()) {
            Ok(credential) => Ok(Some(self.to_api_credentials(credential))),
            Err(error) if means_not_logged_in(&error) => Ok(None),
            Err(error) => Err(explain_error(&error, config_path, &contents)),
        }
    }

    /// Converts a stored credential for Docker's API. Also registers its secrets, so that they are masked in all output.
    fn to_api_credentials(&self, credential: StoredCredential) -> ApiCredentials {
        let only_server = ApiCredentials {
            serveraddress: Some(self.name().to_owned()),
            ..ApiCredentials::default()
        };

        match credential {
            StoredCredential::IdentityToken(token) => {
                secret::remember(&token);
                ApiCredentials {
                    identitytoken: Some(token),
                    ..only_server
                }
            }
            StoredCredential::UsernamePassword(user, password) => {
                secret::remember(&password);
                secret::remember(&format!("{user}:{password}"));
                ApiCredentials {
                    username: Some(user),
                    password: Some(password),
                    ..only_server
                }
            }
        }
    }
}

fn means_not_logged_in(error: &CredentialRetrievalError) -> bool {
    match error {
        CredentialRetrievalError::NoCredentialConfigured => true,
        CredentialRetrievalError::HelperFailure { stdout, .. } => {
            stdout.contains(HELPER_HAS_NOTHING)
        }
        _ => false,
    }
}

/// Converts an error of the crate `docker_credential` about the `config.json` that has these `contents`.
fn explain_error(
    error: &CredentialRetrievalError,
    config_path: PathBuf,
    contents: &[u8],
) -> LoginError {
    match error {
        CredentialRetrievalError::HelperCommunicationError => {
            LoginError::HelperMissing(config_path)
        }
        CredentialRetrievalError::HelperFailure { .. }
        | CredentialRetrievalError::MalformedHelperResponse => {
            LoginError::HelperFailed(config_path)
        }
        CredentialRetrievalError::ConfigReadError => {
            ConfigError::diagnose(contents).in_file(config_path)
        }
        _ => ConfigError::DamagedLogin.in_file(config_path),
    }
}

/// Returns whether the part of an image's name before the first slash is the host of a registry, rather than a user
/// of Docker Hub.
fn is_registry_host(first_part: &str) -> bool {
    first_part == "localhost"
        || first_part.contains(['.', ':'])
        || first_part.contains(char::is_uppercase)
}

/// Re-encodes the registry credentials in a request as URL-safe base64.
///
/// The client library bollard writes standard base64, but the engine reads the URL-safe form and ignores a header
/// that it cannot decode. The two forms differ for passwords that contain `~`, `?` or `>`.
pub(super) fn correct_auth_header<B>(mut request: Request<B>) -> Request<B> {
    if let Some(header) = request.headers_mut().get_mut("x-registry-auth")
        && let Ok(text) = header.to_str()
        && let Ok(corrected) = HeaderValue::from_str(&text.replace('+', "-").replace('/', "_"))
    {
        *header = corrected;
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_registry_is_read_from_the_name_of_an_image() {
        for (image, registry) in [
            ("debian:12", DOCKER_HUB),
            ("kindest/node:v1.36.4@sha256:0", DOCKER_HUB),
            ("docker.io/kindest/node", DOCKER_HUB),
            ("mirror.test/kindest/node", "mirror.test"),
            ("mirror:5000/node", "mirror:5000"),
            ("localhost/node", "localhost"),
            ("[::1]:5000/node", "[::1]:5000"),
        ] {
            assert_eq!(Registry::for_image(image).0, registry, "{image}");
        }
    }

    #[test]
    fn the_error_says_why_the_configuration_cannot_be_read_without_quoting_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config.json");
        let registry = Registry::for_image("r.test/node");

        for (contents, reason) in [
            (
                "{\n\"auths\": s3cret",
                "it is not valid JSON: expected value at line 2",
            ),
            (
                r#"{"auths": "s3cret"}"#,
                "auths, credsStore or credHelpers is not",
            ),
            (
                r#"{"auths": {"r.test": {"auth": "s3cret!"}}}"#,
                "the login for this registry is damaged",
            ),
        ] {
            fs::write(&path, contents).unwrap();

            let error = registry
                .read_credentials(path.clone())
                .unwrap_err()
                .to_string();

            assert!(
                error.contains(&format!("config.json cannot be read: {reason}")),
                "{error}"
            );
            assert!(!error.contains("s3cret"), "{error}");
        }

        let error = registry.read_credentials(dir.path().into()).unwrap_err();
        assert!(error.to_string().contains("Is a directory"), "{error}");
    }
}
