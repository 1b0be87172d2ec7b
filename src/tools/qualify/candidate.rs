//! The two sides of a comparison, and which rounds of a ledger belong to each.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use joinder_containers::image::is_derived_node_image_name;
use joinder_model::event::UsedImage;
use joinder_model::ledger::file::{LedgerEntry, Reason};
use joinder_run::runner::{ClusterOptions, LedgerKey};
use joinder_system::shell::command_line;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Side {
    /// The version in question.
    New,
    /// The version that it is compared with.
    Old,
}

impl Side {
    pub(crate) const BOTH: [Self; 2] = [Self::New, Self::Old];
}

/// What one side tests: a release, or the user's own image or programs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Candidate {
    /// The version of Kubernetes, `v1.37.3`.
    pub version: String,
    pub cluster: ClusterOptions,
    /// Only rounds with this key count for it.
    pub(super) ledger_key: LedgerKey,
}

impl Candidate {
    pub(crate) fn new(version: String, cluster: ClusterOptions) -> Self {
        Self {
            version,
            ledger_key: cluster.ledger_key(),
            cluster,
        }
    }

    /// `v1.37.3`, `v1.37.3 (my/node:fix)` or `v1.37.3 (custom kubeadm)`.
    pub(crate) fn label(&self) -> String {
        let mut own_parts = Vec::from_iter(self.cluster.image.clone());
        own_parts.extend(self.list_custom_programs());

        if own_parts.is_empty() {
            self.version.clone()
        } else {
            format!("{} ({})", self.version, own_parts.join(", "))
        }
    }

    /// `v1.38.0-rc.0 (custom kubeadm, in v1.37.3)`.
    pub(super) fn label_with_kubeadm(&self, kubeadm_version: &str) -> String {
        let programs = self.list_custom_programs().join(", ");
        let image = self.cluster.image.as_ref().unwrap_or(&self.version);
        format!("{kubeadm_version} ({programs}, in {image})")
    }

    fn list_custom_programs(&self) -> Vec<String> {
        let programs = self.cluster.replaced_programs();
        programs
            .map(|(name, _path)| format!("custom {name}"))
            .collect()
    }

    fn has_options_of(&self, round: &LedgerEntry) -> bool {
        self.ledger_key == LedgerKey::from(round)
    }

    fn names_image(&self, image: &UsedImage) -> bool {
        self.cluster.image.as_ref() == Some(&image.name)
    }
}

/// The ID of an image that a user has built. Records also have one for a CI build, because its bugs are not known. But its version
/// names the commit, and each machine derives an image of its own from the same files.
pub(super) fn own_build_id(image: &UsedImage) -> Option<&str> {
    let is_published = is_derived_node_image_name(&image.name, &image.kubernetes);
    image.custom_id.as_deref().filter(|_| !is_published)
}

/// What tells the images of one candidate apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct ImageContents {
    /// Empty in rounds of images whose etcd joinder did not know.
    etcd: String,
    /// The id of a custom build; `None` for the image of a release.
    custom_id: Option<String>,
}

impl ImageContents {
    fn from_image(image: &UsedImage) -> Self {
        Self {
            etcd: image.etcd.clone(),
            custom_id: own_build_id(image).map(str::to_owned),
        }
    }

    fn etcd_version(&self) -> Option<&str> {
        if self.etcd.is_empty() {
            None
        } else {
            Some(&self.etcd)
        }
    }

    fn has_known_etcd(&self) -> bool {
        self.etcd_version().is_some()
    }

    /// Whether an image has these contents. An image whose version of etcd was not recorded matches any version.
    fn matches(&self, image: &UsedImage) -> bool {
        self.custom_id.as_deref() == own_build_id(image)
            && (image.etcd.is_empty() || self.etcd == image.etcd)
    }
}

/// Both candidates. Only one image of each counts, so that no result is a mixture.
#[derive(Debug)]
pub(super) struct Candidates {
    new: Candidate,
    old: Candidate,
    /// The images that tests run with.
    in_use: BTreeMap<Side, ImageContents>,
    /// For a side without an image in use: the one with the most rounds.
    most_recorded: BTreeMap<Side, ImageContents>,
}

impl Candidates {
    pub(super) fn new(new: Candidate, old: Candidate) -> Self {
        Self {
            new,
            old,
            in_use: BTreeMap::new(),
            most_recorded: BTreeMap::new(),
        }
    }

    pub(super) fn get(&self, side: Side) -> &Candidate {
        match side {
            Side::New => &self.new,
            Side::Old => &self.old,
        }
    }

    /// The command line that repeats a scenario with both builds of kubeadm, without the scenario's ID at its end.
    pub(super) fn scenario_command(&self) -> String {
        let text = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let (new, old) = (&self.new.cluster, &self.old.cluster);

        let mut words = vec![self.new.version.clone()];
        for (flag, value) in [
            ("--image", new.image.clone()),
            ("--kubeadm", text(&new.kubeadm)),
            ("--against", Some(self.old.version.clone())),
            ("--against-image", old.image.clone()),
            ("--against-kubeadm", text(&old.kubeadm)),
            ("--config", text(&new.config)),
        ] {
            words.extend(value.into_iter().flat_map(|value| [flag.to_owned(), value]));
        }
        format!(
            "joinder qualify {} --quick --scenario",
            command_line(&words)
        )
    }

    pub(super) fn use_image(&mut self, side: Side, image: &UsedImage) {
        self.in_use.insert(side, ImageContents::from_image(image));
    }

    /// The version of etcd in the rounds that count, if it is known.
    pub(super) fn etcd_version(&self, side: Side) -> Option<&str> {
        self.chosen_contents(side)?.etcd_version()
    }

    /// The ID of the image whose rounds count, if that is a custom build.
    pub(super) fn image_id(&self, side: Side) -> Option<String> {
        self.chosen_contents(side)?.custom_id.clone()
    }

    /// Whether the options and all images of a recorded round count for this side.
    pub(super) fn ran_with(&self, side: Side, round: &LedgerEntry) -> bool {
        self.get(side).has_options_of(round)
            && images_of_round(round).all(|image| self.is_chosen_image_of(side, &image))
    }

    /// Whether a recorded round began with the old side's image, and upgraded to that of the new side.
    pub(super) fn upgraded_in(&self, round: &LedgerEntry) -> bool {
        let ends_with_new = match &round.upgrade_image {
            Some(image) => self.is_chosen_image_of(Side::New, image),
            // Without a recorded image, the round upgraded to the release. Such a round only counts if the new side is
            // the release too, and not an image that the user has named.
            None => self.new.cluster.image.is_none(),
        };
        ends_with_new
            && self.new.has_options_of(round)
            && self.is_chosen_image_of(Side::Old, &round.node_image())
    }

    /// Chooses for each side the image that most of these rounds ran with. Only the rounds with that image count,
    /// unless `use_image` has set another image for the side.
    pub(super) fn choose_most_recorded_images(&mut self, rounds: &[LedgerEntry]) {
        self.most_recorded.clear();
        for side in Side::BOTH {
            if let Some(contents) = self.most_frequent_contents(side, rounds) {
                self.most_recorded.insert(side, contents);
            }
        }
    }

    /// Whether these rounds have several builds of an image that the user has named.
    pub(super) fn has_several_builds(&self, rounds: &[LedgerEntry]) -> bool {
        Side::BOTH.into_iter().any(|side| {
            let ids: BTreeSet<String> = rounds
                .iter()
                .flat_map(images_of_round)
                .filter(|image| self.is_requested_image_of(side, image))
                .filter_map(|image| own_build_id(&image).map(str::to_owned))
                .collect();
            ids.len() > 1
        })
    }

    /// Removes the recorded rounds that say nothing about the two compared versions, because they ran with another
    /// image or setup. Returns one warning for each cause, with the number of rounds.
    pub(super) fn remove_unrelated_rounds(&self, rounds: &mut Vec<LedgerEntry>) -> Vec<String> {
        let mut removed_by_cause: BTreeMap<String, usize> = BTreeMap::new();
        for round in std::mem::take(rounds) {
            match self.describe_unrelated_setup(&round) {
                Some(cause) => *removed_by_cause.entry(cause).or_default() += 1,
                None => rounds.push(round),
            }
        }

        removed_by_cause
            .iter()
            .map(|(cause, count)| warn_of_removed_rounds(*count, cause))
            .collect()
    }

    /// The contents of the one image whose rounds count for a side: the image in use, or else the one with the most
    /// recorded rounds.
    fn chosen_contents(&self, side: Side) -> Option<&ImageContents> {
        self.in_use
            .get(&side)
            .or_else(|| self.most_recorded.get(&side))
    }

    /// Whether `image` is the one that the user has asked for as the new or the old version (`side`). That is the image
    /// that they have named or, by default, the official release of that version of Kubernetes.
    fn is_requested_image_of(&self, side: Side, image: &UsedImage) -> bool {
        let candidate = self.get(side);
        if candidate.version != image.kubernetes {
            return false;
        }

        match &candidate.cluster.image {
            Some(name_from_user) => *name_from_user == image.name,
            None => self.is_release(image),
        }
    }

    /// Whether an image is that of a release: it is no custom build, and the user has named it for neither side.
    fn is_release(&self, image: &UsedImage) -> bool {
        own_build_id(image).is_none()
            && !self.new.names_image(image)
            && !self.old.names_image(image)
    }

    /// Whether rounds with this image count for a side: it has the side's version and name, and the chosen contents.
    fn is_chosen_image_of(&self, side: Side, image: &UsedImage) -> bool {
        let Some(contents) = self.chosen_contents(side) else {
            return false;
        };
        self.is_requested_image_of(side, image) && contents.matches(image)
    }

    /// Finds the build and the version of etcd that the new or the old version (`side`) was most often tested with,
    /// since images with the same name can differ in both. Returns `None` if none of the recorded test `rounds` has
    /// used it.
    fn most_frequent_contents(&self, side: Side, rounds: &[LedgerEntry]) -> Option<ImageContents> {
        let images = rounds
            .iter()
            .filter(|round| self.get(side).has_options_of(round))
            .flat_map(images_of_round)
            .filter(|image| self.is_requested_image_of(side, image));

        let mut counts: BTreeMap<ImageContents, usize> = BTreeMap::new();
        for image in images {
            *counts.entry(ImageContents::from_image(&image)).or_default() += 1;
        }

        // Prefer a known version of etcd. The rounds that have not recorded theirs will count together with it.
        if counts.keys().any(ImageContents::has_known_etcd) {
            counts.retain(|contents, _| contents.has_known_etcd());
        }
        let (contents, _count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        Some(contents)
    }

    /// Explains why a recorded test result says nothing about the two compared versions, in words that complete the
    /// sentence "it ran with …". Returns `None` if the result belongs to the comparison.
    fn describe_unrelated_setup(&self, round: &LedgerEntry) -> Option<String> {
        if !self.new.has_options_of(round) && !self.old.has_options_of(round) {
            return Some(self.describe_other_options(round));
        }

        for image in images_of_round(round) {
            let is_compared = self.is_chosen_image_of(Side::New, &image)
                || self.is_chosen_image_of(Side::Old, &image);
            if !is_compared {
                return Some(self.describe_unrelated_image(&image));
            }
        }
        None
    }

    fn describe_other_options(&self, round: &LedgerEntry) -> String {
        let customizations = round.customizations.join(" and ");
        if round.is_fast {
            "--fast".to_owned()
        } else if round.customizations.is_empty() {
            "the default options".to_owned()
        } else if round.customizations == self.new.ledger_key.customizations {
            format!("other contents of the custom {customizations}")
        } else {
            format!("custom {customizations}")
        }
    }

    /// Says how a node image differs from those of the two compared versions, in words that complete the sentence "it
    /// ran with …". The image must be neither of those two.
    fn describe_unrelated_image(&self, image: &UsedImage) -> String {
        let UsedImage {
            name,
            kubernetes,
            etcd,
            ..
        } = image;
        let is_etcd_only_cluster = kubernetes.is_empty();
        if is_etcd_only_cluster {
            return "etcd alone".to_owned();
        }

        let new_version = &self.new.version;
        let old_version = &self.old.version;
        if kubernetes != new_version && kubernetes != old_version {
            return format!("Kubernetes {kubernetes}, and not {new_version} or {old_version}");
        }

        let side_with_same_name = Side::BOTH
            .into_iter()
            .find(|side| self.is_requested_image_of(*side, image));
        let Some(side) = side_with_same_name else {
            return format!(
                "the image {name}; name it with --image or --against-image to compare it"
            );
        };

        // Version and name match, so the contents must differ. A user's own build is identified by its id.
        if let Some(id) = own_build_id(image) {
            return format!("another build of {name}, which had the ID {id}");
        }

        // For a release, that leaves only etcd.
        let expected_etcd = self.etcd_version(side).unwrap_or("of this image");
        format!("{kubernetes} and etcd {etcd}, and not etcd {expected_etcd}")
    }
}

fn warn_of_removed_rounds(count: usize, cause: &str) -> String {
    match count {
        1 => format!("1 round does not count: it ran with {cause}"),
        _ => format!("{count} rounds do not count: they ran with {cause}"),
    }
}

/// The image that a round's cluster started with and, if it was upgraded to another one, that image too.
fn images_of_round(round: &LedgerEntry) -> impl Iterator<Item = UsedImage> {
    std::iter::once(round.node_image()).chain(round.upgrade_image.clone())
}

/// Makes a test result of the user's own build of Kubernetes comparable to that of a release.
///
/// Only releases are expected to have a known bug, so in a custom build it is recorded as an ordinary failure, in
/// `reasons`. This moves it to `known_failures`, and drops the other failures that it has caused.
pub(super) fn reclassify_known_bugs(round: &mut LedgerEntry) {
    let has_custom_build =
        images_of_round(round).any(|image| image.custom_id.is_some()) || round.inputs_id.is_some();
    if !has_custom_build {
        return;
    }

    let known_bugs: Vec<Reason> = round
        .reasons
        .extract_if(.., |reason| reason.shows_known_bug())
        .collect();
    for bug in &known_bugs {
        remove_consequences_of_bug(&mut round.reasons, bug);
    }
    round.known_failures.extend(known_bugs);
}

/// Removes the `failures` of the task in which a known `bug` has appeared, since the bug has caused them. They all stay
/// if one of them says that the task has also failed in a way that the bug does not explain.
fn remove_consequences_of_bug(failures: &mut Vec<Reason>, bug: &Reason) {
    let task = bug.task_name();
    let has_unexplained_failure = failures
        .iter()
        .any(|failure| failure.task_name() == task && failure.is_besides_known_bug());
    if !has_unexplained_failure {
        failures.retain(|failure| failure.task_name() != task);
    }
}
