//! Gets an image by its name: from the engine, which pulls it if it is missing.

use std::time::Duration;

use tokio::time::Instant;

use super::published::without_digest;
use crate::engine::{Fault, Image, Pulling, Runtime, RuntimeError};
use crate::image::build::containers::Say;
use crate::image::build::host;
use crate::image::error::{Doing, ImageError};
use crate::sys::stop::Stop;
use crate::sys::wait::pause;

/// Pauses between attempts to pull an image.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);
/// Parts of answers that will be the same a moment later.
const LASTING_REFUSALS: [&str; 6] = [
    "not found",
    "no such host",
    "unauthorized",
    "denied",
    "no basic auth",
    "toomanyrequests",
];

/// The image of this name or id.
///
/// # Errors
/// [`ImageError::Source`] with the registry's answer; [`ImageError::Stopped`]; [`ImageError::Engine`].
pub(crate) async fn get(
    runtime: &dyn Runtime,
    name: &str,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<Image, ImageError> {
    if let Some(image) = existing(runtime, name).await? {
        return Ok(image);
    }

    pull(runtime, name, stop, say).await?;
    existing(runtime, name)
        .await?
        .ok_or_else(|| ImageError::Source {
            what: name.to_owned(),
            why: "the engine reported success, but does not have the image".into(),
        })
}

/// An image by name or id, if the engine has it. An image that was pulled by digest has no name of its own, so it gets this one.
pub(crate) async fn existing(
    runtime: &dyn Runtime,
    name: &str,
) -> Result<Option<Image>, ImageError> {
    let Some(mut image) = runtime.image(name).await.doing("look for an image")? else {
        return Ok(None);
    };
    if image.tags.is_empty() {
        image.tags.push(name.to_owned());
    }
    check_architecture(&image, name)?;
    Ok(Some(image))
}

/// joinder copies itself into nodes, so they need its own architecture.
fn check_architecture(image: &Image, name: &str) -> Result<(), ImageError> {
    let local = host::arch();
    if image.arch.is_empty() || image.arch == local {
        return Ok(());
    }

    Err(ImageError::Unusable {
        why: format!(
            "{name} is an image for {}, but joinder runs on {local}",
            image.arch
        ),
        hint: format!("replace it: docker pull --platform linux/{local} {name}"),
    })
}

/// Pulls an image, and tries again after an error that may pass.
async fn pull(
    runtime: &dyn Runtime,
    name: &str,
    stop: &Stop,
    say: &Say<'_>,
) -> Result<(), ImageError> {
    say(&format!("pulling {name}"));
    let mut pauses = RETRY_PAUSES.iter();
    loop {
        // the engine ends a pull when the caller's connection closes
        let pulled = tokio::select! {
            biased;
            () = stop.soft.cancelled() => return Err(ImageError::Stopped { stage: format!("pull {name}") }),
            pulled = pull_with_progress(runtime, name, say) => pulled,
        };
        let Err(error) = pulled else { return Ok(()) };

        match pauses.next() {
            // a stop ends the pause, and then the next attempt
            Some(time) if may_pass(&error) => {
                drop(pause("the next attempt to pull", *time, &stop.soft).await)
            }
            _ => {
                return Err(ImageError::Source {
                    what: name.to_owned(),
                    why: error.said,
                });
            }
        }
    }
}

async fn pull_with_progress(
    runtime: &dyn Runtime,
    name: &str,
    say: &Say<'_>,
) -> Result<(), RuntimeError> {
    let mut last_report = Instant::now();
    let short_name = without_digest(name);
    runtime
        .pull(name, &mut |progress: Pulling| {
            if last_report.elapsed() >= PROGRESS_INTERVAL {
                last_report = Instant::now();
                let action = progress.doing.to_lowercase();
                say(&format!(
                    "pulling {short_name}: {action} {} of {} MB",
                    progress.done / 1_000_000,
                    progress.total / 1_000_000
                ));
            }
        })
        .await
}

fn may_pass(error: &RuntimeError) -> bool {
    let is_lasting = LASTING_REFUSALS
        .iter()
        .any(|text| error.said.contains(text));
    !is_lasting && ![Fault::NotFound, Fault::Late].contains(&error.fault)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::engine::fake::{FakeEngine, Way, When};
    use crate::engine::label::Labels;

    #[test]
    fn an_image_for_another_processor_is_refused() {
        let image = |arch: &str| Image {
            id: "sha256:0".into(),
            arch: arch.into(),
            ..Image::default()
        };
        assert!(
            check_architecture(&image(host::arch()), "a:1").is_ok()
                && check_architecture(&image(""), "a:1").is_ok()
        );
        let error = check_architecture(&image("s390x"), "a:1")
            .expect_err("another")
            .to_string();
        assert!(
            error.starts_with("a:1 is an image for s390x, but joinder runs on "),
            "{error}"
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_registry_without_the_image_is_asked_once_and_other_errors_are_tried_again() {
        let engine = FakeEngine::new(Arc::new(()));
        let pulls = |engine: &FakeEngine| {
            engine
                .calls()
                .iter()
                .filter(|call| call.op == "pull image")
                .count()
        };
        let error = get(&engine, "r/pause:9", &Stop::new(), &|_| {})
            .await
            .expect_err("nowhere")
            .to_string();
        assert_eq!(
            error,
            "cannot get r/pause:9: manifest for r/pause:9 not found"
        );
        assert_eq!(pulls(&engine), 1);
        for nth in 4..=6 {
            engine.disturb(When::Nth(nth), Way::Refuse(Fault::Other));
        }
        get(&engine, "r/pause:9", &Stop::new(), &|_| {})
            .await
            .expect_err("never");
        assert_eq!(pulls(&engine), 4, "three more");
        engine.add_image("r/pause:9", Labels::new(), []);
        get(&engine, "r/pause:9", &Stop::new(), &|_| {})
            .await
            .expect("there");
        assert_eq!(pulls(&engine), 4, "an existing image is not pulled");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stop_ends_a_pull_that_hangs() {
        let (engine, stop) = (FakeEngine::new(Arc::new(())), Stop::new());
        engine.disturb(When::Nth(2), Way::Hang);
        let pull = get(&engine, "kindest/node:v1.36.3", &stop, &|_| {});
        let ctrl_c = async {
            tokio::time::sleep(Duration::from_mins(1)).await;
            stop.soft.cancel();
        };
        let (pulled, ()) = tokio::join!(pull, ctrl_c);
        assert!(pulled.is_err_and(|error| error.is_stop()));
    }
}
