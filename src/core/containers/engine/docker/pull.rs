//! Pulls an image, with the user's credentials if there are any.

use std::collections::BTreeMap;
use std::time::Duration;

use bollard::auth::DockerCredentials;
use bollard::models::CreateImageInfo;
use bollard::query_parameters::CreateImageOptions;
use futures_util::TryStreamExt;
use tokio::time::{Instant, sleep_until};

use super::DockerEngine;
use super::classify_error::contains_any;
use super::login::Registry;
use crate::engine::api::PullProgress;
use crate::engine::error::{EngineError, EngineErrorKind, Result};
use joinder_system::clock::human_duration;
use joinder_system::secret::mask;
use joinder_system::wait::extend_by_patience;

/// How long a download may go without new data.
const IDLE_TIMEOUT: Duration = Duration::from_mins(3);

/// Parts of the engine's message, in lower case, if a registry wants another login. The status is 404 or 500 for all of them.
const LOGIN_REFUSALS: [&str; 8] = [
    "unauthorized",
    "denied",
    "403 forbidden",
    "authentication required",
    "authorization failed",
    "no basic auth credentials",
    "toomanyrequests",
    "429 too many requests",
];

type OnProgress<'a> = dyn FnMut(PullProgress) + Send + 'a;

impl DockerEngine {
    /// Pulls an image with the credentials of `docker login`. If they are missing, or the registry refuses them, it pulls without
    /// credentials, so that an expired login or a broken credential helper does not block a public image.
    pub(super) async fn pull_with_login(
        &self,
        name: &str,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let registry = Registry::for_image(name);
        let stored_login = match &self.config_dir {
            Some(dir) => registry.credentials(dir).await,
            None => Ok(None),
        };

        let login_problem = match stored_login {
            Ok(Some(credentials)) => {
                match self.pull_once(name, Some(credentials), on_progress).await {
                    Ok(()) => return Ok(()),
                    Err(error) if is_login_refusal(&error) => {
                        format!("with your login: {}", mask(&error.message))
                    }
                    Err(error) => return Err(error),
                }
            }
            Ok(None) => "you are not logged in".to_owned(),
            Err(error) => error.to_string(),
        };
        self.pull_without_login(name, &registry, &login_problem, on_progress)
            .await
    }

    /// Pulls an image without credentials. If the registry refuses that, the error says how to log in, and includes `login_problem`,
    /// the reason why no login was used.
    async fn pull_without_login(
        &self,
        name: &str,
        registry: &Registry,
        login_problem: &str,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let no_credentials = None;
        match self.pull_once(name, no_credentials, on_progress).await {
            Err(error) if is_login_refusal(&error) => {
                let command = registry.login_command();
                let message = format!("{} ({login_problem}; to log in: {command})", error.message);
                // A registry may refuse a missing image in the same way as a private one.
                Err(EngineError::new(EngineErrorKind::NotFound, message))
            }
            success_or_other_error => success_or_other_error,
        }
    }

    /// Pulls an image and reports the progress. Fails if the registry sends no new data for [`IDLE_TIMEOUT`], because Docker itself
    /// would wait forever.
    async fn pull_once(
        &self,
        name: &str,
        credentials: Option<DockerCredentials>,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let options = CreateImageOptions {
            from_image: Some(with_tag(name)),
            ..Default::default()
        };
        let no_request_body = None;
        let mut messages = self
            .api
            .create_image(Some(options), no_request_body, credentials);
        let mut state = PullState::new();

        loop {
            let next_message = tokio::select! {
                received = messages.try_next() => received?,
                () = state.wait_until_stalled() => return Err(idle_error()),
            };
            let Some(message) = next_message else {
                return Ok(());
            };

            state.record_activity(&message);
            if let Some(progress) = state.sum_up_progress(message) {
                on_progress(progress);
            }
        }
    }
}

/// The state of a pull, from the engine's messages.
struct PullState {
    /// By layer; `None` stands for messages about the entire image.
    last_reports: BTreeMap<Option<String>, LayerReport>,
    /// By status, then by layer.
    bytes: BTreeMap<String, BTreeMap<String, LayerBytes>>,
    last_change: Instant,
}

#[derive(Clone, PartialEq, Eq)]
struct LayerReport {
    status: Option<String>,
    done_bytes: Option<i64>,
}

struct LayerBytes {
    done: u64,
    total: u64,
}

impl LayerBytes {
    /// Reads the byte counts from a progress message. Returns `None` if a count is missing or negative.
    fn from_message(message: &CreateImageInfo) -> Option<Self> {
        let detail = message.progress_detail.as_ref()?;
        Some(Self {
            done: u64::try_from(detail.current?).ok()?,
            total: u64::try_from(detail.total?).ok()?,
        })
    }
}

impl PullState {
    fn new() -> Self {
        Self {
            last_reports: BTreeMap::new(),
            bytes: BTreeMap::new(),
            last_change: Instant::now(),
        }
    }

    /// Returns once the registry has sent no new data for [`IDLE_TIMEOUT`]. Waits forever if no data is expected.
    async fn wait_until_stalled(&self) {
        if !self.is_waiting_for_registry() {
            return std::future::pending().await;
        }
        // The time counts from the last change, as some versions of Docker repeat their message while a download hangs.
        sleep_until(self.last_change + idle_timeout()).await;
    }

    /// Whether the engine is waiting for data from the registry. Only then is a lack of progress a problem: unpacking a layer can
    /// take minutes without a message.
    fn is_waiting_for_registry(&self) -> bool {
        let has_no_layers_yet = self
            .statuses()
            .all(|status| status.starts_with("Pulling from"));
        let is_downloading = self
            .statuses()
            .any(|status| matches!(status, "Pulling fs layer" | "Downloading"));
        has_no_layers_yet || is_downloading
    }

    fn statuses(&self) -> impl Iterator<Item = &str> {
        self.last_reports
            .values()
            .filter_map(|report| report.status.as_deref())
    }

    /// Records what a message of Docker reports about one layer of the image. If that is new, the pull has not stalled,
    /// and `last_change` is set to now.
    fn record_activity(&mut self, message: &CreateImageInfo) {
        let detail = message.progress_detail.as_ref();
        let report = LayerReport {
            status: message.status.clone(),
            done_bytes: detail.and_then(|detail| detail.current),
        };

        let previous = self.last_reports.insert(message.id.clone(), report.clone());
        if previous != Some(report) {
            self.last_change = Instant::now();
        }
    }

    /// Takes a progress message of Docker about one layer of the image, and stores its byte counts. Returns the sums over all layers
    /// that have reported the same status, such as `Downloading`. `None` if the message lacks its status, layer or byte counts.
    fn sum_up_progress(&mut self, message: CreateImageInfo) -> Option<PullProgress> {
        let layer_bytes = LayerBytes::from_message(&message)?;
        let status = message.status?;
        let layer_id = message.id?;

        let layers_with_status = self.bytes.entry(status.clone()).or_default();
        layers_with_status.insert(layer_id, layer_bytes);

        Some(PullProgress {
            status,
            done_bytes: layers_with_status.values().map(|layer| layer.done).sum(),
            total_bytes: layers_with_status.values().map(|layer| layer.total).sum(),
        })
    }
}

fn idle_error() -> EngineError {
    let message = format!("no data for {}", human_duration(idle_timeout()));
    EngineError::new(EngineErrorKind::TimedOut, message)
}

/// [`IDLE_TIMEOUT`], multiplied by the factor of `--patience`, the flag for slow machines.
fn idle_timeout() -> Duration {
    extend_by_patience(IDLE_TIMEOUT)
}

/// Adds `:latest` to an image name that has neither a tag nor a digest. The engine would otherwise pull all tags.
fn with_tag(name: &str) -> String {
    let last_part = name.rsplit('/').next().unwrap_or(name);
    if last_part.contains([':', '@']) {
        name.to_owned()
    } else {
        format!("{name}:latest")
    }
}

/// Returns whether a pull has failed because the registry requires a login, or does not accept the one that was sent.
fn is_login_refusal(error: &EngineError) -> bool {
    // "permission denied" is about the engine's own files, and must not count as a registry's "denied".
    let message = error
        .message
        .to_lowercase()
        .replace("permission denied", "");
    contains_any(&message, &LOGIN_REFUSALS)
}
