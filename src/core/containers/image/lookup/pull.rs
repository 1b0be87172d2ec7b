//! Gets an image by its name: from the engine, which pulls it if it is missing.

use std::time::Duration;

use tokio::time::Instant;

use crate::engine::{ContainerEngine, EngineError, EngineErrorKind, Image, PullProgress};
use crate::image::error::{EngineContext, ImageError};
use crate::image::host;
use crate::image::name::{is_local_name, without_digest};
use crate::image::saved_images::is_only_for_saved_clusters;
use crate::image::session::Session;
use joinder_system::size::human_size;
use joinder_system::wait::pause;

const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Phrases in a registry's answer which show that trying again will not help.
const PERMANENT_REFUSALS: [&str; 6] = [
    "not found",
    "no such host",
    "unauthorized",
    "denied",
    "no basic auth",
    "toomanyrequests",
];

/// Returns the image with this name or id, after pulling it if the engine does not have it.
///
/// # Errors
/// [`ImageError::Pull`] with the registry's answer; [`ImageError::Stopped`]; [`ImageError::Engine`].
pub(crate) async fn pull_if_missing(session: Session<'_>, name: &str) -> Result<Image, ImageError> {
    if let Some(image) = find_image(session.engine, name).await? {
        return Ok(image);
    }

    if is_local_name(name) {
        return Err(ImageError::Pull {
            image: name.to_owned(),
            reason: "names that begin with joinder/ are only for images that are built here".into(),
        });
    }
    pull_with_retries(session, name).await?;

    let image = find_image(session.engine, name).await?;
    image.ok_or_else(|| ImageError::Pull {
        image: name.to_owned(),
        reason: "the engine reported success, but does not have the image".into(),
    })
}

/// Looks in the engine for the image with this name or id. It is an error if the image is for another processor.
///
/// An image that was pulled by its digest has no tag of its own, so the result gets `name` as its tag.
pub(crate) async fn find_image(
    engine: &dyn ContainerEngine,
    name: &str,
) -> Result<Option<Image>, ImageError> {
    let image = engine
        .inspect_image(name)
        .await
        .engine_context("look for an image")?;
    let Some(mut image) = image else {
        return Ok(None);
    };

    if image.tags.is_empty() || is_only_for_saved_clusters(&image) {
        image.tags.push(name.to_owned());
    }
    check_architecture(&image, name)?;
    Ok(Some(image))
}

/// Fails if the image is known to be for another architecture than this machine's. They must match, because joinder
/// copies its own executable into the nodes.
fn check_architecture(image: &Image, name: &str) -> Result<(), ImageError> {
    let host_arch = host::host_arch();
    if image.arch.is_empty() || image.arch == host_arch {
        return Ok(());
    }

    Err(ImageError::Unusable {
        reason: format!(
            "{name} is an image for {}, but joinder runs on {host_arch}",
            image.arch
        ),
        hint: format!("replace it: docker pull --platform linux/{host_arch} {name}"),
    })
}

/// Pulls an image. After an error that may be transient, it tries again after each of the [`RETRY_PAUSES`].
async fn pull_with_retries(session: Session<'_>, name: &str) -> Result<(), ImageError> {
    session.report(&format!("pulling {name}"));
    let soft_stop = &session.stop.soft;
    let mut remaining_pauses = RETRY_PAUSES.into_iter();

    loop {
        // A stop drops the request, and the engine ends a pull when its connection closes.
        let result = tokio::select! {
            biased;
            () = soft_stop.cancelled() => return Err(ImageError::stopped(format!("pull {name}"))),
            result = pull_with_progress(session, name) => result,
        };
        let Err(error) = result else {
            return Ok(());
        };

        let pause_length = match remaining_pauses.next() {
            Some(length) if is_transient(&error) => length,
            _ => return Err(pull_error(name, error)),
        };
        // A stop cuts the pause short, and is reported at the top of the loop.
        let _ = pause("the next attempt to pull", pause_length, soft_stop).await;
    }
}

fn pull_error(name: &str, error: EngineError) -> ImageError {
    ImageError::Pull {
        image: name.to_owned(),
        reason: error.message,
    }
}

/// Makes one attempt to pull an image, and reports its progress at most once per [`PROGRESS_INTERVAL`].
async fn pull_with_progress(session: Session<'_>, name: &str) -> Result<(), EngineError> {
    let mut last_report = Instant::now();
    session
        .engine
        .pull_image(name, &mut |progress| {
            if last_report.elapsed() >= PROGRESS_INTERVAL {
                last_report = Instant::now();
                session.report(&describe_progress(name, &progress));
            }
        })
        .await
}

fn describe_progress(name: &str, progress: &PullProgress) -> String {
    let name = without_digest(name);
    let status = progress.status.to_lowercase();
    let done = human_size(progress.done_bytes);
    let total = human_size(progress.total_bytes);
    format!("pulling {name}: {status} {done} of {total}")
}

/// Whether a pull is worth another attempt after this error. It is not if the registry has refused it for good, if the
/// image does not exist, or if the attempt has already used up a whole timeout.
fn is_transient(error: &EngineError) -> bool {
    let is_permanent_refusal = PERMANENT_REFUSALS
        .iter()
        .any(|phrase| error.message.contains(phrase));
    let is_missing_or_timed_out = matches!(
        error.kind,
        EngineErrorKind::NotFound | EngineErrorKind::TimedOut
    );
    !is_permanent_refusal && !is_missing_or_timed_out
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::{FailingCalls, FailureMode, FakeEngine};
    use crate::engine::label::Labels;
    use crate::image::lookup::local_images::image_reference;
    use joinder_system::stop::Stop;

    fn image_for(arch: &str) -> Image {
        Image {
            id: "sha256:0".into(),
            arch: arch.into(),
            ..Image::default()
        }
    }

    fn pull_count(engine: &FakeEngine) -> usize {
        let calls = engine.calls();
        calls
            .iter()
            .filter(|call| call.action == "pull image")
            .count()
    }

    #[test]
    fn an_image_for_another_processor_is_refused() {
        assert!(check_architecture(&image_for(host::host_arch()), "a:1").is_ok());
        assert!(check_architecture(&image_for(""), "a:1").is_ok());

        let error = check_architecture(&image_for("s390x"), "a:1")
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("a:1 is an image for s390x, but joinder runs on "),
            "{error}"
        );
    }

    #[tokio::test]
    async fn an_image_without_a_tag_is_not_called_after_a_saved_cluster() {
        let engine = FakeEngine::new(Arc::new(()));
        engine.add_image("joinder/saved:a", Labels::new(), []);

        let image = find_image(&engine, "sha256:0").await.unwrap();

        assert_eq!(image_reference(&image.unwrap()), "sha256:0");
    }

    #[tokio::test(start_paused = true)]
    async fn a_registry_without_the_image_is_asked_once_and_other_errors_are_retried() {
        let engine = FakeEngine::new(Arc::new(()));
        let session = Session {
            engine: &engine,
            stop: &Stop::new(),
            on_progress: &|_| {},
        };

        let error = pull_if_missing(session, "r/pause:9").await.unwrap_err();
        assert_eq!(
            error.to_string(),
            "cannot get r/pause:9: manifest for r/pause:9 not found"
        );
        assert_eq!(pull_count(&engine), 1);

        for call_number in 4..=6 {
            engine.fail_calls(
                FailingCalls::Nth(call_number),
                FailureMode::Refuse(EngineErrorKind::Other),
            );
        }
        pull_if_missing(session, "r/pause:9").await.unwrap_err();
        assert_eq!(pull_count(&engine), 4, "three more");

        engine.add_image("r/pause:9", Labels::new(), []);
        pull_if_missing(session, "r/pause:9").await.unwrap();
        assert_eq!(pull_count(&engine), 4, "an existing image is not pulled");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_a_pull_that_hangs() {
        let engine = FakeEngine::new(Arc::new(()));
        engine.fail_calls(FailingCalls::Nth(2), FailureMode::Hang);
        let session = Session {
            engine: &engine,
            stop: &Stop::new(),
            on_progress: &|_| {},
        };

        let ctrl_c = async {
            tokio::time::sleep(Duration::from_mins(1)).await;
            session.stop.soft.cancel();
        };
        let (result, ()) = tokio::join!(pull_if_missing(session, "kindest/node:v1.36.3"), ctrl_c);

        assert!(result.unwrap_err().is_stop());
    }
}
