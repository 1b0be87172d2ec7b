//! The links from the page of a failed case to the logs next to it.

use std::fmt::Write as _;
use std::path::Path;

use serde::Serialize;

use crate::account::{list_failures, quoted_errors};
use crate::kinder_format::is_kinder_case;
use crate::task_names::{kinder_log_file_name, log_file_name};
use joinder_model::event::LOGS_DIRECTORY;
use joinder_model::state::Case;

#[derive(Serialize)]
pub(super) struct LogLink {
    text: String,
    /// Relative to the page.
    url: String,
    #[serde(skip)]
    path: String,
}

impl LogLink {
    fn new(text: String, path: &str) -> Self {
        // A record is not trusted, so no name in it may lead out of the directory.
        let parts: Vec<&str> = path.split('/').filter(|part| *part != "..").collect();
        let path = parts.join("/");
        Self {
            text,
            url: encode_path(&path),
            path,
        }
    }
}

/// The output of the failed task, the logs that the account quotes, and the directory of each node. A record may have been
/// copied without them, so only those in `case_dir` are listed.
pub(super) fn list_log_links(case_dir: &Path, case: &Case) -> Vec<LogLink> {
    let mut links = Vec::new();
    if let Some(task) = list_failures(case).first().and_then(|failure| failure.task) {
        let (index, name) = (task.plan.index, &task.plan.name);
        let file = if is_kinder_case(case) {
            kinder_log_file_name(index, name)
        } else {
            log_file_name(index, name)
        };
        links.push(LogLink::new(format!("output of {name}"), &file));
    }

    for error in quoted_errors(case) {
        let text = match &error.node {
            Some(node) => format!("{} on {}", error.component, case.short_node_name(node)),
            None => error.component.clone(),
        };
        if links.iter().all(|link| link.text != text) {
            links.push(LogLink::new(
                text,
                &format!("{LOGS_DIRECTORY}/{}", error.file),
            ));
        }
    }

    for node in case.saved_logs.iter().flat_map(|logs| &logs.nodes) {
        let text = format!("all of {}", case.short_node_name(node));
        links.push(LogLink::new(text, &format!("{LOGS_DIRECTORY}/{node}/")));
    }
    links.retain(|link| case_dir.join(&link.path).exists());
    links
}

/// No name in a record may add a scheme or a query.
fn encode_path(path: &str) -> String {
    let mut url = String::new();
    for byte in path.bytes() {
        if byte.is_ascii_alphanumeric() || b"-_./".contains(&byte) {
            url.push(char::from(byte));
        } else {
            let _ = write!(url, "%{byte:02X}");
        }
    }
    url
}
