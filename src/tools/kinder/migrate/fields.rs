//! Cuts a file into its keys, each with its lines and the comments above it, so that they can be put together in another order.

use std::ops::Range;

use super::comments::{
    ValueEnd, column, comment_lines, comments_above, line_start, split_trailing_comments,
};
use super::source_file::SourceFile;
use joinder_model::workflow::file::{MapEntry, YamlNode, YamlValue};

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
    pub(super) has_original_text: bool,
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
pub(super) fn top_level_fields(file: &SourceFile, layout: Layout) -> Vec<Field<'_>> {
    split_map(
        &file.text,
        &file.root,
        first_byte(&file.root)..file.text.len(),
        layout,
    )
}

impl<'a> Field<'a> {
    /// Creates a field that will be written from the parsed `entry`, rather than from its original lines in `source`.
    /// Such a field has no comments, and its byte range is empty.
    fn from_parsed_value(source: &'a str, entry: &'a MapEntry, layout: Layout) -> Self {
        Self {
            source,
            entry,
            comments: Vec::new(),
            range: 0..0,
            has_original_text: false,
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

    /// Returns the comment that follows this field's scalar value on the same line, as in `name: init # comment`.
    pub(super) fn comment_after_value(&self) -> Option<String> {
        let rest_of_line = self.text_from(self.entry.node.position.end).lines().take(1);
        comment_lines(rest_of_line).pop()
    }

    /// Returns the comment lines inside this field, below the line of its key.
    pub(super) fn comments_below_key(&self) -> Vec<String> {
        comment_lines(self.text_from(self.range.start).lines().skip(1))
    }

    /// The source text from a byte offset to the end of this field. It is empty for a field whose lines are not kept.
    fn text_from(&self, position: usize) -> &str {
        if self.has_original_text {
            self.source
                .get(position..self.range.end)
                .unwrap_or_default()
        } else {
            ""
        }
    }

    /// Splits this field's value into one field for each of its keys. The result is empty if the value is not a map.
    pub(super) fn fields(&self) -> Vec<Field<'a>> {
        split_map(
            self.source,
            &self.entry.node,
            self.range.clone(),
            self.layout,
        )
    }

    /// Splits the value of this YAML key into its items, if it is a list. Any other value gives an empty list.
    pub(super) fn list_items(&self) -> List<'a> {
        let YamlValue::List(nodes) = &self.entry.node.value else {
            return List::default();
        };

        if self.can_keep_original_text_of_items() {
            list_from_original_text(self.source, nodes, self.range.clone())
        } else {
            list_from_parsed_values(self.source, nodes)
        }
    }

    /// Returns whether the items of this field's list can keep their original lines and comments. The list must be
    /// written with dashes for that, because the items of `[a, b]` have no lines of their own.
    fn can_keep_original_text_of_items(&self) -> bool {
        let value_text = &self.source[self.entry.node.position.start..];
        self.layout == Layout::Preserved && !value_text.starts_with('[')
    }
}

/// Makes a list whose items will be written from their parsed `nodes`, without their original lines and comments.
/// `source` is only stored in the fields.
fn list_from_parsed_values<'a>(source: &'a str, nodes: &'a [YamlNode]) -> List<'a> {
    let mut list = List::default();
    for node in nodes {
        list.items.push(Item {
            node,
            comments: Vec::new(),
            fields: fields_from_parsed_values(source, node, Layout::Rewritten),
        });
    }
    list
}

/// The keys of a map, each to be written from the parsed tree, without its original lines and comments.
fn fields_from_parsed_values<'a>(
    source: &'a str,
    map: &'a YamlNode,
    layout: Layout,
) -> Vec<Field<'a>> {
    map.entries()
        .iter()
        .map(|entry| Field::from_parsed_value(source, entry, layout))
        .collect()
}

/// Splits a YAML map, which is written in the byte `range` of the file's text `source`, into one field for each key.
///
/// The fields keep their original lines and comments, unless the `layout` says to rewrite the file, or the map is written in
/// braces, where keys have no lines of their own.
fn split_map<'a>(
    source: &'a str,
    map: &'a YamlNode,
    range: Range<usize>,
    layout: Layout,
) -> Vec<Field<'a>> {
    let is_in_braces = source[map.position.start..].starts_with('{');
    if layout == Layout::Rewritten || is_in_braces {
        fields_from_parsed_values(source, map, layout)
    } else {
        fields_from_original_text(source, map, range)
    }
}

/// Cuts the text of a YAML map, which is the byte `range` of `source`, into one field for each key.
///
/// A field reaches from its key to the next one, except that the comment lines directly above a key belong to that key.
fn fields_from_original_text<'a>(
    source: &'a str,
    map: &'a YamlNode,
    range: Range<usize>,
) -> Vec<Field<'a>> {
    let entries = entries_in_text_order(map, range.end);

    let mut fields = Vec::new();
    let mut comments_above_key = comments_above(source, range.start, first_byte(map));
    for (index, entry) in entries.iter().enumerate() {
        let start = entry.key_position.start;
        let end = find_field_end(source, start, entries.get(index + 1).copied(), range.end);

        fields.push(Field {
            source,
            entry,
            comments: comments_above_key,
            range: start..end.offset,
            has_original_text: true,
            layout: Layout::Preserved,
        });
        // The comments between two fields belong to the second.
        comments_above_key = end.comments_below;
    }
    fields
}

/// Returns the entries of a YAML map in the order in which they are written.
///
/// `map_end` is the byte offset at which the map's text ends. An entry whose key lies beyond it is left out, because
/// an alias has copied that entry into the map from elsewhere.
fn entries_in_text_order(map: &YamlNode, map_end: usize) -> Vec<&MapEntry> {
    let mut entries: Vec<&MapEntry> = map
        .entries()
        .iter()
        .filter(|entry| entry.key_position.start < map_end)
        .collect();
    entries.sort_by_key(|entry| entry.key_position.start);
    entries
}

/// Finds the end of the key and value that begin at `key_start`. Comment lines between the value and `next_entry` are
/// split off. The last value reaches to `map_end`.
fn find_field_end(
    source: &str,
    key_start: usize,
    next_entry: Option<&MapEntry>,
    map_end: usize,
) -> ValueEnd {
    let Some(next_entry) = next_entry else {
        return ValueEnd {
            offset: map_end,
            comments_below: Vec::new(),
        };
    };

    let next_key_line = line_start(source, next_entry.key_position.start);
    // The range is empty if the next key is on the same line.
    let value_and_comments = key_start..next_key_line.max(key_start);
    // A comment that is indented more than the key belongs to the value.
    let key_indent = column(source, key_start);
    split_trailing_comments(source, value_and_comments, key_indent)
}

/// Cuts the text of a YAML list with dashes, which is the byte `range` of `source`, into one item for each of its `nodes`.
///
/// ```yaml
/// # comment of the first item
/// - name: a
/// # comment of the second item
/// - # another comment of the second item
///   name: b
/// # trailing comment
/// ```
fn list_from_original_text<'a>(
    source: &'a str,
    nodes: &'a [YamlNode],
    range: Range<usize>,
) -> List<'a> {
    let mut items = Vec::new();
    // Finding the end of an item also finds the comments below it, which belong to the next item.
    let mut comments_below_previous = Vec::new();

    for (index, node) in nodes.iter().enumerate() {
        let comments = if index == 0 {
            comments_of_first_item(source, node, range.start)
        } else {
            let comments_after_dash = comment_lines(text_after_dash(source, node).lines());
            [comments_below_previous, comments_after_dash].concat()
        };

        let end = find_item_end(source, node, nodes.get(index + 1), range.end);
        let fields = split_map(
            source,
            node,
            first_byte(node)..end.offset,
            Layout::Preserved,
        );
        items.push(Item {
            node,
            comments,
            fields,
        });
        comments_below_previous = end.comments_below;
    }

    List {
        items,
        trailing_comments: comments_below_previous,
    }
}

/// The comments of a list's first item: the comment lines from `list_start` to its first key, and a comment on the line of its dash.
fn comments_of_first_item(source: &str, item: &YamlNode, list_start: usize) -> Vec<String> {
    let mut comments = comments_above(source, list_start, first_byte(item));
    let rest_of_dash_line = text_after_dash(source, item).lines().take(1);
    comments.extend(comment_lines(rest_of_dash_line));
    comments
}

/// The text between the dash of a list item and its first key, where comments may stand.
fn text_after_dash<'a>(source: &'a str, item: &YamlNode) -> &'a str {
    let after_dash = dash_before(source, item) + 1;
    source.get(after_dash..first_byte(item)).unwrap_or_default()
}

/// Finds the end of an `item` of a YAML list. The comments below it reach to the dash of `next_item`, or to `list_end`
/// if it is the last item.
fn find_item_end(
    source: &str,
    item: &YamlNode,
    next_item: Option<&YamlNode>,
    list_end: usize,
) -> ValueEnd {
    let end_of_comments = match next_item {
        Some(next) => line_start(source, dash_before(source, next)),
        None => list_end,
    };
    // A comment that is indented more than the dash belongs to the item.
    let dash_column = column(source, dash_before(source, item));
    split_trailing_comments(source, first_byte(item)..end_of_comments, dash_column)
}

/// The byte offset of the dash that begins a list item.
fn dash_before(source: &str, item: &YamlNode) -> usize {
    let start = first_byte(item);
    source[..start].rfind('-').unwrap_or(start)
}

/// Returns the byte offset at which a node starts. For a map, this is the start of its first key.
fn first_byte(node: &YamlNode) -> usize {
    node.entries()
        .iter()
        .map(|entry| entry.key_position.start)
        .min()
        .unwrap_or(node.position.start)
}
