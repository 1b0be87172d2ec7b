//! Chooses few combinations of settings in which each two values meet. Leaving a setting out counts as one of its values.

use std::collections::BTreeSet;

/// One value of one setting, by their indexes. The index after the last value leaves the setting out.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Choice {
    setting: usize,
    value: usize,
}

/// The smaller one first.
type Pair = (Choice, Choice);

pub(super) fn cover_pairs<T: Clone>(settings: &[Vec<T>]) -> Vec<Vec<T>> {
    let choices: Vec<Vec<Choice>> = settings
        .iter()
        .enumerate()
        .map(|(setting, values)| {
            (0..=values.len())
                .map(|value| Choice { setting, value })
                .collect()
        })
        .collect();
    let mut uncovered = list_pairs(&choices.concat());

    let mut combinations = Vec::new();
    while let Some(&pair) = uncovered.first() {
        let row = complete_row(pair, &choices, &uncovered);
        uncovered = &uncovered - &list_pairs(&row);

        let values = row
            .iter()
            .filter_map(|choice| settings[choice.setting].get(choice.value));
        combinations.push(values.cloned().collect());
    }
    combinations
}

fn list_pairs(choices: &[Choice]) -> BTreeSet<Pair> {
    let mut pairs = BTreeSet::new();
    for first in choices {
        let partners = choices
            .iter()
            .filter(|second| first.setting < second.setting);
        pairs.extend(partners.map(|second| (*first, *second)));
    }
    pairs
}

/// Gives each other setting the value that covers the most pairs.
fn complete_row(
    (first, second): Pair,
    choices: &[Vec<Choice>],
    uncovered: &BTreeSet<Pair>,
) -> Vec<Choice> {
    let mut row = vec![first, second];
    for (setting, alternatives) in choices.iter().enumerate() {
        if setting == first.setting || setting == second.setting {
            continue;
        }
        let best = alternatives.iter().copied().max_by_key(|&choice| {
            let pairs = row
                .iter()
                .map(|&other| (choice.min(other), choice.max(other)));
            pairs.filter(|pair| uncovered.contains(pair)).count()
        });
        row.extend(best);
    }
    row.sort();
    row
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_meets_each_value_and_the_absence_of_each_other_setting() {
        let settings: Vec<Vec<(usize, usize)>> = (0..20)
            .map(|setting| (0..=setting % 3).map(|value| (setting, value)).collect())
            .collect();

        let rows = cover_pairs(&settings);

        assert!(rows.len() < 50, "{}", rows.len());
        for first in settings.concat() {
            let with_first = || rows.iter().filter(|row| row.contains(&first));
            for second in settings
                .concat()
                .iter()
                .filter(|second| second.0 != first.0)
            {
                assert!(with_first().any(|row| row.contains(second)));
                assert!(with_first().any(|row| row.iter().all(|value| value.0 != second.0)));
            }
        }
    }
}
