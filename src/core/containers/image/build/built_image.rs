//! The result of a build.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BuiltImage {
    pub name: String,
    pub already_existed: bool,
    /// Resources that could not be removed afterwards, each with the command that removes it.
    pub leftovers: Vec<String>,
}

impl BuiltImage {
    pub(crate) fn newly_built(name: String, leftovers: Vec<String>) -> Self {
        Self {
            name,
            already_existed: false,
            leftovers,
        }
    }

    pub(crate) fn existing(name: String) -> Self {
        Self {
            name,
            already_existed: true,
            leftovers: Vec::new(),
        }
    }
}
