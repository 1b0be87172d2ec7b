//! Finds the Debian mirror in this machine's apt sources.

use std::fs;
use std::path::{Path, PathBuf};

/// Debian's own, for machines with a different distribution.
const DEFAULT_MIRROR: &str = "http://deb.debian.org/debian";

pub(crate) fn find_debian_mirror() -> String {
    find_mirror_in(Path::new("/etc/apt")).unwrap_or_else(|| DEFAULT_MIRROR.to_owned())
}

/// The first Debian mirror in apt's sources below this folder. Files that cannot be read are skipped.
fn find_mirror_in(apt_dir: &Path) -> Option<String> {
    for file in source_files(apt_dir) {
        let Ok(text) = fs::read_to_string(file) else {
            continue;
        };
        let mut uris = text.lines().flat_map(repository_uris);
        if let Some(mirror) = uris.find(|uri| is_debian_mirror(uri)) {
            return Some(mirror.to_owned());
        }
    }
    None
}

fn source_files(apt_dir: &Path) -> Vec<PathBuf> {
    let mut files = vec![apt_dir.join("sources.list")];
    if let Ok(entries) = fs::read_dir(apt_dir.join("sources.list.d")) {
        files.extend(entries.flatten().map(|entry| entry.path()));
    }
    files.sort();
    files
}

/// The URIs in a line of apt's sources, which has one of two formats: `URIs: URI…`, or `deb [OPTIONS] URI SUITE…`.
fn repository_uris(line: &str) -> Vec<&str> {
    let line = line.trim();
    if let Some(list) = line.strip_prefix("URIs:") {
        return list.split_whitespace().collect();
    }
    if line.starts_with("deb ")
        && let Some(uri) = line.split_whitespace().find(|word| word.contains("://"))
    {
        return vec![uri];
    }
    Vec::new()
}

/// Tells a mirror of Debian's main archive from other repositories, such as Docker's or that for security updates.
fn is_debian_mirror(uri: &str) -> bool {
    let uri = uri.trim_end_matches('/');
    let is_of_docker = uri.ends_with("/linux/debian") && uri.contains("docker");
    uri.ends_with("/debian") && !is_of_docker
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mirror_is_read_from_both_formats_of_apt_sources() {
        let dir = tempfile::tempdir().unwrap();
        let apt_dir = dir.path();
        fs::create_dir(apt_dir.join("sources.list.d")).unwrap();
        assert_eq!(find_mirror_in(apt_dir), None);

        let one_line_format = "# deb http://commented.example/debian x main\ndeb [arch=amd64] http://one.example/debian/ trixie main\n";
        fs::write(apt_dir.join("sources.list"), one_line_format).unwrap();
        assert_eq!(
            find_mirror_in(apt_dir).as_deref(),
            Some("http://one.example/debian/")
        );

        let other_repository = "deb http://third.example/apt stable main\ndeb https://download.docker.com/linux/debian trixie stable\n";
        let deb822_format = "Types: deb\nURIs: http://two.example/debian\nSuites: trixie\n";
        fs::write(apt_dir.join("sources.list"), "").unwrap();
        fs::write(apt_dir.join("sources.list.d/a.list"), other_repository).unwrap();
        fs::write(apt_dir.join("sources.list.d/debian.sources"), deb822_format).unwrap();
        assert_eq!(
            find_mirror_in(apt_dir).as_deref(),
            Some("http://two.example/debian")
        );
    }
}
