//! A qualification is about exact versions. This decides where those of its two sides come from.

use joinder_model::ledger::file::{LedgerEntry, read_ledgers};
use semver::Version;

use super::Failure;
use super::arg_parsers::parse_version;
use super::patch_release::{PatchSource, SideVersion, parse_exact};
use super::placement::Placement;
use super::qualify_args::QualifyArgs;
use crate::qualify::{
    Comparison, ComparisonFolder, VersionPair, has_tests_to_run, shows_full_qualification,
};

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
        let recorded = if args.merge.is_empty() {
            self.find_unfinished_qualification()?
        } else {
            list_versions(&read_ledgers(&args.merge)?.entries)
        };

        let new_source = self.choose_source(args.cluster.image.as_deref(), &recorded);
        let new = self.side(self.new, None).choose(new_source).await?;
        if self.new == self.old && !args.names_an_image() {
            return Ok([new.clone(), new]);
        }
        let old_source = self.choose_source(args.against_image.as_deref(), &recorded);
        let old = self.side(self.old, Some(&new)).choose(old_source).await?;
        Ok([new, old])
    }

    fn side(&self, given: &'a str, other_side: Option<&'a Version>) -> SideVersion<'a> {
        SideVersion {
            given,
            other_than: other_side.filter(|_| !self.args.has_own_build()),
            runs_here: !matches!(self.placement, Placement::StartsPods),
            is_offline: self.args.cluster.is_offline(),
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
    fn find_unfinished_qualification(&self) -> Result<Vec<Version>, Failure> {
        if self.args.quick.quick {
            return Ok(Vec::new());
        }
        let mut unfinished = Vec::new();
        for folder in self.list_folders() {
            let mut rounds = read_ledgers(&[folder.ledger_path()])?.entries;
            rounds.retain(shows_full_qualification);
            let versions = list_versions(&rounds);

            if let Some(new) = self.side(self.new, None).find_in(&versions)
                && self.args.folder(&new).path() == folder.path()
                && self.has_tests_left(&folder, &new, &versions)?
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
        recorded: &[Version],
    ) -> Result<bool, Failure> {
        let Some(old) = self.side(self.old, Some(new)).find_in(recorded) else {
            return Ok(true);
        };
        let versions = VersionPair { new, old: &old };
        let tests = self.args.load_tests(Some(versions), self.placement)?;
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
    let mut is_new_pinned = false;
    let mut follows_against = false;

    for argument in arguments {
        if follows_against {
            *argument = pin(argument, old);
        } else if let Some(given) = argument.strip_prefix("--against=") {
            *argument = format!("--against={}", pin(given, old));
        } else if !is_new_pinned && parse_version(argument).is_ok() {
            *argument = pin(argument, new);
            is_new_pinned = true;
        }
        follows_against = argument == "--against";
    }
}

fn list_versions(rounds: &[LedgerEntry]) -> Vec<Version> {
    let versions = rounds.iter().map(|round| parse_exact(&round.kubernetes));
    versions.flatten().collect()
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
            ("--against 1.35.13 1.37.5", "--against 1.35.13 1.37.5"),
        ] {
            let mut arguments: Vec<String> = given.split(' ').map(str::to_owned).collect();

            pin_versions(&mut arguments, "v1.37.5", "v1.35.13");

            assert_eq!(arguments.join(" "), expected);
        }
    }
}
