//! Writes an image of etcd without Kubernetes: etcd's programs without an operating system.

use std::io;
use std::path::{Path, PathBuf};

use super::component::ETCD_PROGRAMS;
use super::debian_etcd::LIBRARIES_DIR;
use super::image_archive::{ImageArchive, ImageConfig};
use super::layer::{LayerWriter, write_layer_in_thread};
use super::plan::{ETCD_IMAGE_PASSWD, EtcdImagePlan};
use crate::image::error::ImageError;
use crate::image::session::Session;

/// The folders of the image. `tmp` is among them because etcd's tools write to it.
const DIRS: [&str; 6] = [
    "usr/local/bin",
    "etc",
    "var/lib/etcd",
    "var/log",
    "tmp",
    "root",
];

/// Writes an image whose only layer has etcd's programs from `bin_dir`, and loads it into the engine.
pub(super) async fn assemble_etcd_image(
    session: Session<'_>,
    plan: &EtcdImagePlan,
    bin_dir: PathBuf,
    work_dir: &Path,
) -> Result<(), ImageError> {
    // An error reads "cannot write etcd's programs in PATH".
    let layer = write_layer_in_thread(
        "write etcd's binaries in",
        work_dir.join("etcd.tar"),
        move |layer| add_etcd_files(layer, &bin_dir),
    )
    .await?;

    let config = ImageConfig {
        entrypoint: vec!["/usr/local/bin/etcd".into()],
        ..ImageConfig::created_now(&plan.labels)
    };
    let archive = ImageArchive {
        name: plan.name.clone(),
        config,
        layers: vec![layer],
    };
    archive.load_into_engine(session, work_dir).await
}

/// Adds all files of an etcd image to a layer: a few folders, `/etc/passwd`, the etcd programs that exist in
/// `bin_dir`, and their shared libraries, if they need any.
fn add_etcd_files(layer: &mut LayerWriter, bin_dir: &Path) -> io::Result<()> {
    for dir in DIRS {
        layer.add_dir_with_parents(dir)?;
    }
    layer.add_file("etc/passwd", 0o644, ETCD_IMAGE_PASSWD.as_bytes())?;

    for name in ETCD_PROGRAMS {
        let program = bin_dir.join(name);
        if program.exists() {
            layer.add_program(&format!("usr/local/bin/{name}"), &program)?;
        }
    }

    if let Some(libraries) = find_libraries(bin_dir) {
        layer.add_whole_tree(&libraries)?;
    }
    Ok(())
}

/// The folder next to `bin_dir` with the programs' shared libraries. Only Debian's etcd has that folder.
fn find_libraries(bin_dir: &Path) -> Option<PathBuf> {
    let libraries = bin_dir.parent()?.join(LIBRARIES_DIR);
    libraries.is_dir().then_some(libraries)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::engine::archive::entry_paths;
    use crate::image::build::layer::Packing;

    #[test]
    fn a_layer_holds_the_programs_that_exist() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["etcd", "etcdctl", "other"] {
            fs::write(dir.path().join(name), name).unwrap();
        }

        let mut writer =
            LayerWriter::create(&dir.path().join("layer.tar"), Packing::Plain).unwrap();
        add_etcd_files(&mut writer, dir.path()).unwrap();
        let layer = writer.finish().unwrap();

        let mut files = entry_paths(&fs::read(layer.file).unwrap());
        files.retain(|path| !path.ends_with('/'));
        assert_eq!(
            files,
            ["etc/passwd", "usr/local/bin/etcd", "usr/local/bin/etcdctl"]
        );
    }
}
