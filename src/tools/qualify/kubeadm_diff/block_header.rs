//! The line that identifies a change in the file of accepted changes, today and for earlier releases of joinder.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use joinder_containers::image::cache_key;
use serde::{Deserialize, Serialize};

use super::difference::{Difference, Place, Variant, collect_variants};
use super::grouping::{Identity, Part};
use super::release::Release;

const ID_DIGITS: usize = 12;

/// `@@ ID @@ in COUNT of the scenarios, set HASH`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct BlockHeader {
    /// A hash of all edits and their subjects, also of those that the block has no room for.
    pub(super) id: String,
    pub(super) scenario_count: Option<usize>,
    /// A hash of the names of the scenarios that show each edit.
    pub(super) scenario_set: Option<String>,
}

impl BlockHeader {
    /// As this release of joinder writes it.
    pub(super) fn new(variants: &[Variant<'_>], release: Release) -> Self {
        let contents: Vec<String> = variants
            .iter()
            .map(|variant| {
                serde_json::json!([variant.edit, variant.subjects, variant.scenarios[0]])
                    .to_string()
            })
            .collect();
        let scenarios: BTreeSet<&str> = variants
            .iter()
            .flat_map(|variant| variant.scenarios.iter().copied())
            .collect();

        // The hashes differ in length, so that a block is only held against the scenarios of the release that has written it.
        let scenario_set = match release {
            Release::V0_4 => None,
            Release::V0_5 => Some(cache_key(&Vec::from_iter(&scenarios))[..8].to_owned()),
            Release::V0_6 => {
                let by_variant: Vec<String> = variants
                    .iter()
                    .map(|variant| variant.scenarios.join("\n"))
                    .collect();
                Some(cache_key(&by_variant)[..10].to_owned())
            }
        };
        Self {
            id: cache_key(&contents)[..ID_DIGITS].to_owned(),
            scenario_count: Some(scenarios.len()),
            scenario_set,
        }
    }

    pub(super) fn parse(block: &str) -> Option<Self> {
        let words: Vec<&str> = block
            .lines()
            .next()?
            .strip_prefix("@@")?
            .split_whitespace()
            .collect();
        let id = words
            .first()
            .filter(|id| id.chars().all(|c| c.is_ascii_hexdigit()))?;
        let word_after = |label| {
            words
                .iter()
                .skip_while(|word| **word != label)
                .nth(1)
                .copied()
        };
        Some(Self {
            id: (*id).to_owned(),
            // A damaged number accepts nothing.
            scenario_count: word_after("in").map(|count| count.parse().unwrap_or(0)),
            scenario_set: word_after("set").map(str::to_owned),
        })
    }

    /// A block accepts what it shows, and not the same change in further scenarios.
    pub(super) fn accepts(&self, current: &Self) -> bool {
        let has_its_scenarios = match self.scenario_set {
            Some(_) => self.scenario_set == current.scenario_set,
            None => self.scenario_count.is_none() || current.scenario_count <= self.scenario_count,
        };
        self.id == current.id && has_its_scenarios
    }

    /// Whether it has more scenarios than the `current` one, but no more than have given no result.
    pub(super) fn exceeds_by_undecided(&self, current: &Self, undecided_count: usize) -> bool {
        self.scenario_count
            .zip(current.scenario_count)
            .is_some_and(|(accepted, current)| {
                current < accepted && accepted - current <= undecided_count
            })
    }
}

impl fmt::Display for BlockHeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "@@ {} @@", self.id)?;
        if let Some(count) = self.scenario_count {
            write!(f, " in {count} of the scenarios")?;
        }
        if let Some(set) = &self.scenario_set {
            write!(f, ", set {set}")?;
        }
        Ok(())
    }
}

/// The blocks that an earlier release would write for a comparison. It had fewer scenarios, and a block for each place.
pub(super) struct EarlierHeaders {
    release: Release,
    by_place: BTreeMap<Place, BlockHeader>,
}

impl EarlierHeaders {
    pub(super) fn new(differences: &[Difference<'_>], release: Release) -> Self {
        let mut groups: BTreeMap<&Place, Vec<&Difference<'_>>> = BTreeMap::new();
        for difference in differences {
            if difference.since <= release {
                groups
                    .entry(&difference.place)
                    .or_default()
                    .push(difference);
            }
        }

        let by_place = groups.into_iter().map(|(place, group)| {
            let header = BlockHeader::new(&collect_variants(group), release);
            (place.clone(), header)
        });
        Self {
            release,
            by_place: by_place.collect(),
        }
    }

    /// The blocks that together accept a change. `None` if newer scenarios show an edit that the release has not seen.
    pub(super) fn select(&self, change: &[Part<'_>]) -> Option<BTreeSet<BlockHeader>> {
        let (known, newer): (Vec<_>, Vec<_>) = change
            .iter()
            .partition(|part| part.difference.since <= self.release);

        let [known_edits, newer_edits] = [&known, &newer].map(|parts| {
            let by_edit = parts
                .iter()
                .map(|part| ((&part.difference.edit, &part.identity), *part));
            by_edit.collect::<BTreeMap<_, _>>()
        });
        let is_covered = |newer| known_edits.values().any(|known| self.covers(known, newer));
        if !newer_edits.into_values().all(is_covered) {
            return None;
        }
        known
            .iter()
            .map(|part| self.by_place.get(&part.difference.place).cloned())
            .collect()
    }

    /// Whether accepting the `known` part also accepts that of a newer scenario.
    fn covers(&self, known: &Part<'_>, newer: &Part<'_>) -> bool {
        let (known_edit, newer_edit) = (&known.difference.edit, &newer.difference.edit);
        let is_item = matches!(
            known.identity,
            Identity::Item { .. } | Identity::KubeconfigNames
        );
        if known.identity == newer.identity
            && (!is_item || known_edit.to_replacement() == newer_edit.to_replacement())
        {
            return true;
        }

        // The newer scenarios have names and addresses of their own, which an edit may add or take away.
        let [_, new_words] = known_edit.replaced_words();
        let is_alike = (known_edit.removed.is_empty() && newer_edit.removed.is_empty())
            || (known_edit.added.is_empty() && newer_edit.added.is_empty())
            || (!new_words.is_empty() && new_words == newer_edit.replaced_words()[1]);
        self.release >= Release::V0_5
            && known.difference.place == newer.difference.place
            && is_alike
    }
}
