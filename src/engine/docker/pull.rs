//! Pulls an image, with the user's credentials if there are any.

use std::collections::BTreeMap;
use std::time::Duration;

use bollard::auth::DockerCredentials;
use bollard::models::CreateImageInfo;
use bollard::query_parameters::CreateImageOptions;
use futures_util::TryStreamExt;
use tokio::time::{Instant, sleep_until};

use super::DockerEngine;
use super::error::contains_any;
use super::login::Registry;
use crate::engine::api::PullProgress;
use crate::engine::error::{EngineError, EngineErrorKind, Result};
use crate::sys::clock::human_duration;
use crate::sys::secret::mask;
use crate::sys::wait::extend_by_patience;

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
    /// Neither an expired login nor a broken credential helper keeps a public image from being pulled.
    pub(super) async fn pull_with_login(
        &self,
        name: &str,
        on_progress: &mut OnProgress<'_>,
    ) -> Result<()> {
        let registry = Registry::for_image(name);
        let credentials = match &self.config_dir {
            Some(dir) => registry.credentials(dir).await,
            None => Ok(None),
        };

        let login_problem = match credentials {
            Ok(Some(credentials)) => {
                let result = self.pull_once(name, Some(credentials), on_progress).await;
                match result {
                    Err(error) if is_login_refusal(&error) => {
                        format!("with your login: {}", mask(&error.message))
                    }
                    result => return result,
                }
            }
            Ok(None) => "you are not logged in".to_owned(),
            Err(error) => error.to_string(),
        };

        match self.pull_once(name, None, on_progress).await {
            Err(error) if is_login_refusal(&error) => {
                let command = registry.login_command();
                let message = format!("{} ({login_problem}; to log in: {command})", error.message);
                Err(EngineError::new(EngineErrorKind::NotFound, message))
            }
            result => result,
        }
    }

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
        let mut messages = self.api.create_image(Some(options), None, credentials);
        let mut state = PullState::new();

        loop {
            // if a registry stops in the middle of a layer, Docker waits, and some versions report the same number of bytes again and again
            let idle_timeout = sleep_until(state.last_change + extend_by_patience(IDLE_TIMEOUT));
            let message = tokio::select! {
                message = messages.try_next() => message?,
                () = idle_timeout, if state.is_waiting_for_registry() => return Err(idle_error()),
            };
            let Some(message) = message else {
                return Ok(());
            };

            state.update_status(&message);
            if let Some(progress) = state.update_bytes(message) {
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

impl PullState {
    fn new() -> Self {
        Self {
            last_reports: BTreeMap::new(),
            bytes: BTreeMap::new(),
            last_change: Instant::now(),
        }
    }

    /// Only then silence is a problem: unpacking can be silent for minutes.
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

    fn update_status(&mut self, message: &CreateImageInfo) {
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

    /// Returns the sum over all layers that have had the message's status; `None` if the message has no numbers.
    fn update_bytes(&mut self, message: CreateImageInfo) -> Option<PullProgress> {
        let status = message.status?;
        let layer_id = message.id?;
        let detail = message.progress_detail?;
        let bytes = LayerBytes {
            done: u64::try_from(detail.current?).ok()?,
            total: u64::try_from(detail.total?).ok()?,
        };

        let layers = self.bytes.entry(status.clone()).or_default();
        layers.insert(layer_id, bytes);

        Some(PullProgress {
            status,
            done_bytes: layers.values().map(|layer| layer.done).sum(),
            total_bytes: layers.values().map(|layer| layer.total).sum(),
        })
    }
}

fn idle_error() -> EngineError {
    let message = format!(
        "no data for {}",
        human_duration(extend_by_patience(IDLE_TIMEOUT))
    );
    EngineError::new(EngineErrorKind::TimedOut, message)
}

/// Without a tag, the engine would pull all tags.
fn with_tag(name: &str) -> String {
    let last_part = name.rsplit('/').next().unwrap_or(name);
    if last_part.contains([':', '@']) {
        name.to_owned()
    } else {
        format!("{name}:latest")
    }
}

fn is_login_refusal(error: &EngineError) -> bool {
    // the engine may also be denied access to its own files
    let message = error
        .message
        .to_lowercase()
        .replace("permission denied", "");
    contains_any(&message, &LOGIN_REFUSALS)
}
