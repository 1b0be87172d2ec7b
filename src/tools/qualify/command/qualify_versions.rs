//! A qualification is about exact versions. This decides where those of its two sides come from.

use clap::{Args, Command};
use joinder_model::ledger::file::{LedgerEntry, read_ledgers};
use semver::Version;

use super::patch_release::{PatchSource, SideVersion, parse_exact};
use super::qualify_args::QualifyArgs;
use crate::{
    Comparison, ComparisonFolder, VersionPair, has_tests_to_run, shows_full_qualification,
};
use joinder_frontend::arg_parsers::parse_version;
use joinder_frontend::{Failure, UsageError};
use joinder_pods::placement::Placement;

/// The new and the old version. They can only be missing with `--list`.
pub(super) async fn choose_versions(
    args: &QualifyArgs,
    placement: &Placement,
) -> Result<Option<[Version; 2]>, Failure> {
    let (Some(new), Some(old)) = (&args.new, &args.against) else {
        return Ok(None);
    };
    let chooser = VersionChooser {
        args,
        placement,
        new,
        old,
    };
    Ok(Some(chooser.choose().await?))
}

/// For the new and the old side.
type RecordedVersions = [Vec<Version>; 2];

struct VersionChooser<'a> {
    args: &'a QualifyArgs,
    placement: &'a Placement,
    /// As the user has written them, except that labels are resolved.
    new: &'a str,
    old: &'a str,
}

impl<'a> VersionChooser<'a> {
    async fn choose(&self) -> Result<[Version; 2], Failure> {
        if let (Ok(new), Ok(old)) = (parse_exact(self.new), parse_exact(self.old)) {
            return Ok([new, old]);
        }
        let args = self.args;
        let [of_new, of_old] = if args.merge.is_empty() {
            self.find_unfinished_qualification()?
        } else {
            self.list_versions_by_side(&read_ledgers(&args.merge)?.entries)
        };

        let new_source = self.choose_source(args.cluster.image.as_deref(), &of_new);
        let new = self.side(self.new, None).choose(new_source).await?;
        if self.new == self.old && !args.names_an_image() {
            return Ok([new.clone(), new]);
        }
        let old_side = self.side(self.old, Some(&new));
        let old_source = match self.choose_source(args.against_image.as_deref(), &of_old) {
            // The parts with the old version are missing, which the page says for any patch release.
            PatchSource::Merged(versions) if old_side.find_in(versions).is_none() => {
                PatchSource::AnyImage
            }
            source => source,
        };
        let old = old_side.choose(old_source).await?;
        let old_is_chosen = parse_exact(self.old).is_err();
        if old > new && old.minor == new.minor && old_is_chosen {
            let message = format!(
                "--against {} means v{old}, which is newer than v{new}, so its fixes would show as new problems; name the exact version to compare with",
                self.old
            );
            return Err(UsageError(message).into());
        }
        Ok([new, old])
    }

    /// The versions of the rounds that may belong to the new side, and to the old one. Only a named image tells them apart.
    fn list_versions_by_side(&self, rounds: &[LedgerEntry]) -> RecordedVersions {
        let images = [&self.args.cluster.image, &self.args.against_image].map(Option::as_ref);
        images.map(|own_image| {
            let is_own = |round: &&LedgerEntry| match own_image {
                Some(name) => *name == round.image,
                None => !images.contains(&Some(&round.image)),
            };
            let own_rounds = rounds.iter().filter(is_own);
            own_rounds
                .filter_map(|round| parse_exact(&round.kubernetes).ok())
                .collect()
        })
    }

    fn side(&self, given: &'a str, other_side: Option<&'a Version>) -> SideVersion<'a> {
        SideVersion {
            given,
            other_than: other_side.filter(|_| !self.args.has_own_build()),
            runs_here: !matches!(self.placement, Placement::StartsPods),
            is_offline: self.args.cluster.is_offline(),
            accepts_any_patch: self.args.quick.quick || self.args.list,
        }
    }

    fn choose_source(&self, image: Option<&'a str>, recorded: &'a [Version]) -> PatchSource<'a> {
        let args = self.args;
        match image {
            _ if !args.merge.is_empty() => PatchSource::Merged(recorded),
            Some(name) if !args.dry_run && !args.list => PatchSource::Image(name),
            _ if !recorded.is_empty() => PatchSource::Unfinished(recorded),
            // To look into it, the image might have to be pulled.
            Some(_) => PatchSource::AnyImage,
            None if args.quick.quick => PatchSource::PresentImage,
            None => PatchSource::NewestRelease,
        }
    }

    /// The versions in the ledger that this command continues; none if it begins a qualification.
    fn find_unfinished_qualification(&self) -> Result<RecordedVersions, Failure> {
        if self.args.quick.quick {
            return Ok(RecordedVersions::default());
        }
        let mut unfinished = Vec::new();
        for folder in self.list_folders() {
            let mut rounds = read_ledgers(&[folder.ledger_path()])?.entries;
            rounds.retain(shows_full_qualification);
            let versions = self.list_versions_by_side(&rounds);
            let [of_new, of_old] = &versions;

            if let Some(new) = self.side(self.new, None).find_in(of_new)
                && self.args.folder(&new).path() == folder.path()
                && self.has_tests_left(&folder, &new, of_old)?
            {
                unfinished.push((new, versions));
            }
        }
        let newest = unfinished.into_iter().max();
        Ok(newest.map(|(_, versions)| versions).unwrap_or_default())
    }

    /// Those with a ledger, in which an earlier call of this command may have stored its results.
    fn list_folders(&self) -> Vec<ComparisonFolder> {
        let mut folders = match &self.args.artifacts {
            Some(path) => vec![ComparisonFolder::new(path.clone())],
            None => ComparisonFolder::list_defaults(),
        };
        folders.retain(|folder| folder.ledger_path().is_file());
        folders
    }

    fn has_tests_left(
        &self,
        folder: &ComparisonFolder,
        new: &Version,
        of_old_side: &[Version],
    ) -> Result<bool, Failure> {
        let Some(old) = self.side(self.old, Some(new)).find_in(of_old_side) else {
            // Either the old side has not begun, or the qualification is against another version.
            return Ok(of_old_side.iter().all(|version| version == new));
        };
        let versions = VersionPair { new, old: &old };
        let tests = self.args.load_tests(Some(versions), self.placement)?.tests;
        let [new, old] = self.args.candidates(versions);

        let mut comparison = Comparison::new(new, old, tests);
        folder.read_rounds(&mut comparison)?;
        comparison.leave_out_newer_tests();
        Ok(has_tests_to_run(&comparison))
    }
}

/// Replaces labels and minor versions in a command line of `qualify`, for which a pod might choose a different version.
pub(super) fn pin_versions(arguments: &mut [String], new: &str, old: &str) {
    let pin = |given: &str, exact: &str| match parse_exact(given) {
        Ok(_) => given.to_owned(),
        Err(_) => exact.to_owned(),
    };
    let command = QualifyArgs::augment_args(Command::new("qualify"));
    let takes_value = |word: &str| {
        let mut options = command
            .get_arguments()
            .filter(|option| option.get_action().takes_values());
        options.any(|option| {
            option
                .get_long()
                .is_some_and(|long| word == format!("--{long}"))
        })
    };

    let mut previous = String::new();
    for argument in arguments {
        if previous == "--against" {
            *argument = pin(argument, old);
        } else if let Some(given) = argument.strip_prefix("--against=") {
            *argument = format!("--against={}", pin(given, old));
        } else if !takes_value(&previous) && parse_version(argument).is_ok() {
            *argument = pin(argument, new);
        }
        previous.clone_from(argument);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_gets_the_versions_that_were_chosen_for_it() {
        for (given, expected) in [
            ("v1.37 --against v1.35", "v1.37.5 --against v1.35.13"),
            (
                "--against=release/stable-1.35 ci/latest --send v1.2",
                "--against=v1.35.13 v1.37.5 --send v1.2",
            ),
            (
                "--config ci/a.yaml --offline v1.37 --against v1.35.13",
                "--config ci/a.yaml --offline v1.37.5 --against v1.35.13",
            ),
            ("--against 1.35.13 1.37.5", "--against 1.35.13 1.37.5"),
        ] {
            let mut arguments: Vec<String> = given.split(' ').map(str::to_owned).collect();

            pin_versions(&mut arguments, "v1.37.5", "v1.35.13");

            assert_eq!(arguments.join(" "), expected);
        }
    }
}
