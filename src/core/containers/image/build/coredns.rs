//! The main package of `CoreDNS`, without the plugins that take most of its time to compile.

use std::path::Path;

use crate::image::error::ImageError;
use crate::image::host::files::{create_dirs, read_text, write_text};

/// These need the services of a cloud provider or a tracer, which a test cluster cannot reach.
pub(super) const OMITTED_PLUGINS: [&str; 5] = ["azure", "clouddns", "nomad", "route53", "trace"];
/// The name of its folder becomes that of the binary.
pub(super) const MAIN_PACKAGE: &str = "./coredns";

/// Writes [`MAIN_PACKAGE`] into the module in `dir`. `source_dir` has the source of `CoreDNS`.
pub(super) fn write_main_package(source_dir: &Path, dir: &Path) -> Result<(), ImageError> {
    let all_plugins = read_text(&source_dir.join("core/plugin/zplugin.go"))?;
    let main = generate_main(&all_plugins);

    let package_dir = dir.join(MAIN_PACKAGE);
    create_dirs(&package_dir)?;
    write_text(&package_dir.join("main.go"), &main)
}

fn generate_main(all_plugins: &str) -> String {
    let is_omitted = |import: &str| {
        let mut plugins = OMITTED_PLUGINS.iter();
        plugins.any(|name| import.ends_with(&format!("/plugin/{name}\"")))
    };
    let imports: Vec<&str> = (all_plugins.lines().map(str::trim))
        .filter(|line| line.starts_with("_ \"") && !is_omitted(line))
        .collect();

    format!(
        "package main\n\nimport (\n\"github.com/coredns/coredns/coremain\"\n{}\n)\n\nfunc main() {{ coremain.Run() }}\n",
        imports.join("\n")
    )
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_omitted_plugins_are_left_out() {
        let all = "import (\n\t// all\n\t_ \"c/plugin/azure\"\n\t_ \"c/plugin/cache\"\n\t_ \"c/plugin/retrace\"\n)";

        let main = super::generate_main(all);

        assert!(main.contains("coremain\"\n_ \"c/plugin/cache\"\n_ \"c/plugin/retrace\"\n)"));
    }
}
