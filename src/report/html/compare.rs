//! `compare.html`: two cases side by side, with their verdicts, their times, and timelines on axes of the same length.

use std::io;

use serde::Serialize;
use serde_json::{Value, json};

use super::render::render;
use super::view::{scale, view_with_scale};
use crate::state::{Case, State};

/// File name of the page.
pub(in crate::report) const COMPARISON: &str = "compare.html";

/// A case with the state of its run at the case's end.
pub(in crate::report) struct CaseState {
    pub(in crate::report) run: State,
    pub(in crate::report) case: Case,
}

impl CaseState {
    pub(in crate::report) fn new(run: &State, case: &Case) -> Self {
        let mut run = run.clone();
        // otherwise each case would hold a copy of all cases before it
        run.done.clear();
        Self {
            run,
            case: case.clone(),
        }
    }
}

/// A row of a table. A cell is missing if only one of the cases has something of that name.
#[derive(Serialize)]
struct Row {
    name: String,
    a: Option<Cell>,
    b: Option<Cell>,
    differs: bool,
}

#[derive(Clone, Default, Serialize)]
struct Cell {
    /// The style and the word of a verdict; empty in tables of times.
    class: String,
    word: String,
    text: String,
}

/// The cells of one case, with the names of their rows.
type Column = Vec<(String, Cell)>;

/// The page that compares two cases.
///
/// # Errors
/// If a template does not match its data, which is a bug in joinder.
pub(in crate::report) fn compare(a: &CaseState, b: &CaseState) -> io::Result<Vec<u8>> {
    let (scale_a, scale_b) = (scale(&a.run, &a.case), scale(&b.run, &b.case));
    let view_a = view_with_scale(&a.run, &a.case, scale_a.extended_to(scale_b));
    let view_b = view_with_scale(&b.run, &b.case, scale_b.extended_to(scale_a));

    let page = json!({
        "verdicts": rows(&verdicts(&view_a, &a.case), &verdicts(&view_b, &b.case)),
        "tasks": rows(&task_times(&view_a), &task_times(&view_b)),
        "figures": rows(&node_times(&view_a), &node_times(&view_b)),
        "sides": [{"letter": "A", "view": view_a}, {"letter": "B", "view": view_b}],
    });
    render("compare.html", &page)
}

/// The rows of the first column, then those that only the second has.
fn rows(column_a: &Column, column_b: &Column) -> Vec<Row> {
    let mut rows: Vec<Row> = Vec::new();
    for (name, _) in column_a.iter().chain(column_b) {
        if rows.iter().any(|row| row.name == *name) {
            continue;
        }
        let (a, b) = (find_cell(column_a, name), find_cell(column_b, name));
        let differs = a.map(|cell| &cell.word) != b.map(|cell| &cell.word);
        rows.push(Row {
            name: name.clone(),
            a: a.cloned(),
            b: b.cloned(),
            differs,
        });
    }
    rows
}

fn find_cell<'a>(column: &'a Column, row: &str) -> Option<&'a Cell> {
    column
        .iter()
        .find(|(name, _)| name == row)
        .map(|(_, cell)| cell)
}

fn verdicts(view: &Value, case: &Case) -> Column {
    let mut column = Column::new();
    for verdict in ["findings", "passed", "invariants"]
        .iter()
        .flat_map(|key| items(&view[key]))
    {
        // the clusters of the two runs may have different names
        let name = case.without_cluster(&text(&verdict["name"]));
        let cell = Cell {
            class: text(&verdict["class"]),
            word: text(&verdict["word"]),
            text: text(&verdict["saw"]),
        };
        column.push((format!("{} / {name}", text(&verdict["task"])), cell));
    }
    column
}

fn task_times(view: &Value) -> Column {
    items(&view["tasks"])
        .iter()
        .map(|task| (text(&task["name"]), time_cell(&task["took"])))
        .collect()
}

/// One cell for each node and each span that was measured on it.
fn node_times(view: &Value) -> Column {
    let mut column = Column::new();
    let Some((spans, nodes)) = items(&view["figures"]).split_first() else {
        return column;
    };

    for node in nodes {
        for (span, time) in items(spans).iter().zip(items(node)).skip(1) {
            if time != "-" {
                column.push((
                    format!("{}: {}", text(&node[0]), text(span)),
                    time_cell(time),
                ));
            }
        }
    }
    column
}

fn time_cell(time: &Value) -> Cell {
    Cell {
        text: text(time),
        ..Cell::default()
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
