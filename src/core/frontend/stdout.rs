//! Writes data to standard output: names, tables, JSON, YAML.

use std::fmt::Write as _;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;

use anyhow::Context;
use nix::errno::Errno;
use serde_json::Value;

use super::args::OutputFormat;
use super::exit::{CommandResult, Exit};
use joinder_report::{escape_ci_commands, escape_ci_commands_in_json, sanitize_for_output};
use joinder_system::process::Pipe;
use joinder_system::secret::{MASK, mask_json};

/// The result of a command, in each form that `--output` can ask for.
pub struct Printout {
    /// Printed one per line.
    pub names: Vec<String>,
    /// For people.
    pub text: String,
    /// For JSON and YAML.
    pub data: Value,
}

impl Printout {
    /// A printout whose text is a table. The first column is what `-o name` prints, and `data` is what JSON and YAML show.
    pub fn table<const N: usize>(header: [&str; N], rows: Vec<[String; N]>, data: Value) -> Self {
        Self {
            names: rows.iter().map(|row| row[0].clone()).collect(),
            text: format_table(header, rows),
            data,
        }
    }

    pub fn print(&self, format: OutputFormat) -> CommandResult {
        match format {
            OutputFormat::Name => print_lines(&self.names),
            OutputFormat::Table => print_text(&self.text),
            OutputFormat::Json => print_json(&self.data),
            OutputFormat::Yaml => print_yaml(&self.data),
        }
    }
}

/// Formats a table with a header line, and pads each column to its widest cell.
pub fn format_table<const N: usize>(header: [&str; N], mut rows: Vec<[String; N]>) -> String {
    rows.insert(0, header.map(str::to_owned));
    let widths = column_widths(&rows);

    let mut table = String::new();
    for row in &rows {
        let mut line = String::new();
        for (cell, width) in row.iter().zip(widths) {
            let _ = write!(line, "{cell:<width$}  ");
        }
        let _ = writeln!(table, "{}", line.trim_end());
    }
    table
}

fn column_widths<const N: usize>(rows: &[[String; N]]) -> [usize; N] {
    let mut widths = [0; N];
    for row in rows {
        for (column, cell) in row.iter().enumerate() {
            widths[column] = widths[column].max(cell.len());
        }
    }
    widths
}

fn print_lines(lines: &[String]) -> CommandResult {
    let mut text = String::new();
    for line in lines {
        let _ = writeln!(text, "{line}");
    }
    print_text(&text)
}

pub fn print_json(data: &Value) -> CommandResult {
    let indented = format!("{:#}\n", mask_json(data));
    print_verbatim(&escape_ci_commands_in_json(&indented))
}

pub fn print_yaml(data: &Value) -> CommandResult {
    let masked = mask_json(data);
    let yaml = serde_saphyr::to_string(&masked).context("cannot write YAML")?;
    if masked == *data {
        return print_document(&yaml);
    }
    print_document(&format!(
        "# Secrets are shown as {MASK}; put them back before you use this.\n{yaml}"
    ))
}

/// Prints text for people, without secrets and without commands for a terminal or a CI system.
pub fn print_text(text: &str) -> CommandResult {
    print_verbatim(&sanitize_for_output(text))
}

/// Prints Markdown or YAML in which the caller has already masked the secrets. Only commands for a CI system are
/// escaped, because masking the finished document could break its syntax.
pub fn print_document(text: &str) -> CommandResult {
    print_verbatim(&escape_ci_commands(text))
}

/// Prints a file that the user has asked for, such as a kubeconfig, unchanged.
pub fn print_verbatim(text: &str) -> CommandResult {
    check_write(write_to_descriptor(text.as_bytes()))
}

/// Writes to the file descriptor of standard output directly, because Rust's `Stdout` ignores the error of a closed descriptor.
fn write_to_descriptor(bytes: &[u8]) -> io::Result<()> {
    stdout_as_file()?.write_all(bytes)
}

fn stdout_as_file() -> io::Result<File> {
    io::stdout().as_fd().try_clone_to_owned().map(File::from)
}

/// Passes on output of another program, to the stream that it was written to.
pub fn forward(pipe: Pipe, bytes: &[u8]) -> io::Result<()> {
    if pipe == Pipe::Err {
        return io::stderr().write_all(bytes);
    }

    let mut stdout = io::stdout();
    stdout.write_all(bytes)?;
    // Flush, because a prompt has no line end and would stay in the buffer.
    stdout.flush()
}

/// Turns the result of a write to standard output into the command's result. A reader that has stopped early, as with `| head`
/// or a closed terminal, is no failure.
pub fn check_write(result: io::Result<()>) -> CommandResult {
    match result {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe && !is_closed_terminal(&error) => {
            let error = anyhow::Error::new(error).context("cannot write to standard output");
            Err(Exit::Unexpected.because(error))
        }
        _ => Ok(Exit::Passed),
    }
}

/// A failing disk gives the same error. `is_terminal` cannot tell them apart, because it is false once the terminal is closed.
fn is_closed_terminal(error: &io::Error) -> bool {
    let metadata = stdout_as_file().and_then(|file| file.metadata());
    let is_device = metadata.is_ok_and(|metadata| metadata.file_type().is_char_device());
    is_device && error.raw_os_error() == Some(Errno::EIO as i32)
}
