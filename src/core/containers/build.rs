//! Packs the pinned Go modules, from which node images are built, into the binary.

#[expect(dead_code, unreachable_pub, reason = "only the versions are needed")]
#[path = "image/default_versions.rs"]
mod default_versions;
#[path = "../system/build_packer.rs"]
mod packer;

use std::io;
use std::path::Path;

const MODULES: [(&str, &str); 5] = [
    ("containerd", default_versions::CONTAINERD),
    ("coredns", default_versions::COREDNS),
    ("crictl", default_versions::CRICTL),
    ("etcd", default_versions::ETCD),
    ("kubernetes", default_versions::KUBERNETES),
];

fn main() -> io::Result<()> {
    for (component, version) in MODULES {
        for file in ["go.mod", "go.sum"] {
            let path = format!("../../../images/{component}/{version}/{file}");
            packer::pack_file(&format!("{component}/{file}"), Path::new(&path))?;
        }
    }
    Ok(())
}
