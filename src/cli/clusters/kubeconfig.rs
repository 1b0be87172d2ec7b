//! Changes the user's kubeconfig as kubectl does: same choice of file, same lock, one atomic rename.
//!
//! The rules come from client-go's `clientcmd` (`loader.go`, `config.go`), as in kind.
//!
//! The cluster's kubeconfig is a file next to the artifacts. The user's own is only changed by `create cluster`, `fork`,
//! `export kubeconfig` and `delete cluster`.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use serde_json::{Value, json};

use joinder_cluster::{KubeconfigFile, ServerAddress};
use joinder_frontend::connect::{attach_cluster, connect_runtime};
use joinder_frontend::{EnvironmentError, InvokedAs, stderr};
use joinder_system::file::{check_replaceable, write_atomic};
use joinder_system::wait::{Attempt, WaitOptions, wait};
use joinder_system::{env, input};

/// A kubeconfig with thousands of clusters is smaller.
const MAX_BYTES: u64 = 256 << 20;

/// Other programs hold the lock only for one read and one write.
const LOCK_TIMEOUT: Duration = Duration::from_secs(3);
const LOCK_INTERVAL: Duration = Duration::from_millis(100);

/// A kubeconfig has credentials, so only its owner may read it.
const FILE_MODE: u32 = 0o600;

/// A list of named entries in a kubeconfig, as in `clusters: [{name: NAME, cluster: BODY}]`.
struct EntryList {
    key: &'static str,
    /// The key of the body within each entry.
    body_key: &'static str,
}

const CLUSTERS: EntryList = EntryList {
    key: "clusters",
    body_key: "cluster",
};
const USERS: EntryList = EntryList {
    key: "users",
    body_key: "user",
};
const CONTEXTS: EntryList = EntryList {
    key: "contexts",
    body_key: "context",
};

/// Adds a cluster to the user's kubeconfig, or to `file`, and makes it the current context.
pub(crate) async fn export(
    cluster_name: &str,
    file: Option<&Path>,
    server: ServerAddress,
    invoked_as: InvokedAs,
) -> anyhow::Result<()> {
    let admin_config = read_admin_config(cluster_name, server).await?;
    let context_name = invoked_as.context_name(cluster_name);

    let path = file_to_merge_into(&given_or_default_files(file)?);
    edit_file(&path, |config| {
        let config_to_write = merge(config, &admin_config, &context_name)?;
        Ok(Some(config_to_write))
    })
    .await?;
    stderr::print(&format!(
        "context {context_name} was added to {} and is now the current one",
        path.display()
    ));
    Ok(())
}

async fn read_admin_config(cluster_name: &str, server: ServerAddress) -> anyhow::Result<Value> {
    let runtime = connect_runtime().await?;
    let cluster = attach_cluster(&runtime, cluster_name).await?;
    let text = cluster.kubeconfig(server).await?;
    parse_config(&text).context(EnvironmentError("cannot parse kubeadm's kubeconfig".into()))
}

/// Removes the cluster, user and context named `context_name` from `file`, or by default from all kubeconfig files that kubectl
/// reads. Entries that joinder has not written stay, such as those of a cluster of kind.
pub(crate) async fn remove_entries(context_name: &str, file: Option<&Path>) -> anyhow::Result<()> {
    // Without HOME there is no file to change.
    let Ok(paths) = given_or_default_files(file) else {
        return Ok(());
    };

    // This is checked without the lock: usually nothing has to change, and the user may not be allowed to lock.
    let mut owners = Vec::new();
    for path in &paths {
        if path.is_file() && file_contains(path, context_name) {
            owners.push((path, find_owner(&read_config(path)?, context_name)));
        }
    }
    if !owners.iter().any(|(_path, owner)| *owner == Owner::Joinder) {
        return Ok(());
    }

    // A file without the entries may still name them as its current context.
    for (path, owner) in owners {
        if owner != Owner::Other {
            edit_file(path, |config| Ok(without_entries(config, context_name))).await?;
        }
    }
    Ok(())
}

/// Who has written the entries of one name in a kubeconfig.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Owner {
    Nobody,
    Joinder,
    Other,
}

fn find_owner(config: &Value, name: &str) -> Owner {
    let mut lists = [CLUSTERS, USERS, CONTEXTS].into_iter();
    if lists.all(|list| find_body(config, &list, name).is_none()) {
        return Owner::Nobody;
    }

    let cluster = find_body(config, &CLUSTERS, name).unwrap_or(&Value::Null);
    let mut extensions = cluster["extensions"].as_array().into_iter().flatten();
    let is_marked =
        extensions.any(|extension| extension["name"] == KubeconfigFile::OWNER_EXTENSION);
    // The entries of clusters from joinder 0.7.0 have no mark.
    let server = cluster["server"].as_str().unwrap_or_default();
    let is_local_joinder = name.starts_with("joinder-") && server.starts_with("https://127.0.0.1:");

    if is_marked || is_local_joinder {
        Owner::Joinder
    } else {
        Owner::Other
    }
}

fn find_body<'a>(config: &'a Value, list: &EntryList, name: &str) -> Option<&'a Value> {
    let mut entries = config[list.key].as_array()?.iter();
    let entry = entries.find(|entry| entry["name"] == name)?;
    Some(&entry[list.body_key])
}

fn file_contains(path: &Path, text: &str) -> bool {
    let contents = input::read_to_string(path, MAX_BYTES).unwrap_or_default();
    contents.contains(text)
}

/// The files that kubectl reads.
fn given_or_default_files(explicit: Option<&Path>) -> Result<Vec<PathBuf>, EnvironmentError> {
    let path_list = env::var("KUBECONFIG");
    let home = env::var("HOME");

    choose_files(explicit, path_list.as_deref(), home.as_deref()).ok_or_else(|| {
        EnvironmentError(
            "neither KUBECONFIG nor HOME is set; name the file with --kubeconfig".into(),
        )
    })
}

/// Chooses the kubeconfig files as kubectl does: the one of `--kubeconfig` (`explicit`), else those of `$KUBECONFIG`
/// (`path_list`), else `.kube/config` below `home`. `None` if all three are missing.
fn choose_files(
    explicit: Option<&Path>,
    path_list: Option<&str>,
    home: Option<&str>,
) -> Option<Vec<PathBuf>> {
    // As with Go's flags, `--kubeconfig ""` counts as not set.
    if let Some(path) = explicit
        && !path.as_os_str().is_empty()
    {
        return Some(vec![path.to_owned()]);
    }

    let listed_files = split_path_list(path_list.unwrap_or_default());
    if !listed_files.is_empty() {
        return Some(listed_files);
    }

    let default_file = Path::new(home?).join(".kube/config");
    Some(vec![default_file])
}

/// Splits a list such as `a.conf:b.conf` into its paths, without empty and repeated ones.
fn split_path_list(path_list: &str) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for entry in path_list.split(':') {
        let path = PathBuf::from(entry);
        if !entry.is_empty() && !paths.contains(&path) {
            paths.push(path);
        }
    }
    paths
}

/// The file to which kubectl would add entries: the first that exists, or else the last.
fn file_to_merge_into(paths: &[PathBuf]) -> PathBuf {
    let first_existing = paths.iter().find(|path| path.is_file());
    first_existing.or(paths.last()).cloned().unwrap_or_default()
}

/// Exists while a kubeconfig is changed; other programs wait for it or give up.
struct LockFile {
    path: PathBuf,
}

impl LockFile {
    /// Locks a kubeconfig as kubectl does, by creating the file `KUBECONFIG.lock`. Waits briefly if another program holds the
    /// lock.
    async fn acquire(kubeconfig: &Path) -> anyhow::Result<Self> {
        if let Some(dir) = kubeconfig.parent() {
            fs::create_dir_all(dir)
                .with_context(|| format!("cannot create directory {}", dir.display()))?;
        }
        let mut path = kubeconfig.to_owned();
        path.as_mut_os_string().push(".lock");

        let options = WaitOptions::without_stop(LOCK_TIMEOUT, LOCK_INTERVAL);
        wait(format!("lock {}", path.display()), &options, || async {
            try_create_lock_file(&path)
        })
        .await
        .with_context(|| {
            format!(
                "cannot lock {}; if no other program is changing the file, remove {}",
                kubeconfig.display(),
                path.display()
            )
        })?;
        Ok(Self { path })
    }
}

impl Drop for LockFile {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}

fn try_create_lock_file(path: &Path) -> Attempt<()> {
    match OpenOptions::new().write(true).create_new(true).open(path) {
        Ok(_) => Attempt::Done(()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            Attempt::NotYet("another program holds it".into())
        }
        Err(error) => Attempt::Never(error.to_string()),
    }
}

/// Reads, changes and writes a file under its lock. If `edit` returns `None`, the file is left unchanged.
async fn edit_file(
    path: &Path,
    edit: impl FnOnce(Value) -> anyhow::Result<Option<Value>>,
) -> anyhow::Result<()> {
    // `path` may be a special file, such as `/dev/null` or a FIFO. That is refused before locking, which would create a
    // lock file next to it.
    check_replaceable(path).with_context(|| format!("cannot write {}", path.display()))?;
    let _lock = LockFile::acquire(path).await?;

    let config = read_config(path)?;
    let edited = edit(config)
        .with_context(|| EnvironmentError(format!("cannot change {}", path.display())))?;
    match edited {
        Some(config) => write_config(path, &config),
        None => Ok(()),
    }
}

/// Reads a kubeconfig file. A missing file counts as an empty kubeconfig.
fn read_config(path: &Path) -> anyhow::Result<Value> {
    let text = match input::read_to_string(path, MAX_BYTES) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        result => result.with_context(|| format!("cannot read {}", path.display()))?,
    };
    parse_config(&text)
        .with_context(|| EnvironmentError(format!("{} is not a kubeconfig", path.display())))
}

fn write_config(path: &Path, config: &Value) -> anyhow::Result<()> {
    let text = serde_saphyr::to_string(config).context("cannot write YAML")?;
    // Renaming over a link would replace the link.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    write_atomic(&target, text.as_bytes(), FILE_MODE)
        .with_context(|| format!("cannot write {}", target.display()))
}

/// Parses the YAML of a kubeconfig. An empty text or document counts as an empty kubeconfig.
fn parse_config(text: &str) -> anyhow::Result<Value> {
    if text.trim().is_empty() {
        return Ok(json!({}));
    }
    // The lines around an error may have credentials.
    let config = serde_saphyr::from_str::<Value>(text)
        .map_err(|error| anyhow::anyhow!("{}", error.without_snippet()))?;
    match config {
        Value::Null => Ok(json!({})),
        map @ Value::Object(_) => Ok(map),
        _ => bail!("it is not a map"),
    }
}

/// Copies the one cluster, user and context of kubeadm's `admin_config` into the user's `config`, all three renamed to `name`,
/// and makes that context the current one. Fails if another program has entries of that name for another cluster.
fn merge(mut config: Value, admin_config: &Value, name: &str) -> anyhow::Result<Value> {
    const CA_KEY: &str = "certificate-authority-data";

    let mut cluster = body_of_only_entry(admin_config, &CLUSTERS)?;
    let is_same_cluster = find_body(&config, &CLUSTERS, name)
        .is_some_and(|existing| existing[CA_KEY] == cluster[CA_KEY]);
    if find_owner(&config, name) == Owner::Other && !is_same_cluster {
        bail!(
            "it has entries named {name} that joinder has not written; remove them, or name another file with --kubeconfig"
        );
    }

    cluster["extensions"] =
        json!([{"name": KubeconfigFile::OWNER_EXTENSION, "extension": {"provider": "joinder"}}]);
    put_entry(&mut config, &CLUSTERS, name, &cluster)?;

    let user = body_of_only_entry(admin_config, &USERS)?;
    put_entry(&mut config, &USERS, name, &user)?;

    let mut context = body_of_only_entry(admin_config, &CONTEXTS)?;
    context["cluster"] = name.into();
    context["user"] = name.into();
    put_entry(&mut config, &CONTEXTS, name, &context)?;

    config["current-context"] = name.into();
    for key in ["apiVersion", "kind"] {
        if config[key].is_null() {
            config[key] = admin_config[key].clone();
        }
    }
    Ok(config)
}

/// Returns the body of the single entry that kubeadm's kubeconfig has in `list`.
fn body_of_only_entry(admin_config: &Value, list: &EntryList) -> anyhow::Result<Value> {
    match admin_config[list.key].as_array() {
        Some(entries) if entries.len() == 1 => Ok(entries[0][list.body_key].clone()),
        _ => bail!(
            "kubeadm's kubeconfig does not have exactly one entry in {}",
            list.key
        ),
    }
}

/// Adds an entry to a list of the kubeconfig, or replaces the entry with the same name.
fn put_entry(config: &mut Value, list: &EntryList, name: &str, body: &Value) -> anyhow::Result<()> {
    // kubectl writes `null` for an empty list.
    if config[list.key].is_null() {
        config[list.key] = json!([]);
    }
    let Some(entries) = config[list.key].as_array_mut() else {
        bail!("{} is not a list", list.key)
    };

    let new_entry = json!({"name": name, list.body_key: body});
    match entries.iter_mut().find(|entry| entry["name"] == name) {
        Some(existing) => *existing = new_entry,
        None => entries.push(new_entry),
    }
    Ok(())
}

/// Returns the kubeconfig without the cluster, user and context of this name, or `None` if there is nothing to remove.
fn without_entries(mut config: Value, name: &str) -> Option<Value> {
    let original = config.clone();
    for list in [CLUSTERS, USERS, CONTEXTS] {
        if let Some(Value::Array(entries)) = config.get_mut(list.key) {
            entries.retain(|entry| entry["name"] != name);
        }
    }
    if config["current-context"] == name {
        config["current-context"] = "".into();
    }

    if config == original {
        None
    } else {
        Some(config)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    const KUBEADM: &str = "apiVersion: v1\nkind: Config\nclusters:\n- cluster:\n    certificate-authority-data: Q0E=\n    server: https://127.0.0.1:4000\n  name: a\ncontexts:\n- context:\n    cluster: a\n    user: kubernetes-admin\n  name: kubernetes-admin@a\ncurrent-context: kubernetes-admin@a\nusers:\n- name: kubernetes-admin\n  user:\n    client-key-data: S0VZ\n";

    const OTHERS: &str = "apiVersion: v1\nkind: Config\npreferences:\n  colors: true\nextensions:\n- name: x\n  extension: {deep: [1, 2.5, null, \"yes\", \"0123\", \"1e3\", \"2026-12-01\", \"~\", \"\", \" a\", \"a: b\", \"#\"]}\nclusters:\n- name: other\n  cluster:\n    server: https://other:6443\n    insecure-skip-tls-verify: true\n    new-field: kept\ncontexts: []\ncurrent-context: other\nusers:\n- name: other\n  user:\n    exec:\n      apiVersion: client.authentication.k8s.io/v1\n      command: login\n      args: [\"-n\", \"on\"]\n      env: [{name: N, value: \"1\"}]\n      interactiveMode: IfAvailable\n";

    fn add_cluster(config: Value) -> Value {
        let admin_config = parse_config(KUBEADM).expect("read");
        merge(config, &admin_config, "joinder-a").expect("merged")
    }

    async fn add_cluster_to_file(path: &Path) -> anyhow::Result<()> {
        edit_file(path, |config| Ok(Some(add_cluster(config)))).await
    }

    fn read(path: &Path) -> String {
        fs::read_to_string(path).expect("read")
    }

    #[test]
    fn an_error_quotes_no_line_of_the_file() {
        let error = parse_config("users:\n- user:\n    token: Zq1\n   name: a\n").unwrap_err();

        let message = format!("{error:#}");
        assert!(message.contains("line 4"), "{message}");
        assert!(!message.contains("Zq1"), "{message}");
    }

    #[test]
    fn the_files_are_those_that_kubectl_chooses() {
        for (explicit, path_list, expected) in [
            (Some("/e"), Some("/a"), &["/e"][..]),
            (Some(""), Some("/a::/b:/a"), &["/a", "/b"]),
            (None, Some(":"), &["/h/.kube/config"]),
            (None, None, &["/h/.kube/config"]),
        ] {
            let files = choose_files(explicit.map(Path::new), path_list, Some("/h")).expect("some");
            assert_eq!(
                files,
                expected.iter().map(PathBuf::from).collect::<Vec<_>>()
            );
        }
        assert_eq!(choose_files(None, None, None), None);
    }

    #[test]
    fn a_cluster_goes_into_the_first_existing_file_or_else_the_last() {
        let dir = tempfile::tempdir().expect("a folder");
        let files = ["a", "b", "c"].map(|name| dir.path().join(name));
        assert_eq!(file_to_merge_into(&files), files[2]);

        fs::write(&files[1], "").expect("written");
        assert_eq!(file_to_merge_into(&files), files[1]);
    }

    #[test]
    fn a_merge_keeps_everything_else() {
        let before = parse_config(OTHERS).expect("read");

        let merged = add_cluster(before.clone());

        assert_eq!(merged["current-context"], "joinder-a");
        assert_eq!(
            merged["contexts"],
            json!([{"name": "joinder-a", "context": {"cluster": "joinder-a", "user": "joinder-a"}}])
        );
        assert_eq!(
            merged["users"][1],
            json!({"name": "joinder-a", "user": {"client-key-data": "S0VZ"}})
        );
        assert_eq!(merged["clusters"][0], before["clusters"][0]);
        assert_eq!(
            add_cluster(merged.clone()),
            merged,
            "a second time changes nothing"
        );
    }

    #[test]
    fn removing_the_entries_undoes_a_merge() {
        let before = parse_config(OTHERS).expect("read");
        let merged = add_cluster(before.clone());
        let mut expected = before.clone();
        expected["current-context"] = "".into();

        assert_eq!(without_entries(merged.clone(), "joinder-a"), Some(expected));
        assert_eq!(without_entries(before, "joinder-a"), None);
        assert_eq!(
            without_entries(merged, "joinder-b"),
            None,
            "another cluster's entries stay"
        );
    }

    #[tokio::test]
    async fn entries_of_another_program_are_neither_replaced_nor_removed() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("config");
        let admin_config = parse_config(KUBEADM).expect("read");

        for (name, server, is_own) in [
            ("kind-kind", "https://127.0.0.1:1", false),
            ("joinder-prod", "https://api.example:6443", false),
            ("joinder-a", "https://127.0.0.1:1", true),
        ] {
            let config = json!({
                "current-context": name,
                "clusters": [{"name": name, "cluster": {"server": server}}],
                "users": [{"name": name, "user": {"token": "made-up"}}],
                "contexts": [{"name": name, "context": {"cluster": name, "user": name}}],
            });
            fs::write(&path, config.to_string()).expect("written");

            remove_entries(name, Some(&path)).await.expect("no error");

            let original = config.to_string();
            assert_eq!(read(&path) != original, is_own, "{name}");
            assert_eq!(merge(config, &admin_config, name).is_ok(), is_own, "{name}");
        }

        let own = merge(json!({}), &admin_config, "kind-kind").expect("merged");
        write_config(&path, &own).expect("written");
        remove_entries("kind-kind", Some(&path))
            .await
            .expect("removed");
        assert!(!read(&path).contains("kind-kind"));
    }

    #[test]
    fn a_merge_into_an_empty_kubeconfig_adds_its_header() {
        let merged = add_cluster(json!({"clusters": null}));

        assert_eq!(merged["apiVersion"], "v1");
        assert_eq!(merged["kind"], "Config");
    }

    #[test]
    fn what_is_written_is_what_was_read() {
        let before = parse_config(OTHERS).expect("read");
        let text = serde_saphyr::to_string(&before).expect("written");
        assert_eq!(parse_config(&text).expect("read again"), before, "{text}");

        // kubectl reads YAML 1.1, where these are not strings unless quoted
        for word in ["yes", "0123", "1e3", "2026-12-01", "~", "on", "1", ""] {
            assert!(
                text.contains(&format!("\"{word}\"")) || text.contains(&format!("'{word}'")),
                "{word:?} in {text}"
            );
        }
    }

    #[tokio::test]
    async fn a_file_is_changed_under_its_lock_through_links_and_only_if_it_is_one() {
        let dir = tempfile::tempdir().expect("a folder");
        let target = dir.path().join("real");
        let link = dir.path().join("sub/config");
        fs::write(&target, OTHERS).expect("written");
        fs::create_dir(dir.path().join("sub")).expect("made");
        symlink("../real", &link).expect("linked");

        add_cluster_to_file(&link).await.expect("changed");
        assert!(fs::symlink_metadata(&link).expect("there").is_symlink());
        assert!(read(&target).contains("joinder-a"));
        let mode = fs::metadata(&target).expect("there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);

        remove_entries("joinder-a", Some(&link))
            .await
            .expect("removed");
        assert!(!read(&target).contains("joinder-a"));
        remove_entries("joinder-a", Some(&link))
            .await
            .expect("nothing to remove");
        remove_entries("joinder-a", Some(&dir.path().join("none")))
            .await
            .expect("no file");

        fs::write(&target, "just words").expect("written");
        let error = add_cluster_to_file(&link).await.expect_err("no kubeconfig");
        assert!(
            format!("{error:#}").contains("is not a kubeconfig"),
            "{error:#}"
        );
        assert_eq!(read(&target), "just words");

        let entries = fs::read_dir(dir.path().join("sub")).expect("listed");
        let names: Vec<_> = entries
            .map(|entry| entry.expect("readable").file_name())
            .collect();
        assert_eq!(names, ["config"], "no lock stays");
    }

    #[tokio::test]
    async fn what_is_no_file_is_left_alone_and_not_locked() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("config");
        let _bound = std::os::unix::net::UnixListener::bind(&path).expect("bound");
        // If another program held the lock, this would wait.
        fs::write(dir.path().join("config.lock"), "").expect("written");

        let error = add_cluster_to_file(&path).await.expect_err("a socket");

        assert_eq!(
            format!("{error:#}"),
            format!("cannot write {0}: {0} is no regular file", path.display())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_lock_that_stays_is_named() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("config");
        fs::write(dir.path().join("config.lock"), "").expect("written");

        let error = add_cluster_to_file(&path).await.expect_err("locked");

        let message = format!("{error:#}");
        assert!(
            message.contains("config.lock") && message.contains("remove"),
            "{message}"
        );
        assert!(!path.exists() && dir.path().join("config.lock").exists());
    }
}
