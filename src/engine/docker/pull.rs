//! Pulls an image, with the user's credentials if there are any.

use std::collections::BTreeMap;
use std::time::Duration;

use bollard::auth::DockerCredentials;
use bollard::models::CreateImageInfo;
use bollard::query_parameters::CreateImageOptions;
use futures_util::TryStreamExt;
use tokio::time::{Instant, sleep_until};

use super::login::Registry;
use super::{DockerEngine, failed};
use crate::engine::api::{Fault, Pulling, Result, RuntimeError};
use crate::sys::clock::human;
use crate::sys::secret::mask;
use crate::sys::wait::extended;

/// How long a download may go without new data.
const IDLE_TIMEOUT: Duration = Duration::from_mins(3);

/// Parts of the engine's message, in lower case, if a registry wants another login. The status is 404 or 500 for all of them.
const REFUSALS: [&str; 8] = [
    "unauthorized",
    "denied",
    "403 forbidden",
    "authentication required",
    "authorization failed",
    "no basic auth credentials",
    "toomanyrequests",
    "429 too many requests",
];

type OnProgress<'a> = dyn FnMut(Pulling) + Send + 'a;

impl DockerEngine {
    /// Neither an expired login nor a broken credential helper keeps a public image from being pulled.
    pub(super) async fn pull_with_login(
        &self,
        name: &str,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let registry = Registry::of_image(name);
        let credentials = match &self.config_dir {
            Some(dir) => registry.credentials(dir).await,
            None => Ok(None),
        };

        let login_problem = match credentials {
            Ok(Some(credentials)) => match self.pull_as(name, Some(credentials), on_progress).await
            {
                Err(error) if is_refusal(&error) => {
                    format!("with your login: {}", mask(&error.said))
                }
                result => return result,
            },
            Ok(None) => "you are not logged in".to_owned(),
            Err(error) => error.to_string(),
        };

        match self.pull_as(name, None, on_progress).await {
            Err(error) if is_refusal(&error) => {
                let message = format!(
                    "{} ({login_problem}; to log in: {})",
                    error.said,
                    registry.login_command()
                );
                Err(failed(Fault::NotFound, message))
            }
            result => result,
        }
    }

    async fn pull_as(
        &self,
        name: &str,
        credentials: Option<DockerCredentials>,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let options = CreateImageOptions {
            from_image: Some(with_tag(name)),
            ..Default::default()
        };
        let mut messages = self.api.create_image(Some(options), None, credentials);
        let mut layers = Layers::new();

        loop {
            // if a registry stops in the middle of a layer, Docker waits, and some versions report the same number of bytes again and again
            let message = tokio::select! {
                message = messages.try_next() => message?,
                () = sleep_until(layers.last_change + extended(IDLE_TIMEOUT)), if layers.wait_for_registry() => {
                    return Err(failed(Fault::Late, format!("no data for {}", human(extended(IDLE_TIMEOUT)))));
                }
            };
            let Some(message) = message else {
                return Ok(());
            };

            layers.update_status(&message);
            if let Some(progress) = layers.update_bytes(message) {
                on_progress(progress);
            }
        }
    }
}

/// The state of a pull, from the engine's messages.
struct Layers {
    /// The last status of each layer, with its bytes.
    statuses: BTreeMap<Option<String>, (Option<String>, Option<i64>)>,
    /// Bytes done and in total, by status and layer.
    bytes: BTreeMap<String, BTreeMap<String, (u64, u64)>>,
    last_change: Instant,
}

impl Layers {
    fn new() -> Self {
        Self {
            statuses: BTreeMap::new(),
            bytes: BTreeMap::new(),
            last_change: Instant::now(),
        }
    }

    /// Does the pull need data from the registry? Unpacking can be silent for minutes.
    fn wait_for_registry(&self) -> bool {
        let statuses: Vec<&str> = self
            .statuses
            .values()
            .filter_map(|(status, _)| status.as_deref())
            .collect();
        let has_no_layers_yet = statuses
            .iter()
            .all(|status| status.starts_with("Pulling from"));

        has_no_layers_yet
            || statuses
                .iter()
                .any(|status| ["Pulling fs layer", "Downloading"].contains(status))
    }

    fn update_status(&mut self, message: &CreateImageInfo) {
        let status = (
            message.status.clone(),
            message
                .progress_detail
                .as_ref()
                .and_then(|detail| detail.current),
        );
        if self.statuses.insert(message.id.clone(), status.clone()) != Some(status) {
            self.last_change = Instant::now();
        }
    }

    /// Returns the sum over all layers that have had the message's status; `None` if the message has no numbers.
    fn update_bytes(&mut self, message: CreateImageInfo) -> Option<Pulling> {
        let (doing, layer, detail) = (message.status?, message.id?, message.progress_detail?);
        let bytes = (
            u64::try_from(detail.current?).ok()?,
            u64::try_from(detail.total?).ok()?,
        );

        let layers = self.bytes.entry(doing.clone()).or_default();
        layers.insert(layer, bytes);

        let done = layers.values().map(|(done, _)| done).sum();
        let total = layers.values().map(|(_, total)| total).sum();
        Some(Pulling { doing, done, total })
    }
}

/// Without a tag, the engine would pull all tags.
fn with_tag(name: &str) -> String {
    let has_tag = name
        .rsplit('/')
        .next()
        .is_some_and(|last| last.contains([':', '@']));
    if has_tag {
        name.to_owned()
    } else {
        format!("{name}:latest")
    }
}

fn is_refusal(error: &RuntimeError) -> bool {
    let message = error.said.to_lowercase();
    // the engine may also be denied access to its own files
    let message = message.replace("permission denied", "");
    REFUSALS.iter().any(|refusal| message.contains(refusal))
}
