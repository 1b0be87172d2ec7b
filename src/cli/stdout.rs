//! Writes data to standard output: names, tables, JSON, YAML.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsFd;

use anyhow::Context;
use serde_json::Value;

use super::{Ended, Exit, Output};
use crate::report::{harmless, harmless_json, printable};
use crate::sys::secret::mask_json;

/// Prints rows in the requested format; the first column is the name.
pub(super) fn rows<const N: usize>(
    output: Output,
    head: [&str; N],
    rows: Vec<[String; N]>,
    all: &Value,
) -> Ended {
    let names = rows
        .iter()
        .map(|row| format!("{}\n", row[0]))
        .collect::<Vec<_>>()
        .concat();
    data(output, &names, &table(head, rows), all)
}

/// Prints names, a text for people, or everything, as requested.
pub(super) fn data(output: Output, names: &str, text: &str, all: &Value) -> Ended {
    match output {
        Output::Name => write(names),
        Output::Table => write(text),
        Output::Json => json(all),
        Output::Yaml => {
            document(&serde_saphyr::to_string(&mask_json(all)).context("cannot write YAML")?)
        }
    }
}

/// Columns of equal width.
pub(super) fn table<const N: usize>(head: [&str; N], mut rows: Vec<[String; N]>) -> String {
    rows.insert(0, head.map(str::to_owned));
    let widths: Vec<usize> = (0..N)
        .map(|column| rows.iter().map(|row| row[column].len()).max().unwrap_or(0))
        .collect();
    let line = |row: &[String; N]| {
        let cells: Vec<String> = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:<width$}  "))
            .collect();
        format!("{}\n", cells.concat().trim_end())
    };
    rows.iter().map(line).collect()
}

/// JSON, indented.
pub(super) fn json(data: &Value) -> Ended {
    verbatim(&harmless_json(&format!("{:#}\n", mask_json(data))))
}

/// Writes text for people, without secrets and without commands for a terminal or a CI system.
pub(super) fn write(text: &str) -> Ended {
    verbatim(&printable(text))
}

/// Writes Markdown or YAML whose values were masked and quoted: masking the whole could break its syntax.
pub(super) fn document(text: &str) -> Ended {
    verbatim(&harmless(text))
}

/// Writes a file that the user has asked for, such as a kubeconfig, unchanged.
pub(super) fn verbatim(text: &str) -> Ended {
    // Not through `Stdout`, which ignores errors on a closed descriptor.
    let out = io::stdout().as_fd().try_clone_to_owned().map(File::from);
    written(out.and_then(|mut out| out.write_all(text.as_bytes())))
}

/// Passes on output of another program.
pub(super) fn forward(is_error: bool, bytes: &[u8]) -> io::Result<()> {
    if is_error {
        return io::stderr().write_all(bytes);
    }
    let mut out = io::stdout();
    out.write_all(bytes)?;
    // a prompt has no line end
    out.flush()
}

/// The result of writing to standard output. Its reader may have stopped (`| head`).
pub(super) fn written(result: io::Result<()>) -> Ended {
    match result {
        Err(e) if e.kind() != io::ErrorKind::BrokenPipe => Err(Exit::Unexpected
            .because(anyhow::Error::new(e).context("cannot write to standard output"))),
        _ => Ok(Exit::Passed),
    }
}
