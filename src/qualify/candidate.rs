//! The two sides of a comparison, and which rounds of a ledger belong to each.

use std::collections::BTreeMap;

use crate::event::UsedImage;
use crate::expect::{BESIDES_KNOWN_BUG, KNOWN_BAD_PREFIX};
use crate::ledger::file::{LedgerEntry, Reason};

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

/// What one side tests: a release, or an image that the user has named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Candidate {
    /// The version of Kubernetes, `v1.37.3`.
    pub(crate) version: String,
    /// The image's name; `None` for the release.
    pub(crate) image: Option<String>,
}

impl Candidate {
    /// `v1.37.3`, or `v1.37.3 (my/node:fix)`.
    pub(crate) fn label(&self) -> String {
        match &self.image {
            Some(image) => format!("{} ({image})", self.version),
            None => self.version.clone(),
        }
    }

    fn names_image(&self, image: &UsedImage) -> bool {
        self.image.as_ref() == Some(&image.name)
    }
}

/// What tells the images of one candidate apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct ImageContents {
    /// Empty in rounds of images whose etcd joinder did not know.
    etcd: String,
    own_id: Option<String>,
}

impl ImageContents {
    fn from_image(image: &UsedImage) -> Self {
        Self {
            etcd: image.etcd.clone(),
            own_id: image.custom_id.clone(),
        }
    }

    fn etcd_version(&self) -> Option<&str> {
        if self.etcd.is_empty() {
            None
        } else {
            Some(&self.etcd)
        }
    }

    fn matches(&self, image: &UsedImage) -> bool {
        self.own_id == image.custom_id && (image.etcd.is_empty() || self.etcd == image.etcd)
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

    pub(super) fn use_image(&mut self, side: Side, image: &UsedImage) {
        self.in_use.insert(side, ImageContents::from_image(image));
    }

    /// The version of etcd in the rounds that count, if it is known.
    pub(super) fn etcd_version(&self, side: Side) -> Option<&str> {
        self.counting_contents(side)?.etcd_version()
    }

    /// Did the round run with this side only?
    pub(super) fn ran_with(&self, side: Side, round: &LedgerEntry) -> bool {
        images_of_round(round).all(|image| self.image_counts_for(side, &image))
    }

    /// Did the round begin with the old side, and upgrade to the new one?
    pub(super) fn upgraded_in(&self, round: &LedgerEntry) -> bool {
        let ends_with_new = match &round.upgrade_image {
            Some(image) => self.image_counts_for(Side::New, image),
            // a ledger without the key `upgrade` names only the version, in `case`
            None => self.new.image.is_none(),
        };
        ends_with_new && self.image_counts_for(Side::Old, &round.node_image())
    }

    /// Removes the rounds that belong to neither side. Returns a warning for each kind of them.
    pub(super) fn remove_foreign_rounds(&mut self, rounds: &mut Vec<LedgerEntry>) -> Vec<String> {
        self.most_recorded.clear();
        for side in Side::BOTH {
            if let Some(contents) = self.most_frequent_contents(side, rounds) {
                self.most_recorded.insert(side, contents);
            }
        }

        let mut removed_by_cause: BTreeMap<String, usize> = BTreeMap::new();
        for round in std::mem::take(rounds) {
            match self.describe_foreign_setup(&round) {
                Some(cause) => *removed_by_cause.entry(cause).or_default() += 1,
                None => rounds.push(round),
            }
        }

        let warnings = removed_by_cause
            .into_iter()
            .map(|(cause, count)| match count {
                1 => format!("1 round does not count: it ran with {cause}"),
                _ => format!("{count} rounds do not count: they ran with {cause}"),
            });
        warnings.collect()
    }

    fn counting_contents(&self, side: Side) -> Option<&ImageContents> {
        self.in_use
            .get(&side)
            .or_else(|| self.most_recorded.get(&side))
    }

    /// Does the image have the version and the name of this side? Its contents may still differ.
    fn image_belongs_to(&self, side: Side, image: &UsedImage) -> bool {
        let candidate = self.get(side);
        if candidate.version != image.kubernetes {
            return false;
        }

        if candidate.image.is_some() {
            candidate.names_image(image)
        } else {
            self.is_release(image)
        }
    }

    fn is_release(&self, image: &UsedImage) -> bool {
        image.custom_id.is_none() && !self.new.names_image(image) && !self.old.names_image(image)
    }

    fn image_counts_for(&self, side: Side, image: &UsedImage) -> bool {
        self.image_belongs_to(side, image)
            && self
                .counting_contents(side)
                .is_some_and(|contents| contents.matches(image))
    }

    /// Contents with a known etcd win over more frequent ones without.
    fn most_frequent_contents(&self, side: Side, rounds: &[LedgerEntry]) -> Option<ImageContents> {
        let mut counts: BTreeMap<ImageContents, usize> = BTreeMap::new();
        for round in rounds
            .iter()
            .filter(|round| round.customizations.is_empty())
        {
            for image in images_of_round(round) {
                if self.image_belongs_to(side, &image) {
                    *counts.entry(ImageContents::from_image(&image)).or_default() += 1;
                }
            }
        }

        let (contents, _count) = counts
            .into_iter()
            .max_by_key(|(contents, count)| (contents.etcd_version().is_some(), *count))?;
        Some(contents)
    }

    /// What a round ran with that neither side has.
    fn describe_foreign_setup(&self, round: &LedgerEntry) -> Option<String> {
        if !round.customizations.is_empty() {
            return Some(format!("custom {}", round.customizations.join(" and ")));
        }

        let foreign_image = images_of_round(round).find(|image| {
            !self.image_counts_for(Side::New, image) && !self.image_counts_for(Side::Old, image)
        })?;
        Some(self.describe_foreign_image(&foreign_image))
    }

    fn describe_foreign_image(&self, image: &UsedImage) -> String {
        let UsedImage {
            name,
            kubernetes,
            etcd,
            custom_id: own_id,
        } = image;
        if kubernetes.is_empty() {
            return "etcd alone".to_owned();
        }
        if *kubernetes != self.new.version && *kubernetes != self.old.version {
            return format!(
                "Kubernetes {kubernetes}, and not {} or {}",
                self.new.version, self.old.version
            );
        }
        let Some(side) = Side::BOTH
            .into_iter()
            .find(|side| self.image_belongs_to(*side, image))
        else {
            return format!(
                "the image {name}; name it with --image or --against-image to compare it"
            );
        };
        if let Some(id) = own_id {
            return format!("another build of {name}, which had the ID {id}");
        }

        let expected_etcd = self.etcd_version(side).unwrap_or("of this image");
        format!("{kubernetes} and etcd {etcd}, and not etcd {expected_etcd}")
    }
}

fn images_of_round(round: &LedgerEntry) -> impl Iterator<Item = UsedImage> {
    std::iter::once(round.node_image()).chain(round.upgrade_image.clone())
}

/// No bug is expected in an own build, so a known one fails its round. This records it as with a release, so that the two can be compared.
pub(super) fn mark_known_bugs(round: &mut LedgerEntry) {
    if images_of_round(round).all(|image| image.custom_id.is_none()) {
        return;
    }

    let known_bugs: Vec<Reason> = round
        .reasons
        .extract_if(.., |reason| reason.check.contains(KNOWN_BAD_PREFIX))
        .collect();
    for bug in &known_bugs {
        let task = bug.task_name();
        let has_other_failure = round
            .reasons
            .iter()
            .any(|reason| reason.task_name() == task && reason.check.ends_with(BESIDES_KNOWN_BUG));
        if !has_other_failure {
            round.reasons.retain(|reason| reason.task_name() != task);
        }
    }
    round.known_failures.extend(known_bugs);
}
