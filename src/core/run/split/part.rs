//! One of several parts of a list of units, and which units it gets.

use std::cmp::Reverse;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// As many jobs as a matrix of GitHub Actions can have.
pub const MAX_PARTS: usize = 256;

/// `2/6`: the second of six parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    /// Counted from 0.
    pub index: usize,
    pub count: usize,
}

impl Part {
    pub const WHOLE: Self = Self { index: 0, count: 1 };

    /// As people count: from 1.
    pub fn number(self) -> usize {
        self.index + 1
    }

    /// Returns the part with this `index` among `count` smaller parts of this one. The indexes are interleaved, so that
    /// `owns_name` gives the smaller parts together exactly the names of this part.
    #[must_use]
    pub fn subdivide(self, index: usize, count: usize) -> Self {
        Self {
            index: self.index + index * self.count,
            count: self.count * count,
        }
    }

    /// Keeps the units that [`assign_parts`] gives to this part, in their order.
    pub fn select<T>(self, units: Vec<T>, duration_of: impl Fn(&T) -> Duration) -> Vec<T> {
        let durations: Vec<Duration> = units.iter().map(duration_of).collect();
        let part_of_unit = assign_parts(&durations, self.count);

        let mut selected = Vec::new();
        for (unit, part) in units.into_iter().zip(part_of_unit) {
            if part == self.index {
                selected.push(unit);
            }
        }
        selected
    }

    /// Returns whether the unit with this name belongs to this part. A hash assigns each name to exactly one part, so
    /// this works for units that are only discovered during the run, when the parts cannot agree on a list.
    pub fn owns_name(self, name: &str) -> bool {
        let digest = Sha256::digest(name);
        let number = usize::from(u16::from_be_bytes([digest[0], digest[1]]));
        number % self.count == self.index
    }
}

#[derive(Debug, thiserror::Error)]
#[error("write it as PART/PARTS, as in 2/6, with at most {MAX_PARTS} shards")]
pub struct ParsePartError;

impl FromStr for Part {
    type Err = ParsePartError;

    fn from_str(text: &str) -> Result<Self, ParsePartError> {
        let (number, count) = text.split_once('/').ok_or(ParsePartError)?;
        let number: usize = number.parse().map_err(|_| ParsePartError)?;
        let count: usize = count.parse().map_err(|_| ParsePartError)?;
        if count > MAX_PARTS || !(1..=count).contains(&number) {
            return Err(ParsePartError);
        }

        let index = number - 1;
        Ok(Self { index, count })
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number(), self.count)
    }
}

/// Spreads units of work, which have these `durations`, evenly over the parts. Returns the index of each unit's part.
///
/// The result depends only on the arguments, so each machine works out the same one.
fn assign_parts(durations: &[Duration], part_count: usize) -> Vec<usize> {
    // Without a minimum, units with a duration of zero would all pile up in one part.
    const MIN_DURATION: Duration = Duration::from_millis(1);

    let mut units_longest_first: Vec<usize> = (0..durations.len()).collect();
    units_longest_first.sort_by_key(|&unit| Reverse(durations[unit]));

    let mut part_of_unit = vec![0; durations.len()];
    let mut work_of_part = vec![Duration::ZERO; part_count];
    for unit in units_longest_first {
        let least_busy_part = (0..part_count)
            .min_by_key(|&part| work_of_part[part])
            .unwrap_or(0);
        part_of_unit[unit] = least_busy_part;
        work_of_part[least_busy_part] += durations[unit].max(MIN_DURATION);
    }
    part_of_unit
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(count: usize) -> impl Iterator<Item = Part> {
        (0..count).map(move |index| Part { index, count })
    }

    #[test]
    fn a_long_unit_gets_a_part_to_itself() {
        let seconds = vec![10, 60, 10, 20, 10, 10];
        let selected: Vec<Vec<u64>> = parts(2)
            .map(|part| part.select(seconds.clone(), |seconds| Duration::from_secs(*seconds)))
            .collect();

        assert_eq!(selected, [vec![60], vec![10, 10, 20, 10, 10]]);
    }

    #[test]
    fn each_unit_is_in_exactly_one_part() {
        for count in [1, 3, 7, 40] {
            let mut all: Vec<u64> = parts(count)
                .flat_map(|part| {
                    part.select((0..25).collect(), |unit| Duration::from_secs(unit % 4))
                })
                .collect();
            all.sort_unstable();

            assert_eq!(all, (0..25).collect::<Vec<_>>());
        }
    }

    #[test]
    fn the_smaller_parts_of_a_part_have_exactly_its_names() {
        for name in (0..100).map(|number| number.to_string()) {
            assert_eq!(parts(3).filter(|part| part.owns_name(&name)).count(), 1);
            for part in parts(3) {
                let owners = (0..4).filter(|index| part.subdivide(*index, 4).owns_name(&name));
                assert_eq!(owners.count(), usize::from(part.owns_name(&name)));
            }
        }
    }
}
