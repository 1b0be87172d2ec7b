//! Which tests a part of a comparison runs.

use std::time::Duration;

use super::candidate::Side;
use super::test_definition::Test;
use super::timing::MIN_TIMED_ROUNDS;
use joinder_run::split::Part;

/// A test with the versions that one machine runs it with.
struct WorkItem {
    test_index: usize,
    /// `None` for both.
    only_side: Option<Side>,
    duration: Duration,
}

/// Reduces the repetitions of the test whose times are compared to the minimum that such a comparison needs.
///
/// This is for a comparison that runs several tests at once, or is split into parts. The timed test needs a machine to
/// itself, so more rounds would keep everything else waiting.
pub(crate) fn limit_timed_rounds(tests: &mut [Test]) {
    for test in tests {
        test.timed_rounds = test.timed_rounds.min(MIN_TIMED_ROUNDS);
    }
}

/// Returns the tests that one machine runs if the comparison is split into parts, in their original order. The parts
/// take about equally long, so a machine may get a long test with only one of the two versions.
pub(crate) fn select_part(tests: &[Test], part: Part) -> Vec<Test> {
    let all_work = list_work_items(tests, part.count);
    let own_work = part.select(all_work, |item| item.duration);

    let mut selected = Vec::new();
    for (test_index, test) in tests.iter().enumerate() {
        let items_of_test: Vec<&WorkItem> = own_work
            .iter()
            .filter(|item| item.test_index == test_index)
            .collect();
        let only_side = match items_of_test.as_slice() {
            [] => continue,
            [item] => item.only_side,
            // The test was split by version, but this machine has got both halves, so it is not limited to one.
            _ => None,
        };
        selected.push(Test {
            only_side,
            ..test.clone()
        });
    }
    selected
}

/// How long these tests take on one machine, if no test is repeated to confirm a failure.
pub(crate) fn expected_time(tests: &[Test]) -> Duration {
    tests.iter().map(Test::expected_time).sum()
}

/// Divides the tests into the items of work that are distributed among `part_count` machines. A test is normally one
/// item. If it takes longer than a machine's fair share, its run with the new version and its run with the old version
/// become separate items, where possible.
fn list_work_items(tests: &[Test], part_count: usize) -> Vec<WorkItem> {
    let time_per_part = expected_time(tests) / u32::try_from(part_count).unwrap_or(u32::MAX);

    let mut items = Vec::new();
    for (test_index, test) in tests.iter().enumerate() {
        if test.expected_time() > time_per_part && can_split_by_version(test) {
            for side in Side::BOTH {
                items.push(WorkItem {
                    test_index,
                    only_side: Some(side),
                    // Such an item runs the test once, with one version (side).
                    duration: test.round_time,
                });
            }
        } else {
            items.push(WorkItem {
                test_index,
                only_side: None,
                duration: test.expected_time(),
            });
        }
    }
    items
}

/// The timed test stays whole, because its times must come from one machine.
fn can_split_by_version(test: &Test) -> bool {
    test.needs_old_result() && !test.is_timed()
}

#[cfg(test)]
mod tests {
    use semver::Version;

    use super::*;
    use crate::test_list::{VersionPair, load_tests};
    use joinder_run::runner::ClusterOptions;
    use joinder_run::split::Durations;

    fn parts(count: usize) -> Vec<Vec<Test>> {
        let versions = VersionPair {
            new: &Version::new(1, 37, 3),
            old: &Version::new(1, 36, 3),
        };
        let mut tests = load_tests(
            Some(versions),
            &ClusterOptions::default(),
            &Durations::load_for_qualification(&[]).unwrap(),
        )
        .unwrap()
        .tests;
        limit_timed_rounds(&mut tests);
        (0..count)
            .map(|index| select_part(&tests, Part { index, count }))
            .collect()
    }

    #[test]
    fn each_test_runs_with_each_version_in_exactly_one_part_and_the_timed_one_in_the_same() {
        let all_tests = parts(1).remove(0);
        for count in [2, 5, 20, 50, 200] {
            let in_parts = parts(count).concat();

            for test in &all_tests {
                let copies: Vec<&Test> = in_parts
                    .iter()
                    .filter(|other| other.name() == test.name())
                    .collect();
                for side in Side::BOTH {
                    assert_eq!(
                        copies
                            .iter()
                            .filter(|copy| copy.is_assigned_to_this_machine(side))
                            .count(),
                        1,
                        "{}",
                        test.name()
                    );
                }
                assert!(test.timed_rounds == 0 || copies.len() == 1);
            }
        }
    }

    #[test]
    fn the_guide_has_the_largest_speed_up_that_the_recorded_durations_give() {
        let guide = include_str!("../../../docs/guides/many-clusters.md");
        let total = expected_time(&parts(1)[0]);

        let longest = parts(50).iter().map(|tests| expected_time(tests)).max();

        let speed_up = total.div_duration_f64(longest.unwrap());
        let text = format!("at most {speed_up:.0} times");
        assert!(guide.contains(&text), "{text}");
    }
}
