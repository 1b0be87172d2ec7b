//! Replaces kinder's labels on the command line, such as `ci/latest`, with versions. No command has to know them.

use joinder_containers::image::resolve_release_label;
use joinder_model::workflow::is_release_label;

use super::commands::{Command, Create};
use joinder_frontend::{Exit, Failure, stderr};

pub(crate) fn resolve_labels(command: &mut Command) -> Result<(), Failure> {
    for version in list_versions(command) {
        if is_release_label(version) {
            let resolved = resolve_release_label(version)
                .map_err(|error| Exit::BadEnvironment.because(error))?;
            stderr::print(&format!("{version} is {resolved}"));
            *version = resolved;
        }
    }
    Ok(())
}

fn list_versions(command: &mut Command) -> Vec<&mut String> {
    match command {
        Command::Run(args) => args.kubernetes.iter_mut().collect(),
        Command::Explore(args) => args.version.iter_mut().chain(&mut args.against).collect(),
        Command::Qualify(args) => args.new.iter_mut().chain(&mut args.against).collect(),
        Command::Create(Create::Cluster(args)) => {
            let of_nodes = args
                .node_version
                .iter_mut()
                .map(|nodes| &mut nodes.kubernetes);
            of_nodes.chain(&mut args.kubernetes).collect()
        }
        _ => Vec::new(),
    }
}
