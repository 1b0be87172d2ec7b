//! Whether the times or the resource use of two versions differ by more than chance can explain.

use std::cmp::Ordering;

use joinder_model::ledger::statistics::quantile;

/// With fewer rounds of a version, times are not compared.
pub(super) const MIN_TIMED_ROUNDS: usize = 5;
/// With each version, if there is time for them.
pub(super) const MAX_TIMED_ROUNDS: usize = 20;

pub(super) struct SampleComparison {
    pub(super) new: Quartiles,
    pub(super) old: Quartiles,
    /// Of the new version to the old one. `Equal` if chance can explain the difference.
    pub(super) order: Ordering,
}

impl SampleComparison {
    /// `None` if either version has too few samples.
    pub(super) fn new(new: &[u64], old: &[u64]) -> Option<Self> {
        if new.len().min(old.len()) < MIN_TIMED_ROUNDS {
            return None;
        }
        Some(Self {
            new: Quartiles::from_samples(new)?,
            old: Quartiles::from_samples(old)?,
            order: compare_by_ranks(new, old),
        })
    }

    pub(super) fn ratio_of_medians(&self) -> f64 {
        self.new.median / self.old.median
    }
}

pub(super) struct Quartiles {
    pub(super) lower: f64,
    pub(super) median: f64,
    pub(super) upper: f64,
}

impl Quartiles {
    #[expect(clippy::cast_precision_loss, reason = "only a few digits are shown")]
    fn from_samples(samples: &[u64]) -> Option<Self> {
        Some(Self {
            lower: quantile(samples, 0.25)? as f64,
            median: quantile(samples, 0.5)? as f64,
            upper: quantile(samples, 0.75)? as f64,
        })
    }
}

/// The Mann-Whitney test. Each new sample is paired with each old one. If both versions are equal, the new sample is the larger one
/// about as often as the smaller one.
fn compare_by_ranks(new: &[u64], old: &[u64]) -> Ordering {
    let larger_pairs = count_larger_pairs(new, old);
    let smaller_pairs = count_larger_pairs(old, new);

    if larger_pairs.abs_diff(smaller_pairs) <= max_imbalance_by_chance(new.len(), old.len()) {
        Ordering::Equal
    } else {
        larger_pairs.cmp(&smaller_pairs)
    }
}

/// Returns two standard deviations of the imbalance between larger and smaller pairs, rounded down. For two equal
/// versions with `n` and `m` samples, a larger imbalance has a chance of less than 5 %.
fn max_imbalance_by_chance(n: usize, m: usize) -> usize {
    // This is the variance of Mann-Whitney's U, times 4 because the imbalance changes by 2 when U changes by 1.
    let variance = n * m * (n + m + 1) / 3;
    (4 * variance).isqrt()
}

fn count_larger_pairs(samples: &[u64], others: &[u64]) -> usize {
    let mut count = 0;
    for sample in samples {
        count += others.iter().filter(|other| sample > *other).count();
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_that_chance_explains_is_not_reported() {
        let old = [25, 31, 31, 32, 32];
        for (new, expected) in [
            ([30, 33, 34, 34, 35], Ordering::Equal),
            ([33; 5], Ordering::Greater),
            ([20; 5], Ordering::Less),
        ] {
            assert_eq!(compare_by_ranks(&new, &old), expected);
        }
    }
}
