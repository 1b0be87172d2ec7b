//! The results of cases, tests and trials, and the exit code that they add up to. `run`, `qualify` and `explore` each
//! list what they must have seen, and give every item a [`Conclusion`]. Only [`decide_exit_code`] says what passes.

/// What has come of one required item: a case of `run`, a test of `qualify` or its comparison of kubeadm, or a trial of `explore`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conclusion {
    Passed,
    /// It has failed with the symptom of a known bug.
    Known,
    /// It is not required of these versions, or of this part of the work.
    NotApplicable,
    /// It was never attempted, as when the budget has ended.
    NotAttempted,
    /// Something could not be removed.
    Leftovers,
    /// Its evidence shows neither a pass nor a failure of the version in question.
    Inconclusive,
    /// Its evidence is absent, unreadable, or of another build.
    Missing,
    /// It was stopped, or its result is lost.
    Unfinished,
    Failed,
}

/// What an inconclusive result means for its command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InconclusivePolicy {
    Report,
    CountAsPassed,
    CountAsFailed,
}

/// The exit codes that report a result, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum ResultCode {
    #[default]
    Passed,
    Leftovers,
    Inconclusive,
    Failed,
}

/// The exit code of a command whose work has these results. The worst one decides, and no result at all is no pass.
pub fn decide_exit_code(
    conclusions: impl IntoIterator<Item = Conclusion>,
    policy: InconclusivePolicy,
) -> ResultCode {
    use Conclusion::{
        Failed, Inconclusive, Known, Leftovers, Missing, NotApplicable, NotAttempted, Passed,
        Unfinished,
    };
    use InconclusivePolicy::{CountAsFailed, CountAsPassed};

    let codes = conclusions
        .into_iter()
        .map(|conclusion| match (conclusion, policy) {
            (Failed, _) | (NotAttempted | Inconclusive | Missing | Unfinished, CountAsFailed) => {
                ResultCode::Failed
            }
            // `--inconclusive pass` is not meant for work that has broken off.
            (Passed | Known | NotApplicable, _)
            | (NotAttempted | Inconclusive | Missing, CountAsPassed) => ResultCode::Passed,
            (NotAttempted | Inconclusive | Missing | Unfinished, _) => ResultCode::Inconclusive,
            (Leftovers, _) => ResultCode::Leftovers,
        });
    codes.max().unwrap_or(ResultCode::Inconclusive)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worst_result_decides_and_no_policy_passes_unfinished_work() {
        use InconclusivePolicy::{CountAsFailed, CountAsPassed, Report};
        use ResultCode::{Failed, Inconclusive, Leftovers, Passed};

        for (conclusion, expected) in [
            (Conclusion::Known, [Passed; 3]),
            (Conclusion::NotApplicable, [Passed; 3]),
            (Conclusion::Missing, [Inconclusive, Passed, Failed]),
            (Conclusion::NotAttempted, [Inconclusive, Passed, Failed]),
            (Conclusion::Leftovers, [Leftovers; 3]),
            (Conclusion::Inconclusive, [Inconclusive, Passed, Failed]),
            (Conclusion::Unfinished, [Inconclusive, Inconclusive, Failed]),
            (Conclusion::Failed, [Failed; 3]),
        ] {
            let codes = [Report, CountAsPassed, CountAsFailed]
                .map(|policy| decide_exit_code([conclusion, Conclusion::Passed], policy));
            assert_eq!(codes, expected, "{conclusion:?}");
        }
    }
}
