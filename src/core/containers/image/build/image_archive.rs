//! Archives of images in the format of `docker save`, which Docker, Podman and containerd can load.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType};

use super::layer::{IO_BUFFER_BYTES, Layer};
use crate::engine::archive::{append_bytes, fixed_header};
use crate::engine::label::{self, Labels};
use crate::image::error::{EngineContext, ImageError, PathContext, check_not_stopped};
use crate::image::host::{self, files::run_blocking};
use crate::image::session::Session;
use joinder_system::clock::Stamp;

const PATH_VARIABLE: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Clone, Debug, Default)]
pub(super) struct ImageConfig {
    /// RFC 3339.
    pub(super) created: String,
    pub(super) entrypoint: Vec<String>,
    /// `NAME=value`, in addition to `PATH`.
    pub(super) env: Vec<String>,
    pub(super) labels: Labels,
    /// The signal that asks the first process to shut down.
    pub(super) stop_signal: Option<String>,
}

impl ImageConfig {
    /// Creates a configuration with these labels, and with the current time as the image's creation time.
    ///
    /// The time is also stored in a label. An image that is derived from this one inherits the label but has a later
    /// creation time, so comparing the two shows whether joinder itself has built an image.
    pub(super) fn created_now(labels: &Labels) -> Self {
        let now = Stamp::now().wall.to_string();
        let mut labels = labels.clone();
        labels.insert(label::CREATED.to_owned(), now.clone());
        Self {
            created: now,
            labels,
            ..Self::default()
        }
    }

    /// The image's configuration file, as the OCI image specification defines it.
    fn to_json(&self, layers: &[Layer]) -> Value {
        let mut env = vec![PATH_VARIABLE.to_owned()];
        env.extend_from_slice(&self.env);
        let diff_ids: Vec<String> = layers
            .iter()
            .map(|layer| format!("sha256:{}", layer.diff_id))
            .collect();
        let history_entry = json!({ "created": self.created, "created_by": "joinder" });

        json!({
            "architecture": host::host_arch(),
            "os": "linux",
            "created": self.created,
            "config": {
                "Env": env,
                "Labels": self.labels,
                "Entrypoint": self.entrypoint,
                "StopSignal": self.stop_signal,
            },
            "rootfs": { "type": "layers", "diff_ids": diff_ids },
            "history": vec![history_entry; layers.len()],
        })
    }
}

/// An archive with one image.
pub(super) struct ImageArchive {
    pub(super) name: String,
    pub(super) config: ImageConfig,
    /// The lowest one first.
    pub(super) layers: Vec<Layer>,
}

impl ImageArchive {
    /// Writes the archive to a temporary file in `work_dir`, loads it as `docker load` does, and removes the file.
    pub(super) async fn load_into_engine(
        self,
        session: Session<'_>,
        work_dir: &Path,
    ) -> Result<(), ImageError> {
        let path = work_dir.join("image.tar");
        self.write_in_thread(path.clone()).await?;

        let action = "load the image into the engine";
        check_not_stopped(session.stop, action)?;
        session
            .engine
            .load_image(&path)
            .await
            .engine_context(action)?;

        fs::remove_file(&path).path_context("remove", &path)
    }

    async fn write_in_thread(self, path: PathBuf) -> Result<(), ImageError> {
        run_blocking(move || {
            self.write(&path)
                .path_context("write the image archive", &path)
        })
        .await?;
        Ok(())
    }

    /// Writes the archive to `path`: the layers, the configuration, and the manifest that names both. Returns the
    /// image's id, which is the digest of the configuration.
    pub(super) fn write(&self, path: &Path) -> io::Result<String> {
        let file = BufWriter::with_capacity(IO_BUFFER_BYTES, File::create(path)?);
        let mut builder = Builder::new(file);
        let layer_paths = self.append_layers(&mut builder)?;

        let config = serde_json::to_vec(&self.config.to_json(&self.layers))?;
        let config_digest = format!("{:x}", Sha256::digest(&config));
        let config_path = format!("{config_digest}.json");
        append_bytes(&mut builder, &config_path, 0o644, &config)?;

        let manifest =
            json!([{ "Config": config_path, "RepoTags": [self.name], "Layers": layer_paths }]);
        let manifest_bytes = serde_json::to_vec(&manifest)?;
        append_bytes(&mut builder, "manifest.json", 0o644, &manifest_bytes)?;

        builder.into_inner()?.flush()?;
        Ok(format!("sha256:{config_digest}"))
    }

    /// Appends the layers to the archive, and returns the path that each has in it. Equal layers are stored only once.
    fn append_layers(&self, builder: &mut Builder<impl Write>) -> io::Result<Vec<String>> {
        let mut paths = Vec::new();
        for layer in &self.layers {
            let file = File::open(&layer.file)?;
            let path = format!("{}/layer.tar", layer.diff_id);
            let is_stored = paths.contains(&path);
            if !is_stored {
                let mut header = fixed_header(EntryType::Regular, 0o644, file.metadata()?.len());
                builder.append_data(&mut header, &path, file)?;
            }
            paths.push(path);
        }
        Ok(paths)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::engine::archive::read_files;
    use crate::image::build::layer::{LayerWriter, Packing};

    fn layer_with_program(dir: &Path, name: &str) -> Layer {
        let mut writer = LayerWriter::create(&dir.join(name), Packing::Plain).unwrap();
        writer.add_file(name, 0o755, name.as_bytes()).unwrap();
        writer.finish().unwrap()
    }

    fn digest(bytes: &[u8]) -> String {
        format!("sha256:{:x}", Sha256::digest(bytes))
    }

    /// The key in the result of `read_files` for a path in the manifest.
    fn absolute(path: &Value) -> String {
        format!("/{}", path.as_str().unwrap())
    }

    #[test]
    fn an_archive_is_complete_and_reproducible_and_its_digests_are_right() {
        let dir = tempfile::tempdir().unwrap();
        let archive = ImageArchive {
            name: "example.com/pause:3".into(),
            config: ImageConfig {
                created: "2026-07-22T18:07:38Z".into(),
                entrypoint: vec!["/pause".into(), "-P".into()],
                env: Vec::new(),
                labels: label::from_pairs([("a", "b")]),
                stop_signal: Some("SIGRTMIN+3".into()),
            },
            layers: vec![
                layer_with_program(dir.path(), "etcd"),
                layer_with_program(dir.path(), "pause"),
            ],
        };

        let id = archive.write(&dir.path().join("first.tar")).unwrap();
        archive.write(&dir.path().join("second.tar")).unwrap();

        let bytes = fs::read(dir.path().join("first.tar")).unwrap();
        assert_eq!(bytes, fs::read(dir.path().join("second.tar")).unwrap());

        let files: BTreeMap<_, _> = read_files(&bytes).unwrap().into_iter().collect();
        let manifests: Value = serde_json::from_slice(&files["/manifest.json"]).unwrap();
        let manifest = &manifests[0];
        assert_eq!(manifest["RepoTags"], json!(["example.com/pause:3"]));

        let config_file = &files[&absolute(&manifest["Config"])];
        assert_eq!(id, digest(config_file));

        let config: Value = serde_json::from_slice(config_file).unwrap();
        let diff_ids = config["rootfs"]["diff_ids"].as_array().unwrap();
        for (index, diff_id) in diff_ids.iter().enumerate() {
            let layer = &files[&absolute(&manifest["Layers"][index])];
            assert_eq!(diff_id.as_str().unwrap(), digest(layer));
        }
        assert_eq!(config["config"]["StopSignal"], "SIGRTMIN+3");
        assert_eq!(config["config"]["Entrypoint"], json!(["/pause", "-P"]));
    }
}
