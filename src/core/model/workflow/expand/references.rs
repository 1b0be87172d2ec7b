//! Finds the actions of a template, `{{ … }}`, and the names that they refer to, without evaluating it.

/// How the lookup of a name in quotes begins, as in `index .vars "a-b"`.
const INDEX_VARS: &str = "index .vars \"";
const INDEX_ENV: &str = "index .env \"";

/// The maps of values that templates can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Namespace {
    Vars,
    Env,
}

impl Namespace {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Vars => "vars",
            Self::Env => "env",
        }
    }

    pub(super) fn from_name(name: &str) -> Option<Self> {
        match name {
            "vars" => Some(Self::Vars),
            "env" => Some(Self::Env),
            _ => None,
        }
    }
}

/// A name that a template uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reference {
    /// `None` for a name that begins with neither `.vars` nor `.env`, which is invalid.
    pub(super) namespace: Option<Namespace>,
    pub(super) name: String,
    /// The offset of its first dot in the text.
    pub(super) offset: usize,
}

impl Reference {
    /// Returns the reference as it is written in a template, such as `.vars.NAME`.
    pub(super) fn source_text(&self) -> String {
        match self.namespace {
            Some(namespace) => format!(".{}.{}", namespace.as_str(), self.name),
            None => format!(".{}", self.name),
        }
    }

    /// Reads the reference, such as `.vars.NAME`, that begins with the dot at `offset` of a template. Returns `None` for `.`, `.vars`
    /// and `.env` alone, which stand for whole maps and name no value.
    fn parse(text: &str, offset: usize) -> Option<Self> {
        let after_dot = &text[offset + ".".len()..];
        let (identifier, rest) = split_identifier(after_dot);
        if identifier.is_empty() {
            return None;
        }

        let Some(namespace) = Namespace::from_name(identifier) else {
            // `.NAME` without a namespace is a mistake, which is reported later.
            return Some(Self {
                namespace: None,
                name: identifier.to_owned(),
                offset,
            });
        };

        // `.vars` or `.env` must be followed by `.NAME`.
        let after_second_dot = rest.strip_prefix('.')?;
        let (name, _) = split_identifier(after_second_dot);
        Some(Self {
            namespace: Some(namespace),
            name: name.to_owned(),
            offset,
        })
    }
}

/// What stands between `{{` and `}}` in a Go template.
pub(super) struct Action {
    pub(super) references: Vec<Reference>,
    /// The offset after `{{`.
    start: usize,
    /// The offset of the first `}}` outside quotes, or the end of the text.
    pub(super) end: usize,
}

impl Action {
    /// Scans the action (a `{{ … }}` of a Go template) whose content begins at `start`. It finds the action's end and the names that
    /// it refers to, such as `.vars.x`. Nothing inside a string literal counts.
    pub(super) fn scan(text: &str, start: usize) -> Self {
        let mut references = Vec::new();
        for offset in offsets_outside_literals(text, start) {
            if text[offset..].starts_with("}}") {
                return Self {
                    references,
                    start,
                    end: offset,
                };
            }
            if begins_reference(text, offset) {
                references.extend(Reference::parse(text, offset));
            }
        }

        Self {
            references,
            start,
            end: text.len(),
        }
    }
}

/// The offset of each character from `start` on that is not inside a string or character literal of Go.
fn offsets_outside_literals(text: &str, start: usize) -> impl Iterator<Item = usize> {
    let mut quotes = QuoteTracker::default();
    text[start..]
        .char_indices()
        .filter_map(move |(index, character)| {
            quotes.advance(character);
            if quotes.is_in_literal() {
                None
            } else {
                Some(start + index)
            }
        })
}

/// Whether a reference such as `.vars.x` begins at `offset`. A dot after a name or a parenthesis only selects a field.
fn begins_reference(text: &str, offset: usize) -> bool {
    let (before, rest) = text.split_at(offset);
    let follows_value = before.ends_with(is_identifier_char) || before.ends_with(')');
    rest.starts_with('.') && !follows_value
}

/// Follows the string and character literals in an action, character by character.
#[derive(Default)]
pub(super) struct QuoteTracker {
    /// The quote that has opened the current literal.
    open_quote: Option<char>,
    /// Whether the last character was a backslash that escapes the next one.
    is_escaping: bool,
}

impl QuoteTracker {
    /// Takes the next character of Go source. A backslash escapes the character after it, except between backquotes.
    pub(super) fn advance(&mut self, character: char) {
        let Some(quote) = self.open_quote else {
            if matches!(character, '"' | '`' | '\'') {
                self.open_quote = Some(character);
            }
            return;
        };

        if self.is_escaping {
            self.is_escaping = false;
        } else if character == '\\' && quote != '`' {
            self.is_escaping = true;
        } else if character == quote {
            self.open_quote = None;
        }
    }

    fn is_in_literal(&self) -> bool {
        self.open_quote.is_some()
    }

    /// Whether the next character is inside double quotes, and escaped by the backslash before it.
    pub(super) fn is_after_backslash_in_string(&self) -> bool {
        self.open_quote == Some('"') && self.is_escaping
    }
}

/// What `.` stands for inside a block of a template, up to its `{{ end }}`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DotMeaning {
    /// The current item of a `range` or `with`, also in the blocks inside it.
    CurrentItem,
    /// The map with `vars` and `env`, as outside of all blocks.
    AllValues,
}

pub(super) fn contains_template(text: &str) -> bool {
    text.contains("{{")
}

/// Returns all names that a Go template refers to, such as `.vars.x`, in order.
///
/// Inside `range` and `with`, the dot stands for the current item, so `.name` is a field of that item and not a
/// reference. In such blocks, only names below `.vars` and `.env` are returned.
pub(super) fn find_references(text: &str) -> Vec<Reference> {
    let mut references = Vec::new();
    let mut open_blocks = Vec::new();

    for action in find_actions(text) {
        let is_dot_an_item = open_blocks.last() == Some(&DotMeaning::CurrentItem);
        for reference in action.references {
            let is_field_of_item = is_dot_an_item && reference.namespace.is_none();
            if !is_field_of_item {
                references.push(reference);
            }
        }
        track_blocks(
            &mut open_blocks,
            first_word(&text[action.start..action.end]),
        );
    }
    references
}

/// Scans each `{{ … }}` of a Go template, in order.
fn find_actions(text: &str) -> Vec<Action> {
    let mut actions = Vec::new();
    let mut offset = 0;
    while let Some(distance) = text[offset..].find("{{") {
        let action = Action::scan(text, offset + distance + "{{".len());
        offset = action.end;
        actions.push(action);
    }
    actions
}

/// Updates `open_blocks`, which has what `.` stands for in each open block of a Go template, for a `{{ … }}` that
/// begins with `keyword`.
fn track_blocks(open_blocks: &mut Vec<DotMeaning>, keyword: &str) {
    match keyword {
        "range" | "with" => open_blocks.push(DotMeaning::CurrentItem),
        // In these blocks, `.` means the same as around them.
        "if" | "block" | "define" => {
            let surrounding_block = open_blocks.last().copied();
            open_blocks.push(surrounding_block.unwrap_or(DotMeaning::AllValues));
        }
        "end" => {
            open_blocks.pop();
        }
        _ => {}
    }
}

/// The names that a Go template looks up as in `index .vars "a-b"`, with their escapes as written.
pub(super) fn find_indexed_names(text: &str) -> impl Iterator<Item = &str> {
    names_after(INDEX_VARS, text).chain(names_after(INDEX_ENV, text))
}

fn names_after<'a>(lookup: &'static str, text: &'a str) -> impl Iterator<Item = &'a str> {
    let after_lookups = text.split(lookup).skip(1);
    after_lookups.filter_map(|rest| rest.split('"').next())
}

/// The names of one namespace that a Go template uses, as `.env.A` or as `index .env "A"`.
pub(super) fn find_names(text: &str, namespace: Namespace) -> Vec<String> {
    let lookup = match namespace {
        Namespace::Vars => INDEX_VARS,
        Namespace::Env => INDEX_ENV,
    };
    let mut references = find_references(text);
    references.retain(|reference| reference.namespace == Some(namespace));

    let referenced = references.into_iter().map(|reference| reference.name);
    referenced
        .chain(names_after(lookup, text).map(str::to_owned))
        .collect()
}

/// Whether a template takes `.env` as a whole, as `{{ index .env .vars.name }}` does.
pub(super) fn uses_whole_env(text: &str) -> bool {
    find_actions(text).iter().any(|action| {
        let code = &text[action.start..action.end];
        code.replace(".env.", "")
            .replace(INDEX_ENV, "")
            .contains(".env")
    })
}

/// Whether a template takes `.vars` as a whole, as `{{ range .vars }}` does.
pub(super) fn uses_all_vars(text: &str) -> bool {
    contains_template(text)
        && text
            .replace(".vars.", "")
            .replace(INDEX_VARS, "")
            .contains(".vars")
}

/// Whether a Go template may use values that it does not name, as `{{ range .env }}` does. In doubt, the answer is yes.
pub(super) fn may_use_any_name(text: &str) -> bool {
    // Escapes are not interpreted here, so it is not known which value such a name means.
    let has_name_with_escape = find_indexed_names(text).any(|name| name.contains('\\'));

    let mut texts_after_openings = text.split("{{").skip(1);
    has_name_with_escape || texts_after_openings.any(action_may_use_any_name)
}

/// Whether one `{{ … }}` of a Go template may use values that it does not name: true for `{{ range .vars }}`, and
/// false for `{{ .vars.x }}`. `after_opening` is the text between its `{{` and the next `{{`.
fn action_may_use_any_name(after_opening: &str) -> bool {
    // Every use of a value has a `.` or a `$`. Remove those uses that name their value, and see whether any is left.
    let without_named_values = after_opening
        .replace(".vars.", "")
        .replace(".env.", "")
        .replace(INDEX_VARS, "")
        .replace(INDEX_ENV, "");

    let has_string = after_opening.contains(['"', '`']);
    let action = if has_string {
        // The first `}}` may be inside the string, so search the whole text to be safe.
        without_named_values.as_str()
    } else {
        without_named_values.split("}}").next().unwrap_or_default()
    };
    action.contains(['.', '$'])
}

/// Returns the first word of a template action, such as `if` or `end`. The `-` in `{{- if` is skipped.
fn first_word(action: &str) -> &str {
    let mut words = action.trim_start_matches(['-', ' ']).split([' ', '}', '-']);
    words.next().unwrap_or_default()
}

/// Splits a text into the identifier at its start, which may be empty, and the rest.
fn split_identifier(text: &str) -> (&str, &str) {
    let rest = text.trim_start_matches(is_identifier_char);
    text.split_at(text.len() - rest.len())
}

fn is_identifier_char(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

/// Whether a template in the text reads this variable of the environment itself, and not through a var.
pub fn reads_env(text: &str, name: &str) -> bool {
    let is_variable = |reference: &Reference| {
        reference.namespace == Some(Namespace::Env) && reference.name == name
    };
    find_references(text).iter().any(is_variable) || text.contains(&format!("{INDEX_ENV}{name}\""))
}
