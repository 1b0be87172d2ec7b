//! Finds the actions of a template, `{{ … }}`, and the names that they refer to, without evaluating it.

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
    /// As it stands in the template: `.vars.NAME`.
    pub(super) fn source_text(&self) -> String {
        match self.namespace {
            Some(namespace) => format!(".{}.{}", namespace.as_str(), self.name),
            None => format!(".{}", self.name),
        }
    }

    /// The reference that begins with the dot at `offset`, if any.
    fn parse(text: &str, offset: usize) -> Option<Self> {
        let (first, rest) = split_identifier(&text[offset + 1..]);
        let namespace = match first {
            "vars" => Namespace::Vars,
            "env" => Namespace::Env,
            // `.` alone is all values
            "" => return None,
            _ => {
                return Some(Self {
                    namespace: None,
                    name: first.to_owned(),
                    offset,
                });
            }
        };

        // `.vars` alone can be used in `range`
        let (name, _) = split_identifier(rest.strip_prefix('.')?);
        Some(Self {
            namespace: Some(namespace),
            name: name.to_owned(),
            offset,
        })
    }
}

pub(super) struct Action {
    pub(super) references: Vec<Reference>,
    /// The offset of the first `}}` outside quotes, or the end of the text.
    pub(super) end: usize,
}

impl Action {
    /// Scans the action whose content begins at `start`, after the `{{`.
    pub(super) fn scan(text: &str, start: usize) -> Self {
        let mut references = Vec::new();
        let mut open_quote = None;
        let mut is_escaped = false;
        let mut previous = ' ';

        for (index, character) in text[start..].char_indices() {
            let offset = start + index;
            match open_quote {
                Some(_) if is_escaped => is_escaped = false,
                Some('"' | '\'') if character == '\\' => is_escaped = true,
                Some(quote) if character == quote => open_quote = None,
                None if matches!(character, '"' | '`' | '\'') => open_quote = Some(character),
                None if text[offset..].starts_with("}}") => {
                    return Self {
                        references,
                        end: offset,
                    };
                }
                // after a name or a parenthesis, a dot selects a field
                None if character == '.' && !is_identifier_char(previous) && previous != ')' => {
                    references.extend(Reference::parse(text, offset));
                }
                _ => {}
            }
            previous = character;
        }

        Self {
            references,
            end: text.len(),
        }
    }
}

/// A block of a template that `{{ end }}` closes.
#[derive(PartialEq, Eq)]
enum Block {
    ChangesDot,
    KeepsDot,
}

pub(super) fn contains_template(text: &str) -> bool {
    text.contains("{{")
}

/// The references of all actions, in order. Names in quotes are ignored. So are names without a namespace within `range` and `with`,
/// where the dot has another meaning.
pub(super) fn find_references(text: &str) -> Vec<Reference> {
    let mut references = Vec::new();
    let mut open_blocks = Vec::new();
    let mut offset = 0;

    while let Some(distance) = text[offset..].find("{{") {
        let start = offset + distance + "{{".len();
        let mut action = Action::scan(text, start);
        if open_blocks.contains(&Block::ChangesDot) {
            action
                .references
                .retain(|reference| reference.namespace.is_some());
        }
        references.extend(action.references);

        match first_word(&text[start..action.end]) {
            "range" | "with" => open_blocks.push(Block::ChangesDot),
            "if" | "block" | "define" => open_blocks.push(Block::KeepsDot),
            "end" => {
                open_blocks.pop();
            }
            _ => {}
        }
        offset = action.end;
    }
    references
}

/// Whether a template can reach values that it does not name, as with `index .vars "a-b"`, `range .env` or `.`.
pub(super) fn may_use_any_name(text: &str) -> bool {
    text.split("{{").skip(1).any(|action| {
        let without_names = action.replace(".vars.", "").replace(".env.", "");
        let has_string = action.contains(['"', '`']);
        // `}}` in a string does not end the action
        let code = match without_names.split_once("}}") {
            Some((code, _)) if !has_string => code,
            _ => &without_names,
        };
        code.contains(['.', '$'])
    })
}

/// The keyword of an action, without the `-` that trims space.
fn first_word(action: &str) -> &str {
    let mut words = action.trim_start_matches(['-', ' ']).split([' ', '}', '-']);
    words.next().unwrap_or_default()
}

/// The identifier that a text begins with, which may be empty, and the rest.
fn split_identifier(text: &str) -> (&str, &str) {
    let rest = text.trim_start_matches(is_identifier_char);
    text.split_at(text.len() - rest.len())
}

fn is_identifier_char(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}
