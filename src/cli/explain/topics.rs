//! `joinder explain CAUSE`, and the pages of the manual that its repairs refer to.

use joinder_diagnosis::{describe_topic, topic_names};
use joinder_system::packed;
use joinder_system::packed::Packed;

const PAGES: [(&str, Packed); 2] = [
    ("recovery", packed!("recovery")),
    ("etcd-rollback", packed!("etcd-rollback")),
];

pub(super) fn all_topics() -> impl Iterator<Item = &'static str> {
    topic_names().chain(PAGES.map(|(name, _)| name))
}

pub(super) fn read_topic(name: &str) -> Option<String> {
    let markdown = match PAGES.iter().find(|(page, _)| *page == name) {
        Some((_, page)) => page.text().ok()?,
        None => describe_topic(name)?,
    };
    let lines = markdown.lines().filter(|line| !line.starts_with("<!--"));
    Some(lines.map(|line| resolve_links(line) + "\n").collect())
}

/// A node has no copy of the manual, so a link into it becomes a command, or else its text.
fn resolve_links(line: &str) -> String {
    let mut resolved = String::new();
    let mut rest = line;
    while let Some((up_to_target, from_target)) = rest.split_once("](")
        && let Some((before, text)) = up_to_target.rsplit_once('[')
        && let Some((target, after)) = from_target.split_once(')')
    {
        resolved.extend([before, text, &describe_target(target)]);
        rest = after;
    }
    resolved + rest
}

fn describe_target(target: &str) -> String {
    match PAGES.iter().find(|(name, _)| {
        target
            .rsplit('/')
            .next()
            .is_some_and(|file| file.starts_with(&format!("{name}.md")))
    }) {
        Some((name, _)) => format!(" (`joinder explain {name}`)"),
        None if target.contains("#clean-up") => " (`joinder explain clean-up`)".to_owned(),
        None if target.starts_with('#') || target.starts_with("https:") => format!(" ({target})"),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use regex::Regex;

    use super::*;

    #[test]
    fn no_topic_refers_to_what_the_binary_cannot_print() {
        let reference = Regex::new("`joinder explain ([a-z][a-z0-9-]+)`").unwrap();
        let page = Regex::new(r"(^|[ (`])[./a-z-]+\.md").unwrap();

        for topic in all_topics() {
            let text = read_topic(topic).unwrap();

            assert_eq!(page.find(&text), None, "{topic}");
            for found in reference.captures_iter(&text) {
                assert!(
                    all_topics().any(|other| *other == found[1]),
                    "{topic}: {found:?}"
                );
            }
        }
    }
}
