//! Generates the `go.mod` of a module that has a component's commands as its tools.

use super::component::Component;
use super::embedded::GO_MOD_TEMPLATE;
use crate::image::version::Version;

/// The settings that a generated `go.mod` copies from the component's own `go.mod`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct UpstreamGoMod {
    go_version: String,
    godebug_settings: Vec<String>,
    /// The modules that Kubernetes replaces by local folders; they differ between minor versions.
    staging_modules: Vec<String>,
}

impl UpstreamGoMod {
    /// Reads three kinds of lines from the text of a `go.mod`:
    ///
    /// - the Go version: `go 1.24.0`,
    /// - settings, alone or in a block: `godebug default=go1.24`,
    /// - Kubernetes' staging modules: `k8s.io/api => ./staging/src/k8s.io/api`.
    pub(super) fn parse(text: &str) -> Self {
        let mut upstream = Self::default();
        let mut is_in_godebug_block = false;

        for line in text.lines() {
            let words: Vec<&str> = line.split_whitespace().collect();
            match words[..] {
                ["go", version] => upstream.go_version = version.into(),
                ["godebug", "("] => is_in_godebug_block = true,
                [")"] => is_in_godebug_block = false,
                ["godebug", setting] => upstream.godebug_settings.push(setting.into()),
                [setting] if is_in_godebug_block => upstream.godebug_settings.push(setting.into()),
                _ => {
                    if let Some(module) = parse_staging_module(&words) {
                        upstream.staging_modules.push(module);
                    }
                }
            }
        }
        upstream
    }
}

/// The module that a line of `go.mod` replaces with one of Kubernetes' staging folders, such as `k8s.io/api` in
/// `replace k8s.io/api => ./staging/src/k8s.io/api`. Within a block, the line lacks the word `replace`.
fn parse_staging_module(words: &[&str]) -> Option<String> {
    match *words {
        ["replace", module, "=>", target] | [module, "=>", target]
            if target.starts_with("./staging/src/") =>
        {
            Some(module.to_owned())
        }
        _ => None,
    }
}

/// Fills in the template for the `go.mod` of a module that only serves to build this version of a component. `go mod
/// tidy` still has to add the indirect requirements.
pub(super) fn generate_go_mod(
    component: Component,
    version: &Version,
    upstream: &UpstreamGoMod,
) -> String {
    let name = component.name();
    let title = format!("What joinder builds of {name} {}", version.tagged());

    let text = GO_MOD_TEMPLATE
        .replace("@WHAT@", &title)
        .replace("@NAME@", name)
        .replace("@GO@", &upstream.go_version)
        .replace("@GODEBUG@", &godebug_directives(upstream))
        .replace("@TOOLS@", &tool_directive(component))
        .replace("@REQUIRE@", &required_modules(component, version))
        .replace("@REPLACE@", &replace_directive(upstream, version));
    text.trim_end().to_owned() + "\n"
}

fn godebug_directives(upstream: &UpstreamGoMod) -> String {
    let directives: Vec<String> = upstream
        .godebug_settings
        .iter()
        .map(|setting| format!("\ngodebug {setting}\n"))
        .collect();
    directives.concat()
}

fn tool_directive(component: Component) -> String {
    match component.packages() {
        [package] => format!("tool {package}"),
        packages => format!("tool (\n{})", indent_lines(packages)),
    }
}

fn required_modules(component: Component, version: &Version) -> String {
    let version = version.tagged();
    indent_lines(
        component
            .modules()
            .iter()
            .map(|module| format!("{module} {version}")),
    )
}

/// Returns the `replace` block that pins Kubernetes' staging modules, such as `k8s.io/api`, to their released
/// versions. Returns an empty string if the component has no staging modules.
///
/// Kubernetes' own `go.mod` takes these modules from folders of its repository, which a downloaded module does not
/// contain.
fn replace_directive(upstream: &UpstreamGoMod, version: &Version) -> String {
    if upstream.staging_modules.is_empty() {
        return String::new();
    }

    let version = version.staging_module_version();
    let replacements = upstream
        .staging_modules
        .iter()
        .map(|module| format!("{module} => {module} {version}"));
    format!("\nreplace (\n{})", indent_lines(replacements))
}

fn indent_lines(lines: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut text = String::new();
    for line in lines {
        text.push('\t');
        text.push_str(line.as_ref());
        text.push('\n');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::build::embedded::{ModuleFiles, pinned_module};
    use crate::image::default_versions;

    const KUBERNETES_GO_MOD: &str = "module k8s.io/kubernetes\n\ngo 1.26.0\n\ngodebug default=go1.26\n\nrequire (\n\tk8s.io/api v0.0.0\n)\n\nreplace (\n\tk8s.io/api => ./staging/src/k8s.io/api\n\tk8s.io/newcomer => ./staging/src/k8s.io/newcomer\n\texample.com/other => ../other\n)\n";

    fn parse_version(text: &str) -> Version {
        Version::try_parse(text).expect(text)
    }

    fn pinned_files(component: Component, version: &Version) -> ModuleFiles {
        let files = pinned_module(component.name(), &version.tagged()).unwrap();
        files.expect("the version is pinned")
    }

    #[test]
    fn staging_modules_come_from_the_go_mod_of_kubernetes() {
        let upstream = UpstreamGoMod::parse(KUBERNETES_GO_MOD);

        let text = generate_go_mod(Component::Kubernetes, &parse_version("v1.37.2"), &upstream);

        insta::assert_snapshot!(text, @r"
        // What joinder builds of kubernetes v1.37.2. Made by joinder: do not edit.
        module joinder/images/kubernetes

        go 1.26.0

        godebug default=go1.26

        tool (
        	k8s.io/kubernetes/cmd/kube-apiserver
        	k8s.io/kubernetes/cmd/kube-controller-manager
        	k8s.io/kubernetes/cmd/kube-proxy
        	k8s.io/kubernetes/cmd/kube-scheduler
        	k8s.io/kubernetes/cmd/kubeadm
        	k8s.io/kubernetes/cmd/kubectl
        	k8s.io/kubernetes/cmd/kubelet
        )

        require (
        	k8s.io/kubernetes v1.37.2
        )

        replace (
        	k8s.io/api => k8s.io/api v0.37.2
        	k8s.io/newcomer => k8s.io/newcomer v0.37.2
        )
        ");
    }

    #[test]
    fn etcd_needs_three_modules_and_no_replacements() {
        let upstream = UpstreamGoMod::parse("module x\ngo 1.26.0\ntoolchain go1.26.10\n");

        let text = generate_go_mod(Component::Etcd, &parse_version("3.7.3"), &upstream);

        let requirements =
            "require (\n\tgo.etcd.io/etcd/server/v3 v3.7.3\n\tgo.etcd.io/etcd/etcdctl/v3 v3.7.3\n";
        assert!(text.contains(requirements), "{text}");
        for unexpected in ["replace", "@", "toolchain"] {
            assert!(!text.contains(unexpected), "{text}");
        }
    }

    #[test]
    fn the_pinned_modules_are_of_the_versions_in_their_folders() {
        for (component, version) in [
            (Component::Kubernetes, default_versions::KUBERNETES),
            (Component::Etcd, default_versions::ETCD),
            (Component::CoreDns, default_versions::COREDNS),
            (Component::Crictl, default_versions::CRICTL),
            (Component::Containerd, default_versions::CONTAINERD),
        ] {
            let version = parse_version(version);
            let ModuleFiles { go_mod, go_sum } = pinned_files(component, &version);

            for module in component.modules() {
                let requirement = format!("{module} {}", version.tagged());
                assert!(go_mod.contains(&requirement), "{module} in {go_mod}");
                assert!(go_sum.contains(&format!("{requirement} h1:")), "{module}");
            }
            for package in component.packages() {
                assert!(go_mod.contains(package), "{package}");
            }
        }
    }

    /// In a pinned file, these are the staging modules, with their released versions.
    fn replaced_modules(go_mod: &str) -> Vec<String> {
        go_mod
            .lines()
            .filter(|line| line.contains(" => "))
            .filter_map(|line| line.split_whitespace().next())
            .map(str::to_owned)
            .collect()
    }

    #[test]
    fn the_pinned_modules_are_what_is_generated_plus_indirect_requirements() {
        for (component, version) in [
            (Component::Kubernetes, default_versions::KUBERNETES),
            (Component::Etcd, default_versions::ETCD),
            (Component::CoreDns, default_versions::COREDNS),
            (Component::Crictl, default_versions::CRICTL),
            (Component::Containerd, default_versions::CONTAINERD),
        ] {
            let version = parse_version(version);
            let pinned = pinned_files(component, &version).go_mod;
            let upstream = UpstreamGoMod {
                staging_modules: replaced_modules(&pinned),
                ..UpstreamGoMod::parse(&pinned)
            };

            let generated = generate_go_mod(component, &version, &upstream);

            let (head, rest) = generated.split_once("require (").unwrap();
            assert!(pinned.starts_with(head), "{head}");

            let replace_block = rest.find("replace (").map_or("", |start| &rest[start..]);
            assert!(pinned.ends_with(replace_block), "{replace_block}");

            let released_version = format!(" {}\n", version.staging_module_version());
            assert_eq!(
                replace_block.matches(&released_version).count(),
                upstream.staging_modules.len()
            );
        }
    }
}
