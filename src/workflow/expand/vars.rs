//! Resolves vars and environment: precedence, order of evaluation, and circular references.

use std::collections::BTreeMap;

use super::{Labels, Unknown, Values, template};
use crate::sys::secret;
use crate::workflow::file::{Node, Place, Problem, Sources, Value};
use crate::workflow::limits::VAR_DEPTH;

/// A var before its template is evaluated.
#[derive(Clone, Debug, Default)]
pub(crate) struct Raw {
    pub(crate) text: String,
    /// Its position; `None` for one from the command line, which is used literally.
    pub(crate) place: Option<Place>,
}

/// The scalars of a map by name; other values are reported when the types are read.
pub(super) fn scalars(map: Option<&Node>) -> BTreeMap<String, Raw> {
    let Some(Value::Map(entries)) = map.map(|node| &node.value) else {
        return BTreeMap::new();
    };
    let scalar = |node: &Node| match &node.value {
        Value::Scalar(text) => Some(Raw {
            text: text.text.clone(),
            place: Some(node.place),
        }),
        _ => None,
    };
    entries
        .iter()
        .filter_map(|entry| Some((entry.key.clone(), scalar(&entry.node)?)))
        .collect()
}

/// Evaluates all vars and the file's environment, which may refer to each other in any order. The file's environment wins over the
/// process's, except in a variable that refers to itself, and in vars of version 1, which cannot see the file's environment.
pub(crate) fn resolve(
    vars: &BTreeMap<String, Raw>,
    env: &BTreeMap<String, Raw>,
    process: &BTreeMap<String, String>,
    rules: (Labels, Unknown),
    sources: &Sources,
    problems: &mut Vec<Problem>,
) -> Values {
    let inherited = process.iter().filter(|(name, _)| !env.contains_key(*name));
    let env_values = inherited
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    let values = Values {
        vars: BTreeMap::new(),
        env: env_values,
        labels: rules.0,
        unknown: rules.1,
    };
    let mut resolver = Resolver {
        vars,
        env,
        process,
        sources,
        values,
        open: Vec::new(),
        problems,
    };
    for name in vars.keys() {
        resolver.resolve("vars", name);
    }
    for name in env.keys() {
        resolver.resolve("env", name);
    }

    for (name, value) in resolver.values.vars.iter().chain(
        resolver
            .values
            .env
            .iter()
            .filter(|(name, _)| env.contains_key(*name)),
    ) {
        secret::remember_variable(name, value);
    }
    resolver.values
}

struct Resolver<'a> {
    vars: &'a BTreeMap<String, Raw>,
    env: &'a BTreeMap<String, Raw>,
    process: &'a BTreeMap<String, String>,
    sources: &'a Sources,
    values: Values,
    /// The values being resolved, by kind and name: each refers to the next.
    open: Vec<(&'static str, String)>,
    problems: &'a mut Vec<Problem>,
}

impl Resolver<'_> {
    fn raw(&self, kind: &str, name: &str) -> Option<&Raw> {
        if kind == "vars" {
            self.vars.get(name)
        } else {
            self.env.get(name)
        }
    }

    fn values(&mut self, kind: &str) -> &mut BTreeMap<String, String> {
        if kind == "vars" {
            &mut self.values.vars
        } else {
            &mut self.values.env
        }
    }

    fn is_version_1(&self) -> bool {
        self.values.unknown == Unknown::WhereAsked
    }

    fn resolve(&mut self, kind: &'static str, name: &str) {
        let Some(Raw { text, place }) = self.raw(kind, name).cloned() else {
            return;
        };
        if self.values(kind).contains_key(name) {
            return;
        }
        let Some(place) = place.filter(|_| template::is_one(&text)) else {
            self.values(kind).insert(name.to_owned(), text);
            return;
        };
        if let Some(from) = self
            .open
            .iter()
            .position(|open| *open == (kind, name.to_owned()))
        {
            let circle = self.open[from..]
                .iter()
                .map(|(kind, name)| shown(kind, name))
                .chain([shown(kind, name)]);
            let what = format!(
                "values refer to each other in a circle: {}",
                circle.collect::<Vec<_>>().join(" → ")
            );
            let mut problem = Problem::at(place, what);
            if kind == "env" && self.open.last() == Some(&(kind, name.to_owned())) {
                problem = problem.help(format!(
                    "{name} refers to itself, but joinder's environment does not set it"
                ));
            }
            self.problems.push(problem);
            // set a value, so that values that refer to it are not reported too
            self.values(kind).insert(name.to_owned(), String::new());
            return;
        }
        if let Err(problem) = VAR_DEPTH.check(self.open.len() + 1, place) {
            self.problems.push(problem);
            self.values(kind).insert(name.to_owned(), String::new());
            return;
        }
        self.open.push((kind, name.to_owned()));
        // values from the process that hide those of the file for this text
        let mut own = BTreeMap::new();
        for asked in template::names(&text)
            .into_iter()
            .filter(|asked| matches!(asked.kind, "vars" | "env"))
        {
            let of_process = asked.kind == "env"
                && ((kind == "env" && asked.name == name)
                    || (kind == "vars" && self.is_version_1()));
            match self.process.get(&asked.name).filter(|_| of_process) {
                Some(value) => drop(own.insert(asked.name, value.clone())),
                None => self.resolve(asked.kind, &asked.name),
            }
        }
        self.open.pop();
        // already set because of a circular reference
        if self.values(kind).contains_key(name) {
            return;
        }
        let here = (!own.is_empty()).then(|| {
            let mut values = self.values.clone();
            values.env.extend(own);
            values
        });
        let written = match template::expand(
            &text,
            place,
            here.as_ref().unwrap_or(&self.values),
            self.sources,
        ) {
            Ok(text) => text,
            Err(all) => {
                self.problems.extend(all);
                String::new()
            }
        };
        self.values(kind).insert(name.to_owned(), written);
    }
}

/// A name as written in templates; vars are shortened to their name.
fn shown(kind: &str, name: &str) -> String {
    if kind == "vars" {
        name.to_owned()
    } else {
        format!(".env.{name}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(vars: &[(&str, &str)]) -> (BTreeMap<String, String>, Vec<String>) {
        let place = Some(Place {
            file: 0,
            start: 0,
            end: 0,
        });
        let raw = vars
            .iter()
            .map(|(name, text)| {
                (
                    (*name).to_owned(),
                    Raw {
                        text: (*text).to_owned(),
                        place,
                    },
                )
            })
            .collect();
        let mut problems = Vec::new();
        let process = [("HOME".to_owned(), "/h".to_owned())].into();
        let values = resolve(
            &raw,
            &BTreeMap::new(),
            &process,
            (Labels::default(), Unknown::default()),
            &Sources::default(),
            &mut problems,
        );
        (values.vars, problems.into_iter().map(|p| p.what).collect())
    }

    #[test]
    fn vars_may_ask_for_later_ones() {
        let (vars, problems) = resolved(&[
            ("a", "{{ .vars.b }}{{ .vars.c }}"),
            ("b", "{{ .vars.c }}!"),
            ("c", "{{ .env.HOME }}"),
        ]);
        assert!(problems.is_empty(), "{problems:?}");
        assert_eq!((vars["a"].as_str(), vars["b"].as_str()), ("/h!/h", "/h!"));
    }

    #[test]
    fn a_circle_is_named_once() {
        let (_, problems) = resolved(&[
            ("a", "{{ .vars.b }}"),
            ("b", "{{ .vars.c }}"),
            ("c", "{{ .vars.a }}"),
            ("d", "{{ .vars.a }}"),
        ]);
        assert_eq!(
            problems,
            ["values refer to each other in a circle: a → b → c → a"]
        );
    }
}
