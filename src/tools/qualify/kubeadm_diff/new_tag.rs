//! An image that has got another tag, and the edits that follow from that.

use super::edit::Edit;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NewTag<'a> {
    /// Without its registry, which a scenario may have set.
    pub(super) name: &'a str,
    pub(super) old: &'a str,
    pub(super) new: &'a str,
}

impl NewTag<'_> {
    /// The part of an edit that this tag explains.
    pub(super) fn find_in(&self, edit: &Edit) -> Option<Edit> {
        let has_new_value = |value: &&String| {
            let updated = self.update(value);
            updated != **value && edit.added.contains(&updated)
        };
        let updated_values = edit.removed.iter().filter(has_new_value);
        let images: Vec<String> = updated_values
            .filter(|value| split_image(value).is_some())
            .cloned()
            .collect();

        let removed = if !images.is_empty() {
            images
        } else if self.is_printed_in(edit) {
            vec![self.old.to_owned()]
        } else {
            return None;
        };
        Some(Edit {
            field: edit.field.clone(),
            added: removed.iter().map(|value| self.update(value)).collect(),
            removed,
        })
    }

    /// The plan of an upgrade has versions among other words. A tag without a dot could be any number.
    fn is_printed_in(&self, edit: &Edit) -> bool {
        let [removed, added] = edit.replaced_words();
        self.old.contains('.') && removed.contains(self.old) && added.contains(self.new)
    }

    fn update(&self, value: &str) -> String {
        let mut updated = String::new();
        for piece in value.split_inclusive(Edit::WORD_SEPARATORS) {
            let word = piece.trim_end_matches(Edit::WORD_SEPARATORS);
            updated += if word == self.old { self.new } else { word };
            updated += &piece[word.len()..];
        }
        updated
    }
}

pub(super) fn find_new_tags(edit: &Edit) -> impl Iterator<Item = NewTag<'_>> {
    edit.removed.iter().filter_map(|value| {
        let (repository, old) = split_image(value)?;
        let new = find_tag(&edit.added, repository).filter(|new| *new != old)?;
        let name = repository.rsplit('/').next()?;
        Some(NewTag { name, old, new })
    })
}

/// What is left of an edit without these tags.
pub(super) fn without_new_tags(edit: &Edit, tags: &[NewTag<'_>]) -> Option<Edit> {
    let mut updated = edit.removed.clone();
    for tag in tags.iter().filter(|tag| tag.find_in(edit).is_some()) {
        for value in &mut updated {
            *value = tag.update(value);
        }
    }
    if updated == edit.removed {
        return Some(edit.clone());
    }
    Edit::between(edit.field.clone(), &updated, &edit.added)
}

/// Splits `registry/etcd:3.6.8-0` into its repository and its tag.
fn split_image(value: &str) -> Option<(&str, &str)> {
    let (repository, tag) = value.rsplit_once(':')?;
    let is_image = repository.contains('/')
        && !value.contains([' ', '='])
        && !value.contains("://")
        && !tag.contains('/');
    is_image.then_some((repository, tag))
}

fn find_tag<'a>(values: &'a [String], repository: &str) -> Option<&'a str> {
    let mut images = values.iter().filter_map(|value| split_image(value));
    images
        .find(|(other, _)| *other == repository)
        .map(|(_, tag)| tag)
}
