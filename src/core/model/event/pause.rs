//! What the user can do with a case that has paused at a failure.

use joinder_system::string_enum;

string_enum! {
    /// How a case goes on after a pause.
    PauseChoice {
        Retry = "retry",
        Next = "next",
        Keep = "keep",
        CleanUp = "clean-up",
    }
}

impl PauseChoice {
    pub fn description(self) -> &'static str {
        match self {
            Self::Retry => "try the task again",
            Self::Next => "go on with the next task",
            Self::Keep => "keep the cluster, and end",
            Self::CleanUp => "clean up",
        }
    }

    /// The letter that stands for it.
    pub fn key(self) -> &'static str {
        &self.as_str()[..1]
    }

    /// Whether the user means this by what they have typed: its letter, or its word.
    pub fn is_meant_by(self, answer: &str) -> bool {
        let answer = answer.trim().to_lowercase().replace(' ', "-");
        !answer.is_empty() && self.as_str().starts_with(&answer)
    }

    /// Whether further tasks run as if nothing had failed.
    pub fn goes_on(self) -> bool {
        matches!(self, Self::Retry | Self::Next)
    }
}

#[cfg(test)]
mod tests {
    use super::PauseChoice;

    #[test]
    fn a_choice_is_its_letter_or_its_word() {
        for answer in ["c", "C\n", " clean up ", "clean-up", "clean"] {
            assert!(PauseChoice::CleanUp.is_meant_by(answer), "{answer:?}");
        }
        // Someone who takes the pause for a shell, or wants to continue, must not lose the cluster.
        for answer in ["", "\n", "continue", "crictl ps", "k"] {
            assert!(!PauseChoice::CleanUp.is_meant_by(answer), "{answer:?}");
        }
    }
}
