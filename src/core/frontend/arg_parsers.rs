//! Option values that need their own parser.

use std::num::NonZeroU32;

use anyhow::{anyhow, bail};

use joinder_containers::image::version::{Version, VersionRequest};
use joinder_model::workflow::limits::ROUNDS_LIMIT;
use joinder_model::workflow::{
    DurationSpec, ErrorWithHelp, NodeVersion, Selector, SelectorTerm, is_release_label,
};
use joinder_steps::step::kubernetes_minor;

pub(super) fn parse_rounds(text: &str) -> anyhow::Result<NonZeroU32> {
    match text.parse::<NonZeroU32>() {
        Ok(rounds) if rounds.get() as usize <= ROUNDS_LIMIT.max => Ok(rounds),
        _ => bail!("write a number of rounds, from 1 to {}", ROUNDS_LIMIT.max),
    }
}

pub fn parse_duration(text: &str) -> anyhow::Result<DurationSpec> {
    text.parse::<DurationSpec>()
        .map_err(|error| anyhow!(inline_help(&error)))
}

pub(super) fn parse_seed(text: &str) -> anyhow::Result<u64> {
    text.parse().map_err(|_| {
        anyhow!(
            "write the seed that a run has printed, an integer from 0 to {}",
            u64::MAX
        )
    })
}

/// Parses `NAME=VALUE` into the name and the value. Only the value may be empty.
pub(super) fn parse_assignment(text: &str) -> anyhow::Result<(String, String)> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => bail!("write it as NAME=VALUE"),
    }
}

/// Checks that the text is a version of Kubernetes, and returns it with a leading `v`. A label is left to `version_labels.rs`.
pub fn parse_version(text: &str) -> anyhow::Result<String> {
    if is_release_label(text) {
        return Ok(text.to_owned());
    }
    if kubernetes_minor(text).is_none() || VersionRequest::parse(text).is_err() {
        bail!(
            "write it as in v1.37.3, or v1.37 for any patch version, or as a label such as ci/latest"
        );
    }
    Ok(format!("v{}", text.trim_start_matches('v')))
}

pub fn parse_etcd_version(text: &str) -> anyhow::Result<String> {
    Ok(Version::parse_etcd(text)?.to_string())
}

/// Parses `NODES=VERSION`, as in `workers=v1.35.4`.
pub fn parse_node_version(text: &str) -> anyhow::Result<NodeVersion> {
    let Ok((nodes, kubernetes)) = parse_assignment(text) else {
        bail!("write it as NODES=VERSION, as in workers=v1.35.4");
    };

    let term = nodes
        .parse::<SelectorTerm>()
        .map_err(|error| anyhow!(inline_help(&error)))?;
    Ok(NodeVersion {
        nodes: Selector(vec![term]),
        kubernetes,
    })
}

/// Joins an error's message and its help into one line, which is how errors in command-line arguments are shown.
pub fn inline_help(error: &impl ErrorWithHelp) -> String {
    format!("{}: {}", error.message(), error.help())
}

/// Accepts the same texts as Go's `strconv.ParseBool`.
pub fn parse_go_bool(text: &str) -> anyhow::Result<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(false),
        _ => bail!("write true or false"),
    }
}
