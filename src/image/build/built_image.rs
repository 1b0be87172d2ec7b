//! The result of a build.

#[derive(Clone, Debug, PartialEq, Eq)]
// RENAME: BuiltImage
pub struct Built {
    pub name: String,
    // RENAME: already_existed
    pub reused: bool,
    /// Resources that could not be removed afterwards, each with the command that removes it.
    // RENAME: leftovers
    pub left: Vec<String>,
}

impl Built {
    pub(crate) fn newly_built(name: String, leftovers: Vec<String>) -> Self {
        Self {
            name,
            reused: false,
            left: leftovers,
        }
    }

    pub(crate) fn existing(name: String) -> Self {
        Self {
            name,
            reused: true,
            left: Vec::new(),
        }
    }
}
