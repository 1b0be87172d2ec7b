//! For tests: checks that a page is well formed, and that no text from outside has become markup.

use std::collections::BTreeSet;

/// Elements and attributes that the templates use.
const ELEMENTS: &str = "html head meta title style body a header p h1 h2 h3 dl div dt dd code main section article span ul ol li details summary pre \
    table thead tbody tr th td time button output data svg g polyline figure figcaption b small footer";
const ATTRIBUTES: &str = "lang charset http-equiv content name href class title tabindex role aria-label aria-labelledby aria-hidden scope id \
    type value hidden style data-start data-end data-length data-needs-script points viewBox preserveAspectRatio";
const ELEMENTS_WITHOUT_END_TAG: [&str; 1] = ["meta"];
const OWN_SCRIPT: &str = concat!(
    "<script type=\"module\">",
    include_str!("timeline.js"),
    "</script>"
);

struct Tag<'a> {
    name: &'a str,
    attributes: Vec<(&'a str, &'a str)>,
    kind: TagKind,
}

enum TagKind {
    Start,
    End,
    SelfClosing,
}

/// Asserts that a page is well formed, and that no text from outside has become markup in it.
pub(super) fn assert_safe_page(html: &str) {
    let html = &html.replacen(OWN_SCRIPT, "", 1);
    let tags = parse_tags(html);
    for tag in &tags {
        assert_known_tag(tag);
    }
    assert_properly_nested(&tags);
    assert_links_have_targets(&tags);
    assert_loads_nothing(html);
    assert!(
        html.chars().all(|c| c == '\n' || !c.is_control()),
        "the page has a control character"
    );
}

/// Asserts that every element is closed, and that inner elements are closed before outer ones.
fn assert_properly_nested(tags: &[Tag<'_>]) {
    let mut open_elements = Vec::new();
    for tag in tags {
        match tag.kind {
            TagKind::SelfClosing => {}
            TagKind::Start => open_elements.push(tag.name),
            TagKind::End => assert_eq!(open_elements.pop(), Some(tag.name), "misplaced end tag"),
        }
    }
    assert!(open_elements.is_empty(), "not closed: {open_elements:?}");
}

/// A link to a view of the timeline is followed by the script.
fn assert_links_have_targets(tags: &[Tag<'_>]) {
    let attributes = || tags.iter().flat_map(|tag| &tag.attributes);
    let mut ids = BTreeSet::new();
    for (_, id) in attributes().filter(|(name, _)| *name == "id") {
        assert!(ids.insert(*id), "two elements are {id}");
    }
    for (_, link) in attributes().filter(|(name, _)| *name == "href") {
        if let Some(id) = link.strip_prefix('#') {
            assert!(
                ids.contains(id) || id.starts_with("view="),
                "{link} is dead"
            );
        }
    }
}

/// Asserts that a page forbids the browser to load anything, and that its style sheet does not try to.
fn assert_loads_nothing(html: &str) {
    assert!(
        html.contains("default-src 'none'"),
        "the content security policy is missing"
    );

    let (_, after_style_tag) = html
        .split_once("<style>")
        .expect("the page has a style sheet");
    let (style, _) = after_style_tag
        .split_once("</style>")
        .expect("the style sheet ends");
    assert!(
        !style.contains("url(") && !style.contains("@import"),
        "the style sheet loads a file"
    );
}

/// Asserts that a tag and its attributes are among those that the templates use, and that it does
/// not link to anything outside the report.
fn assert_known_tag(tag: &Tag<'_>) {
    assert!(is_listed(ELEMENTS, tag.name), "<{}>", tag.name);

    for &(attribute, value) in &tag.attributes {
        assert!(
            is_listed(ATTRIBUTES, attribute),
            "{attribute}={value:?} of <{}>",
            tag.name
        );
        assert!(
            attribute != "href" || is_internal_link(value),
            "href={value:?}"
        );
    }
}

fn is_listed(list: &str, name: &str) -> bool {
    list.split_whitespace().any(|listed| listed == name)
}

fn is_internal_link(escaped: &str) -> bool {
    let link = escaped.replace("&#x2f;", "/");
    let is_page_of_case = link.starts_with("./") && link.ends_with("/report.html");
    let is_log = (link.starts_with("task-") || link.starts_with("nodes/"))
        && link.split('/').all(|part| part != "..");
    link.starts_with('#') || link == "../index.html" || is_page_of_case || is_log
}

/// Lists the start and end tags of a page, in order. It only understands the simple HTML that
/// joinder's templates produce, and panics at anything else.
fn parse_tags(html: &str) -> Vec<Tag<'_>> {
    let mut tags = Vec::new();
    let mut rest = html
        .strip_prefix("<!doctype html>")
        .expect("the page begins with its doctype");
    while let Some((_, from_tag)) = rest.split_once('<') {
        let (tag, after_tag) = from_tag.split_once('>').expect("a tag ends");
        tags.push(parse_tag(tag));
        rest = after_tag;
    }
    tags
}

/// Parses one HTML tag from the text between its angle brackets.
fn parse_tag(text: &str) -> Tag<'_> {
    let content = text.trim_matches('/');
    let (name, attributes) = content
        .split_once(char::is_whitespace)
        .unwrap_or((content, ""));

    let kind = if text.starts_with('/') {
        TagKind::End
    } else if text.ends_with('/') || ELEMENTS_WITHOUT_END_TAG.contains(&name) {
        TagKind::SelfClosing
    } else {
        TagKind::Start
    };
    Tag {
        name,
        attributes: parse_attributes(attributes),
        kind,
    }
}

/// Splits the attributes of a tag into names and values. An attribute without a value gets an empty
/// one.
fn parse_attributes(text: &str) -> Vec<(&str, &str)> {
    let mut attributes = Vec::new();
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let name_end = rest
            .find(|c: char| c == '=' || c.is_whitespace())
            .unwrap_or(rest.len());
        let (name, after_name) = rest.split_at(name_end);
        let (value, after_value) = match after_name.strip_prefix("=\"") {
            Some(quoted) => quoted.split_once('"').expect("a value ends"),
            None => ("", after_name),
        };

        attributes.push((name, value));
        rest = after_value.trim_start();
    }
    attributes
}
