//! Writes a JUnit test suite as XML.

use std::io;
use std::time::Duration;

use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};

use super::test_result::TestResult;
use joinder_model::text::style::{make_printable, one_line};

type XmlWriter = Writer<Vec<u8>>;

pub(super) struct TestSuite<'a> {
    pub(super) dialect: Dialect,
    pub(super) class_name: String,
    pub(super) duration: Duration,
    pub(super) properties: Vec<(&'static str, &'a str)>,
    pub(super) testcases: Vec<Testcase>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    Joinder,
    /// Does not count errors and skipped testcases.
    Kinder,
}

pub(super) struct Testcase {
    pub(super) name: String,
    pub(super) duration: Duration,
    pub(super) result: TestResult,
}

impl TestSuite<'_> {
    pub(super) fn to_xml(&self) -> io::Result<Vec<u8>> {
        const INDENT_WIDTH: usize = 2;

        let mut writer = Writer::new_with_indent(Vec::new(), b' ', INDENT_WIDTH);
        writer.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;

        let mut suite = writer.create_element("testsuite");
        for (name, value) in self.attributes() {
            suite = suite.with_attribute((name, value.as_str()));
        }
        suite.write_inner_content(|writer| self.write_content(writer))?;

        let mut bytes = writer.into_inner();
        bytes.push(b'\n');
        Ok(bytes)
    }

    /// The attributes of `<testsuite>`. kinder's files have no counts of errors and skipped
    /// testcases.
    fn attributes(&self) -> Vec<(&'static str, String)> {
        let failures = self.count(|result| matches!(result, TestResult::Failure(_)));
        let errors = self.count(|result| matches!(result, TestResult::Error(_)));
        let skipped = self.count(|result| matches!(result, TestResult::Skipped(_)));

        let mut attributes = vec![("failures", failures.to_string())];
        if self.dialect == Dialect::Joinder {
            attributes.push(("errors", errors.to_string()));
            attributes.push(("skipped", skipped.to_string()));
        }
        attributes.push(("tests", self.testcases.len().to_string()));
        attributes.push(("time", format_seconds(self.duration)));
        attributes
    }

    fn count(&self, is_counted: fn(&TestResult) -> bool) -> usize {
        self.testcases
            .iter()
            .filter(|testcase| is_counted(&testcase.result))
            .count()
    }

    fn write_content(&self, writer: &mut XmlWriter) -> io::Result<()> {
        if !self.properties.is_empty() {
            writer
                .create_element("properties")
                .write_inner_content(|writer| self.write_properties(writer))?;
        }
        for testcase in &self.testcases {
            self.write_testcase(writer, testcase)?;
        }
        Ok(())
    }

    fn write_properties(&self, writer: &mut XmlWriter) -> io::Result<()> {
        for &(name, value) in &self.properties {
            writer
                .create_element("property")
                .with_attribute(("name", name))
                .with_attribute(("value", one_line(value).as_str()))
                .write_empty()?;
        }
        Ok(())
    }

    fn write_testcase(&self, writer: &mut XmlWriter, testcase: &Testcase) -> io::Result<()> {
        let element = writer
            .create_element("testcase")
            .with_attribute(("classname", self.class_name.as_str()))
            .with_attribute(("name", testcase.name.as_str()))
            .with_attribute(("time", format_seconds(testcase.duration).as_str()));

        let (tag, message) = match &testcase.result {
            TestResult::Passed => {
                element.write_empty()?;
                return Ok(());
            }
            TestResult::PassedWithNote(message) => ("system-out", message),
            TestResult::Failure(message) => ("failure", message),
            TestResult::Error(message) => ("error", message),
            TestResult::Skipped(message) => ("skipped", message),
        };
        element.write_inner_content(|writer| write_text_element(writer, tag, message))?;
        Ok(())
    }
}

/// Writes `<tag>text</tag>`.
fn write_text_element(writer: &mut XmlWriter, tag: &str, text: &str) -> io::Result<()> {
    writer
        .create_element(tag)
        .write_text_content(BytesText::new(&make_printable(text)))?;
    Ok(())
}

fn format_seconds(duration: Duration) -> String {
    format!("{:.3}", duration.as_secs_f64())
}
