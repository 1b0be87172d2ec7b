//! Makes the tree readable by serde: the types define what is valid, and errors have positions.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, StrDeserializer};
use serde::de::{self, DeserializeSeed, Expected, IntoDeserializer, Unexpected, Visitor};
use serde::forward_to_deserialize_any;

use super::{Entry, Node, Place, Problem, Style, Text, Value, suggestion};

/// A field with this name is an enum whose variants are keys of the surrounding map, such as `command` or `script` in an `exec`.
/// (serde's own `flatten` would lose the positions.)
pub(super) const ONE_OF: &str = "one of";

/// Keys that are often not indented far enough, with the keys that they belong to.
const BELOW: [(&str, &str); 22] = [
    ("nodes", "join, exec, wait, restart or reset"),
    ("order", "join or scale"),
    ("inFlight", "join"),
    ("jitter", "join"),
    ("command", "exec"),
    ("script", "exec"),
    ("output", "exec"),
    ("exitCode", "exec"),
    ("from", "copy"),
    ("to", "copy"),
    ("time", "wait"),
    ("until", "wait"),
    ("within", "wait"),
    ("tasks", "group"),
    ("keepGoing", "group"),
    ("controlPlanes", "cluster, or scale in a task"),
    ("workers", "cluster, or scale in a task"),
    ("members", "expect"),
    ("promotion", "expect"),
    ("voters", "members"),
    ("learners", "members"),
    ("ready", "nodes in expect"),
];

/// Separates the help text in an error of a type, as in `no unit\nhelp: write it as in 20s`.
const HELP: &str = "\nhelp: ";

/// An error in a value.
#[derive(Debug)]
pub(super) struct Misfit {
    /// Its position; unset until the error passes the node that it is about.
    place: Option<Place>,
    /// The id of the node to remove so that the rest can be read.
    pub(super) leave_out: Option<usize>,
    /// A missing key.
    pub(super) missing: Option<&'static str>,
    /// Whether the cause was reported already.
    reported: bool,
    what: String,
    help: Option<String>,
}

impl Misfit {
    fn new(what: String) -> Self {
        Self {
            place: None,
            leave_out: None,
            missing: None,
            reported: false,
            what,
            help: None,
        }
    }

    fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// Sets the position, if none is set yet: the first node that the error passes is the one that it is about.
    fn about(mut self, node: &Node, place: Place) -> Self {
        if self.place.is_none() {
            (self.place, self.leave_out) = (Some(place), Some(node.id));
        }
        self
    }

    /// The problem to report, if any.
    pub(super) fn problem(self) -> Option<Problem> {
        (!self.reported).then_some(Problem {
            place: self.place,
            what: self.what,
            help: self.help,
        })
    }

    fn unknown_key(key: &str, known: &[&'static str]) -> Self {
        let help = match suggestion(key, known.iter().copied()) {
            _ if matches!(key, "args" | "dir") => format!("`{key}` belongs to `cmd`"),
            _ if key == "import" => "import tasks in the file's own list, not in a group".into(),
            _ if key.contains("{{") => "a key cannot be a template, only a value can".into(),
            Some(meant) => format!("did you mean `{meant}`?"),
            None => match BELOW.iter().find(|(below, _)| *below == key) {
                Some((_, above)) => format!("`{key}` is a key of {above}: indent it below that"),
                None => format!("valid keys: {}", known.join(", ")),
            },
        };
        Self::new(format!("unknown key `{key}`")).help(help)
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl std::error::Error for Misfit {}

impl de::Error for Misfit {
    fn custom<T: fmt::Display>(what: T) -> Self {
        let text = what.to_string();
        match text.split_once(HELP) {
            Some((what, help)) => Self::new(what.to_owned()).help(help),
            None => Self::new(text),
        }
    }

    fn invalid_type(seen: Unexpected<'_>, wanted: &dyn Expected) -> Self {
        let seen = match seen {
            Unexpected::Map => "a map".to_owned(),
            Unexpected::Seq => "a list".to_owned(),
            Unexpected::Str(text) => format!("{text:?}"),
            Unexpected::Unit => "nothing".to_owned(),
            Unexpected::UnitVariant => "a single word".to_owned(),
            _ => "something else".to_owned(),
        };
        Self::new(format!(
            "expected {}, found {seen}",
            plain_words(&wanted.to_string())
        ))
    }

    fn invalid_value(seen: Unexpected<'_>, wanted: &dyn Expected) -> Self {
        let seen = if let Unexpected::Unsigned(number) = seen {
            number.to_string()
        } else {
            seen.to_string()
        };
        Self::new(format!(
            "expected {}, found {seen}",
            plain_words(&wanted.to_string())
        ))
    }

    fn unknown_field(field: &str, known: &'static [&'static str]) -> Self {
        Self::unknown_key(field, known)
    }

    fn unknown_variant(variant: &str, known: &'static [&'static str]) -> Self {
        let all = format!("valid values: {}", known.join(", "));
        Self::new(format!("{variant:?} is not a valid value")).help(
            match suggestion(variant, known.iter().copied()) {
                Some(meant) => format!("did you mean {meant:?}? {all}"),
                None => all,
            },
        )
    }

    fn missing_field(field: &'static str) -> Self {
        Self {
            missing: Some(field),
            ..Self::new(format!("the key `{field}` is missing"))
        }
    }
}

/// serde's terms in plain words.
fn plain_words(wanted: &str) -> String {
    if wanted.starts_with("struct ") {
        return "a map".into();
    }
    match wanted {
        "a sequence" => "a list".into(),
        "a string" => "a text".into(),
        _ if wanted.starts_with("a nonzero u") => "a whole number, 1 or more".into(),
        "newtype variant" => "a map with this key".into(),
        other => other.to_owned(),
    }
}

/// A node as a serde deserializer.
pub(super) struct De<'a>(pub(super) &'a Node);

impl<'a> De<'a> {
    /// The scalar, or an error if this is something else.
    fn scalar(&self, wanted: &dyn Expected) -> Result<&'a Text, Misfit> {
        Err(match &self.0.value {
            Value::Scalar(text) if text.is_null() => {
                de::Error::invalid_type(Unexpected::Unit, wanted)
            }
            Value::Scalar(text) if text.style == Style::Broken => Misfit {
                reported: true,
                ..Misfit::new(String::new())
            },
            Value::Scalar(text) => return Ok(text),
            Value::List(_) => de::Error::invalid_type(Unexpected::Seq, wanted),
            Value::Map(_) => de::Error::invalid_type(Unexpected::Map, wanted),
        })
    }

    /// A whole number up to `most`.
    fn number(&self, wanted: &'static str, most: u64) -> Result<u64, Misfit> {
        let text = self.scalar(&wanted)?;
        if text.style == Style::Quoted {
            return Err(
                Misfit::new(format!("expected {wanted}, found the text {:?}", text.text))
                    .help("remove the quotes"),
            );
        }
        let read = if text.text.bytes().all(|b| b.is_ascii_digit()) {
            text.text.parse().ok().filter(|n| *n <= most)
        } else {
            None
        };
        read.ok_or_else(|| de::Error::invalid_type(Unexpected::Str(&text.text), &wanted))
    }

    fn near<T>(&self, result: Result<T, Misfit>) -> Result<T, Misfit> {
        result.map_err(|misfit| misfit.about(self.0, self.0.place))
    }
}

macro_rules! numbers {
    ($($method:ident $visit:ident $type:ty, $wanted:literal;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
            let number = self.near(self.number($wanted, u64::from(<$type>::MAX)))?;
            self.near(visitor.$visit(<$type>::try_from(number).unwrap_or(<$type>::MAX)))
        }
    )*};
}

impl<'de> de::Deserializer<'de> for De<'_> {
    type Error = Misfit;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        let read = match &self.0.value {
            Value::Scalar(_) => self
                .scalar(&visitor)
                .and_then(|text| visitor.visit_str(&text.text)),
            Value::List(items) => visitor.visit_seq(Items(items.iter())),
            Value::Map(entries) => visitor.visit_map(Part::of(self.0, entries).keys(&[])),
        };
        self.near(read)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        let read = self.scalar(&"true or false").and_then(|text| {
            match (text.style != Style::Quoted, text.text.as_str()) {
                (true, "true" | "True" | "TRUE") => Ok(true),
                (true, "false" | "False" | "FALSE") => Ok(false),
                (plain, word) => {
                    let misfit = Misfit::new(format!("expected true or false, found {word:?}"));
                    Err(if plain {
                        misfit
                    } else {
                        misfit.help("remove the quotes")
                    })
                }
            }
        });
        visitor.visit_bool(self.near(read)?)
    }

    numbers! {
        deserialize_u8 visit_u8 u8, "a whole number from 0 to 255";
        deserialize_u32 visit_u32 u32, "a whole number, 0 or more";
        deserialize_u64 visit_u64 u64, "a whole number, 0 or more";
    }

    /// A key that exists has a value. If the value is missing, the wanted type reports it.
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_some(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        let wanted = if fields.is_empty() {
            "a map".to_owned()
        } else {
            format!("a map of {}", without_one_of(fields).join(", "))
        };
        let misfit: Misfit = match &self.0.value {
            Value::Map(entries) => {
                return self.near(visitor.visit_map(Part::of(self.0, entries).keys(fields)));
            }
            // `init:` means `init: {}`
            Value::Scalar(text) if text.is_null() => {
                return self.near(visitor.visit_map(Part::of(self.0, &[]).keys(fields)));
            }
            Value::Scalar(_) => de::Error::invalid_type(
                Unexpected::Str(&self.near(self.scalar(&visitor))?.text),
                &wanted.as_str(),
            ),
            Value::List(_) => de::Error::invalid_type(Unexpected::Seq, &wanted.as_str()),
        };
        // reading an empty map is the only way to learn the keys of the enum in `ONE_OF`
        let one_of = visitor
            .visit_map(Part::of(self.0, &[]).keys(fields))
            .err()
            .filter(|empty| empty.missing == Some(ONE_OF));
        self.near(Err(if let Some(empty) = one_of {
            misfit.help(empty.what)
        } else {
            misfit
        }))
    }

    /// A single word, or a map with exactly one key.
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        self.near(match &self.0.value {
            Value::Map(entries) => Part::of(self.0, entries).deserialize_enum(name, keys, visitor),
            _ => self
                .scalar(&"a word")
                .and_then(|text| visitor.visit_enum(StrDeserializer::<Misfit>::new(&text.text))),
        })
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_struct("", &[], visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_unit()
    }

    // usize is read as u64; no type of a workflow needs the others
    forward_to_deserialize_any! {
        i8 i16 i32 i64 i128 u16 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple tuple_struct identifier
    }
}

fn without_one_of(keys: &[&'static str]) -> Vec<&'static str> {
    keys.iter().copied().filter(|key| *key != ONE_OF).collect()
}

/// Entries of a map that are read as one type: all of them, or those of the enum in [`ONE_OF`].
struct Part<'a> {
    map: &'a Node,
    entries: Vec<&'a Entry>,
    /// Other keys of the map.
    others: &'static [&'static str],
}

impl<'a> Part<'a> {
    fn of(map: &'a Node, entries: &'a [Entry]) -> Self {
        Self {
            map,
            entries: entries.iter().collect(),
            others: &[],
        }
    }

    /// The entries for the fields of a type. If one of the fields is [`ONE_OF`], it comes last, with the entries that no other field takes.
    fn keys(self, fields: &'static [&'static str]) -> Entries<'a> {
        let one_of = fields.contains(&ONE_OF);
        let (own, rest): (Vec<_>, Vec<_>) = self
            .entries
            .into_iter()
            .partition(|entry| !one_of || fields.contains(&entry.key.as_str()));
        let part = one_of.then_some((
            ONE_OF,
            Part {
                map: self.map,
                entries: rest,
                others: fields,
            },
        ));
        Entries {
            rest: own.into_iter(),
            next: None,
            part,
        }
    }
}

impl<'de> de::Deserializer<'de> for Part<'_> {
    type Error = Misfit;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_map(self.keys(&[]))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        if self.entries.is_empty() {
            visitor.visit_none()
        } else {
            visitor.visit_some(self)
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        // `args` and `dir` stand next to `cmd`, and belong to it
        let cmd = self.entries.iter().any(|entry| entry.key == "cmd");
        let own: Vec<&Entry> = self
            .entries
            .iter()
            .copied()
            .filter(|entry| !(cmd && matches!(entry.key.as_str(), "args" | "dir")))
            .collect();
        if let Some(unknown) = own.iter().find(|entry| !keys.contains(&entry.key.as_str())) {
            let known = [without_one_of(self.others), keys.to_vec()].concat();
            return Err(Misfit::unknown_key(&unknown.key, &known).about(&unknown.node, unknown.at));
        }
        let entries = match own[..] {
            [] => {
                let what = format!("one of these keys is required: {}", keys.join(", "));
                return Err(Misfit {
                    missing: Some(ONE_OF),
                    ..Misfit::new(what)
                }
                .about(self.map, self.map.place));
            }
            [_] if cmd => Entries {
                rest: Vec::new().into_iter(),
                next: None,
                part: Some(("cmd", self)),
            },
            [only] => Entries {
                rest: vec![only].into_iter(),
                next: None,
                part: None,
            },
            [first, second, ..] => {
                let misfit = Misfit::new(format!(
                    "`{}` and `{}` cannot be combined",
                    first.key, second.key
                ));
                return Err(misfit
                    .help("keep one of them, and make another task for the other")
                    .about(&second.node, second.at));
            }
        };
        visitor.visit_enum(MapAccessDeserializer::new(entries))
    }

    forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct newtype_struct seq tuple
        tuple_struct map struct identifier ignored_any
    }
}

struct Items<'a>(std::slice::Iter<'a, Node>);

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Misfit;

    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Misfit> {
        self.0
            .next()
            .map(|node| {
                seed.deserialize(De(node))
                    .map_err(|misfit| misfit.about(node, node.place))
            })
            .transpose()
    }
}

struct Entries<'a> {
    rest: std::vec::IntoIter<&'a Entry>,
    next: Option<&'a Entry>,
    /// The entries for [`ONE_OF`], which come after all other keys.
    part: Option<(&'static str, Part<'a>)>,
}

impl<'de> de::MapAccess<'de> for Entries<'_> {
    type Error = Misfit;

    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, Misfit> {
        self.next = self.rest.next();
        let Some(key) = self
            .next
            .map(|entry| entry.key.as_str())
            .or(self.part.as_ref().map(|(key, _)| *key))
        else {
            return Ok(None);
        };
        let key: StrDeserializer<'_, Misfit> = key.into_deserializer();
        let read = seed.deserialize(key);
        read.map(Some).map_err(|misfit| {
            if let Some(entry) = self.next {
                misfit.about(&entry.node, entry.at)
            } else {
                misfit
            }
        })
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Misfit> {
        if let Some(entry) = self.next.take() {
            // a value that is refused after it was read, such as a duration without unit, has no position yet
            return seed
                .deserialize(De(&entry.node))
                .map_err(|misfit| misfit.about(&entry.node, entry.node.place));
        }
        let (_, part) = self
            .part
            .take()
            .ok_or_else(|| de::Error::custom("a value without a key"))?;
        let map = part.map;
        seed.deserialize(part)
            .map_err(|misfit| misfit.about(map, map.place))
    }
}
