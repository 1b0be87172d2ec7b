//! The two sides of a comparison, and which rounds of a ledger belong to each.

use std::collections::BTreeMap;

use crate::event::UsedImage;
use crate::expect::{BESIDES_KNOWN_BUG, KNOWN_BAD};
use crate::ledger::file::{Entry, Reason};
use crate::text::markdown::markdown;

/// One of the two sides.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Side {
    /// The version in question.
    New,
    /// The version that it is compared with.
    Old,
}

/// What one side tests: a release, or an image that the user has named.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Candidate {
    /// The version of Kubernetes, `v1.37.3`.
    pub version: String,
    /// The image's name; `None` for the release.
    pub image: Option<String>,
}

impl Candidate {
    /// `v1.37.3`, or `v1.37.3 (my/node:fix)`.
    pub fn label(&self) -> String {
        match &self.image {
            Some(image) => format!("{} ({image})", self.version),
            None => self.version.clone(),
        }
    }
}

/// What tells the images of one candidate apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Contents {
    /// Empty in rounds of images whose etcd joinder did not know.
    etcd: String,
    own_id: Option<String>,
}

impl Contents {
    fn of(image: &UsedImage) -> Self {
        Self {
            etcd: image.etcd.clone(),
            own_id: image.own_id.clone(),
        }
    }

    fn are_in(&self, image: &UsedImage) -> bool {
        self.own_id == image.own_id && (image.etcd.is_empty() || self.etcd == image.etcd)
    }
}

/// Both candidates. Only one image of each counts, so that no result is a mixture.
#[derive(Debug)]
pub(super) struct Candidates {
    new: Candidate,
    old: Candidate,
    /// The images that tests run with.
    in_use: BTreeMap<Side, Contents>,
    /// For a side without an image in use: the one with the most rounds.
    recorded: BTreeMap<Side, Contents>,
}

impl Candidates {
    pub(super) fn new(new: Candidate, old: Candidate) -> Self {
        Self {
            new,
            old,
            in_use: BTreeMap::new(),
            recorded: BTreeMap::new(),
        }
    }

    pub(super) fn get(&self, side: Side) -> &Candidate {
        match side {
            Side::New => &self.new,
            Side::Old => &self.old,
        }
    }

    /// The name of a side in Markdown.
    pub(super) fn title(&self, side: Side) -> String {
        markdown(&self.get(side).label())
    }

    pub(super) fn use_image(&mut self, side: Side, image: &UsedImage) {
        self.in_use.insert(side, Contents::of(image));
    }

    /// The version of etcd in the rounds that count, if it is known.
    pub(super) fn etcd(&self, side: Side) -> Option<&str> {
        self.contents(side)
            .map(|contents| contents.etcd.as_str())
            .filter(|etcd| !etcd.is_empty())
    }

    fn contents(&self, side: Side) -> Option<&Contents> {
        self.in_use.get(&side).or_else(|| self.recorded.get(&side))
    }

    /// Does the image have the version and the name of this side?
    fn names(&self, side: Side, image: &UsedImage) -> bool {
        let is_named_by = |candidate: &Candidate| candidate.image.as_ref() == Some(&image.name);
        let is_release =
            image.own_id.is_none() && !is_named_by(&self.new) && !is_named_by(&self.old);

        let candidate = self.get(side);
        candidate.version == image.kubernetes
            && if candidate.image.is_some() {
                is_named_by(candidate)
            } else {
                is_release
            }
    }

    fn has(&self, side: Side, image: &UsedImage) -> bool {
        self.names(side, image)
            && self
                .contents(side)
                .is_some_and(|contents| contents.are_in(image))
    }

    /// Did the round run with this side only?
    pub(super) fn ran_with(&self, side: Side, round: &Entry) -> bool {
        images_of(round).all(|image| self.has(side, &image))
    }

    /// Did the round begin with the old side, and upgrade to the new one?
    pub(super) fn upgraded_in(&self, round: &Entry) -> bool {
        // a ledger without the key `upgrade` names only the version, in `case`
        let ends_with_new = round
            .upgrade
            .as_ref()
            .map_or(self.new.image.is_none(), |image| self.has(Side::New, image));
        ends_with_new && self.has(Side::Old, &round.node_image())
    }

    /// Removes the rounds that belong to neither side. Returns a warning for each kind of them.
    pub(super) fn select(&mut self, rounds: &mut Vec<Entry>) -> Vec<String> {
        let sides = [Side::New, Side::Old].into_iter();
        self.recorded = sides
            .filter_map(|side| Some((side, self.most_frequent(side, rounds)?)))
            .collect();

        let mut left_out: BTreeMap<String, usize> = BTreeMap::new();
        rounds.retain(|round| {
            let Some(difference) = self.difference_of(round) else {
                return true;
            };
            *left_out.entry(difference).or_default() += 1;
            false
        });

        let warnings = left_out.into_iter().map(|(difference, count)| match count {
            1 => format!("1 round does not count: it ran with {difference}"),
            _ => format!("{count} rounds do not count: they ran with {difference}"),
        });
        warnings.collect()
    }

    fn most_frequent(&self, side: Side, rounds: &[Entry]) -> Option<Contents> {
        let images = rounds
            .iter()
            .filter(|round| round.custom.is_empty())
            .flat_map(images_of);

        let mut counts: BTreeMap<Contents, usize> = BTreeMap::new();
        for image in images.filter(|image| self.names(side, image)) {
            *counts.entry(Contents::of(&image)).or_default() += 1;
        }
        counts
            .into_iter()
            .max_by_key(|(contents, count)| (!contents.etcd.is_empty(), *count))
            .map(|(contents, _)| contents)
    }

    /// What a round ran with that neither side has.
    fn difference_of(&self, round: &Entry) -> Option<String> {
        if !round.custom.is_empty() {
            return Some(format!("custom {}", round.custom.join(" and ")));
        }

        let image = images_of(round)
            .find(|image| !self.has(Side::New, image) && !self.has(Side::Old, image))?;
        let UsedImage {
            name,
            kubernetes,
            etcd,
            own_id,
        } = &image;
        let side = [Side::New, Side::Old]
            .into_iter()
            .find(|side| self.names(*side, &image));
        Some(match (side, own_id) {
            _ if kubernetes.is_empty() => "etcd alone".to_owned(),
            (None, _) if ![&self.new.version, &self.old.version].contains(&kubernetes) => {
                format!(
                    "Kubernetes {kubernetes}, and not {} or {}",
                    self.new.version, self.old.version
                )
            }
            (None, _) => {
                format!("the image {name}; name it with --image or --against-image to compare it")
            }
            (Some(_), Some(id)) => format!("another build of {name}, which had the ID {id}"),
            (Some(side), None) => format!(
                "{kubernetes} and etcd {etcd}, and not etcd {}",
                self.etcd(side).unwrap_or("of this image")
            ),
        })
    }
}

fn images_of(round: &Entry) -> impl Iterator<Item = UsedImage> {
    std::iter::once(round.node_image()).chain(round.upgrade.clone())
}

/// No bug is expected in an own build, so a known one fails its round. This records it as with a release, so that the two can be compared.
pub(super) fn mark_known_bugs(round: &mut Entry) {
    if images_of(round).all(|image| image.own_id.is_none()) {
        return;
    }

    let (bugs, mut others): (Vec<Reason>, Vec<Reason>) = round
        .reasons
        .drain(..)
        .partition(|reason| reason.check.contains(KNOWN_BAD));
    for bug in &bugs {
        let task = bug.task();
        let has_other_failure = others
            .iter()
            .any(|reason| reason.task() == task && reason.check.ends_with(BESIDES_KNOWN_BUG));
        others.retain(|reason| has_other_failure || reason.task() != task);
    }
    round.reasons = others;
    round.known.extend(bugs);
}
