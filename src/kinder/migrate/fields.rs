//! Cuts a file into its keys, each with its lines and the comments above it, so that they can be put together in another order.

use std::ops::Range;

use super::comments::{column, comment_lines, comments_above, line_start, split_trailing_comments};
use super::source_file::SourceFile;
use crate::workflow::file::{MapEntry, YamlNode, YamlValue};

/// How much of a file's text stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Layout {
    /// Its lines and comments.
    Preserved,
    /// Nothing: it is written from its tree. That also works for values that stand elsewhere, such as those of aliases.
    Rewritten,
}

/// A key of a map with its value.
pub(super) struct Field<'a> {
    /// The text of the whole file.
    pub(super) source: &'a str,
    pub(super) entry: &'a MapEntry,
    /// The comment lines above it.
    pub(super) comments: Vec<String>,
    /// From its key to the end of its last line.
    pub(super) range: Range<usize>,
    /// If not, it is written from the tree: its map is in braces, or the layout is [`Layout::Rewritten`].
    pub(super) keeps_lines: bool,
    layout: Layout,
}

/// An item of a list of maps.
pub(super) struct Item<'a> {
    pub(super) node: &'a YamlNode,
    /// The comment lines above it.
    pub(super) comments: Vec<String>,
    pub(super) fields: Vec<Field<'a>>,
}

#[derive(Default)]
pub(super) struct List<'a> {
    pub(super) items: Vec<Item<'a>>,
    /// The comment lines below the last item.
    pub(super) trailing_comments: Vec<String>,
}

/// The comment lines above a file's first key.
pub(super) fn header_comments(file: &SourceFile) -> Vec<String> {
    comments_above(&file.text, 0, first_byte(&file.root))
}

/// The keys at the top level of a file, each with its value and comments.
pub(super) fn top_fields(file: &SourceFile, layout: Layout) -> Vec<Field<'_>> {
    map_fields(
        &file.text,
        &file.root,
        first_byte(&file.root)..file.text.len(),
        layout,
    )
}

impl<'a> Field<'a> {
    /// A field that is written from the tree alone.
    fn without_lines(source: &'a str, entry: &'a MapEntry, layout: Layout) -> Self {
        Self {
            source,
            entry,
            comments: Vec::new(),
            range: 0..0,
            keeps_lines: false,
            layout,
        }
    }

    pub(super) fn has_key(&self, key: &str) -> bool {
        self.entry.key.eq_ignore_ascii_case(key)
    }

    /// The comment that directly follows the key on its line, as in `vars: # comment`.
    pub(super) fn comment_after_key(&self) -> Option<String> {
        let line = self.text_from(self.entry.key_position.end).lines().next()?;
        let comment = line.trim_start_matches([':', ' ', '\t']).trim_end();
        if comment.starts_with('#') {
            Some(comment.to_owned())
        } else {
            None
        }
    }

    /// The comment on the line of its scalar value.
    pub(super) fn comment_after_value(&self) -> Option<String> {
        let rest_of_line = self.text_from(self.entry.node.position.end).lines().take(1);
        comment_lines(rest_of_line).pop()
    }

    /// The comment lines below its key.
    pub(super) fn inner_comments(&self) -> Vec<String> {
        comment_lines(self.text_from(self.range.start).lines().skip(1))
    }

    /// The source text from a byte offset to the end of this field. It is empty for a field whose lines are not kept.
    fn text_from(&self, position: usize) -> &str {
        if self.keeps_lines {
            self.source
                .get(position..self.range.end)
                .unwrap_or_default()
        } else {
            ""
        }
    }

    /// The keys of its value, if that is a map.
    pub(super) fn fields(&self) -> Vec<Field<'a>> {
        map_fields(
            self.source,
            &self.entry.node,
            self.range.clone(),
            self.layout,
        )
    }

    /// The items of this field's value, each with its keys; none if the value is not a list.
    ///
    /// The items keep their lines and comments only if the layout is preserved and the list is written with dashes, not
    /// in brackets.
    pub(super) fn list(&self) -> List<'a> {
        let YamlValue::List(nodes) = &self.entry.node.value else {
            return List::default();
        };
        let is_in_brackets = self.source[self.entry.node.position.start..].starts_with('[');
        if self.layout == Layout::Preserved && !is_in_brackets {
            return block_list(self.source, nodes, self.range.clone());
        }

        let mut list = List::default();
        for node in nodes {
            let fields = fields_without_lines(self.source, node, Layout::Rewritten);
            list.items.push(Item {
                node,
                comments: Vec::new(),
                fields,
            });
        }
        list
    }
}

/// The keys of a map, each to be written from the parsed tree, without its original lines and comments.
fn fields_without_lines<'a>(source: &'a str, map: &'a YamlNode, layout: Layout) -> Vec<Field<'a>> {
    map.entries()
        .iter()
        .map(|entry| Field::without_lines(source, entry, layout))
        .collect()
}

/// Cuts the text of a YAML map, which is the byte `range` of `source`, into one field for each key.
///
/// A field reaches from its key to the next one, except that the comment lines directly above a key belong to that key.
fn map_fields<'a>(
    source: &'a str,
    map: &'a YamlNode,
    range: Range<usize>,
    layout: Layout,
) -> Vec<Field<'a>> {
    if layout == Layout::Rewritten || source[map.position.start..].starts_with('{') {
        return fields_without_lines(source, map, layout);
    }

    // Entries that an alias has copied into the map are written elsewhere, and have no text in the range.
    let mut entries: Vec<&MapEntry> = map
        .entries()
        .iter()
        .filter(|entry| entry.key_position.start < range.end)
        .collect();
    entries.sort_by_key(|entry| entry.key_position.start);

    let mut fields = Vec::new();
    let mut comments_above_key = comments_above(source, range.start, first_byte(map));
    for (index, entry) in entries.iter().enumerate() {
        let start = entry.key_position.start;
        let (end, comments_above_next_key) = match entries.get(index + 1) {
            Some(next) => {
                let next_key_line = line_start(source, next.key_position.start).max(start);
                split_trailing_comments(source, start..next_key_line, column(source, start))
            }
            None => (range.end, Vec::new()),
        };

        fields.push(Field {
            source,
            entry,
            comments: comments_above_key,
            range: start..end,
            keeps_lines: true,
            layout,
        });
        comments_above_key = comments_above_next_key;
    }
    fields
}

/// Cuts the text of a YAML list with dashes, which is the byte `range` of `source`, into one item for each of its `nodes`.
///
/// An item reaches from its dash to the next one, except that the comment lines directly above a dash belong to that item.
fn block_list<'a>(source: &'a str, nodes: &'a [YamlNode], range: Range<usize>) -> List<'a> {
    let mut items = Vec::new();
    let mut pending_comments = match nodes.first() {
        Some(first) => comments_above(source, range.start, first_byte(first)),
        None => Vec::new(),
    };

    for (index, node) in nodes.iter().enumerate() {
        let dash_position = dash_before(source, node);
        let start = first_byte(node);
        let next_item_start = match nodes.get(index + 1) {
            Some(next) => line_start(source, dash_before(source, next)),
            None => range.end,
        };
        let (end, comments_below) = split_trailing_comments(
            source,
            start..next_item_start,
            column(source, dash_position),
        );

        // Comments may also stand between the dash and the item's first key. For the first item, those on lines of
        // their own were already collected before the loop, so only the dash's line is left.
        let after_dash = source.get(dash_position + 1..start).unwrap_or_default();
        if index == 0 {
            pending_comments.extend(comment_lines(after_dash.lines().take(1)));
        } else {
            pending_comments.extend(comment_lines(after_dash.lines()));
        }

        items.push(Item {
            node,
            comments: pending_comments,
            fields: map_fields(source, node, start..end, Layout::Preserved),
        });
        pending_comments = comments_below;
    }

    List {
        items,
        trailing_comments: pending_comments,
    }
}

/// The byte offset of the dash that begins a list item.
fn dash_before(source: &str, item: &YamlNode) -> usize {
    let start = first_byte(item);
    source[..start].rfind('-').unwrap_or(start)
}

/// The first byte of a value; of a map, that of its first key.
fn first_byte(node: &YamlNode) -> usize {
    node.entries()
        .iter()
        .map(|entry| entry.key_position.start)
        .min()
        .unwrap_or(node.position.start)
}
