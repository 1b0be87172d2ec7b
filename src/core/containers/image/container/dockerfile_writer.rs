//! Writes the text of a Dockerfile, including the instructions that run joinder's helper script `images/variant`.

use crate::image::version::Version;

/// The folder in a build container that has the helper script and its input.
pub(crate) const SCRIPT_DIR: &str = "/variant";
/// Where [`ScriptCommand::ApplyChanges`] leaves a copy of each file that it has changed.
pub(crate) const CHANGED_FILES_DIR: &str = "/variant/new";
/// Where the helper script puts the files that it exports from a node image.
pub(crate) const EXPORT_DIR: &str = "/variant/out";

/// What the helper script does in a container of a node image.
#[derive(Clone, Copy)]
pub(crate) enum ScriptCommand<'a> {
    /// Imports the image archives of its input into containerd's store, and copies the user's files to their places.
    ApplyChanges,
    /// Exports these items: `version`, `images`, or the name of a program.
    ExportFiles(&'a [&'a str]),
    /// Exports the programs of this version of etcd.
    ExportEtcd(&'a Version),
}

#[derive(Default)]
pub(crate) struct DockerfileWriter {
    lines: Vec<String>,
}

impl DockerfileWriter {
    pub(crate) fn begin_stage(&mut self, stage: &str, base: &str) {
        self.lines.push(format!("FROM {base} AS {stage}"));
    }

    pub(crate) fn begin_final_stage_from(&mut self, base: &str) {
        self.lines.push(format!("FROM {base}"));
    }

    /// Sets labels, each of which is written as `KEY="VALUE"`.
    pub(crate) fn set_labels(&mut self, labels: &[&str]) {
        self.lines.push(format!("LABEL {}", labels.join(" ")));
    }

    pub(crate) fn set_entrypoint(&mut self, program: &str) {
        self.lines.push(format!(r#"ENTRYPOINT ["{program}"]"#));
    }

    /// Copies the contents of the build context's folder `files` to the root of the image.
    pub(crate) fn copy_context_files_to_root(&mut self) {
        self.lines.push("COPY files /".to_owned());
    }

    /// Extracts a tar archive of the build context, with the owners and capabilities of its files.
    pub(crate) fn extract_archive(&mut self, archive: &str, destination: &str) {
        self.lines.push(format!("ADD {archive} {destination}"));
    }

    pub(crate) fn copy_from_stage(&mut self, stage: &str, source: &str, destination: &str) {
        self.lines
            .push(format!("COPY --from={stage} {source} {destination}"));
    }

    /// Copies the build context's folder `work`, which has the helper script and its input.
    pub(crate) fn copy_helper_script(&mut self) {
        self.lines.push(format!("COPY work {SCRIPT_DIR}"));
    }

    pub(crate) fn run_helper_script(&mut self, command: ScriptCommand<'_>) {
        let arguments = match command {
            ScriptCommand::ApplyChanges => "new".to_owned(),
            ScriptCommand::ExportFiles(items) => format!("take {}", items.join(" ")),
            ScriptCommand::ExportEtcd(version) => format!("take_etcd {version}"),
        };
        self.run(&format!("{SCRIPT_DIR}/run {arguments}"));
    }

    pub(crate) fn run(&mut self, command: &str) {
        self.lines.push(format!("RUN {command}"));
    }

    pub(crate) fn finish(self) -> String {
        self.lines.join("\n") + "\n"
    }
}

/// A label as the instruction `LABEL` takes it.
pub(crate) fn format_label(key: &str, value: &str) -> String {
    format!(r#"{key}="{value}""#)
}
