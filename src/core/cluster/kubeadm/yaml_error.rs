//! Why the documents that a user has written for kubeadm are not valid YAML.

use serde_saphyr::{Error as ParserError, MessageFormatter, UserMessageFormatter};
use thiserror::Error;

#[derive(Debug, Error)]
#[error("line {}: {}", self.line(), self.message())]
pub struct YamlError(#[source] Box<ParserError>);

impl From<ParserError> for YamlError {
    fn from(error: ParserError) -> Self {
        Self(Box::new(error))
    }
}

impl YamlError {
    /// In the text that was parsed, from 1.
    pub(super) fn line(&self) -> usize {
        let line = self.0.location().map(|location| location.line());
        line.and_then(|line| line.try_into().ok()).unwrap_or(1)
    }

    /// Without the position and the quoted source, which joinder shows itself.
    pub(super) fn message(&self) -> String {
        match self.0.without_snippet() {
            ParserError::DuplicateMappingKey {
                key: Some(key),
                location,
            } if location.column() == 1 && (key == "kind" || key == "apiVersion") => {
                format!("this document has a second `{key}`; separate documents with a line `---`")
            }
            error => UserMessageFormatter.format_message(error).into_owned(),
        }
    }
}
