//! Changes the user's kubeconfig as kubectl does: same choice of file, same lock, one atomic rename.
//!
//! The rules come from client-go's `clientcmd` (`loader.go`, `config.go`), as in kind.

use std::fs::{self, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::{ATTACH, Ended, EnvironmentError, Exit, InvokedAs, engine, stderr};
use crate::cluster;
use crate::sys::file::{replaceable, write_atomic};
use crate::sys::wait::{Attempt, Patience, wait};
use crate::sys::{env, input};

/// A kubeconfig with thousands of clusters is smaller.
const MAX_BYTES: u64 = 256 << 20;

/// Other programs hold the lock only for one read and one write.
const LOCK: Duration = Duration::from_secs(3);

/// `joinder export kubeconfig`.
pub(super) async fn export(
    name: &str,
    file: Option<&Path>,
    internal: bool,
    called: InvokedAs,
) -> Ended {
    let entry = called.context(name);
    let own = cluster::attach(&engine().await?, name, ATTACH)
        .await?
        .kubeconfig(internal)
        .await?;
    let own = parse(&own).context(EnvironmentError("cannot parse kubeadm's kubeconfig".into()))?;
    let path = to_merge_into(&paths(file)?);
    change(&path, |there| merge(there, &own, &entry).map(Some)).await?;
    stderr::say(&format!(
        "context {entry} was added to {} and is now the current one",
        path.display()
    ));
    Ok(Exit::Passed)
}

/// Removes the entries of a deleted cluster from all of the user's files.
pub(super) async fn forget(entry: &str, file: Option<&Path>) -> anyhow::Result<()> {
    // Without HOME there is no file to change.
    let Ok(paths) = paths(file) else {
        return Ok(());
    };
    for path in paths.iter().filter(|path| path.is_file()) {
        // Checked without the lock first: usually nothing has to change, and the user may not be allowed to lock.
        let text = input::read_to_string(path, MAX_BYTES).unwrap_or_default();
        if text.contains(entry) {
            change(path, |there| Ok(without(there, entry))).await?;
        }
    }
    Ok(())
}

/// The files that kubectl reads.
fn paths(explicit: Option<&Path>) -> anyhow::Result<Vec<PathBuf>> {
    of(
        explicit,
        env::var("KUBECONFIG").as_deref(),
        env::var("HOME").as_deref(),
    )
    .ok_or_else(|| {
        EnvironmentError(
            "neither KUBECONFIG nor HOME is set; name the file with --kubeconfig".into(),
        )
        .into()
    })
}

fn of(explicit: Option<&Path>, list: Option<&str>, home: Option<&str>) -> Option<Vec<PathBuf>> {
    // `--kubeconfig ""` means not set, as with Go's flags
    if let Some(path) = explicit.filter(|path| !path.as_os_str().is_empty()) {
        return Some(vec![path.to_owned()]);
    }
    let mut all: Vec<PathBuf> = Vec::new();
    for path in list
        .unwrap_or_default()
        .split(':')
        .filter(|path| !path.is_empty())
        .map(PathBuf::from)
    {
        if !all.contains(&path) {
            all.push(path);
        }
    }
    if all.is_empty() {
        Some(vec![Path::new(home?).join(".kube/config")])
    } else {
        Some(all)
    }
}

/// The first existing one, else the last.
fn to_merge_into(paths: &[PathBuf]) -> PathBuf {
    let first = paths.iter().find(|path| path.is_file());
    first.or(paths.last()).cloned().unwrap_or_default()
}

/// Held while a file is changed; other programs wait for it or give up.
struct Lock(PathBuf);

impl Lock {
    async fn of(file: &Path) -> anyhow::Result<Self> {
        if let Some(dir) = file.parent() {
            fs::create_dir_all(dir)
                .with_context(|| format!("cannot create folder {}", dir.display()))?;
        }
        let mut name = file.as_os_str().to_owned();
        name.push(".lock");
        let path = PathBuf::from(name);
        let patience = Patience {
            limit: LOCK,
            every: Duration::from_millis(100),
            stop: CancellationToken::new(),
        };
        let look = || async {
            match OpenOptions::new().write(true).create_new(true).open(&path) {
                Ok(_) => Attempt::Done(()),
                Err(e) if e.kind() == io::ErrorKind::AlreadyExists => {
                    Attempt::NotYet("another program holds it".into())
                }
                Err(e) => Attempt::Never(e.to_string()),
            }
        };
        wait(format!("lock {}", path.display()), &patience, look)
            .await
            .with_context(|| {
                format!(
                    "cannot lock {}; if no other program is changing the file, remove {}",
                    file.display(),
                    path.display()
                )
            })?;
        Ok(Self(path))
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// Reads, changes and writes a file under its lock; `None` leaves it unchanged.
async fn change(
    path: &Path,
    edit: impl FnOnce(Value) -> anyhow::Result<Option<Value>>,
) -> anyhow::Result<()> {
    // Checked before the lock is created: otherwise /dev could get a lock file, or reading a FIFO would hold the lock forever.
    replaceable(path).with_context(|| format!("cannot write {}", path.display()))?;
    let _lock = Lock::of(path).await?;
    let text = match input::read_to_string(path, MAX_BYTES) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => String::new(),
        text => text.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let there = parse(&text)
        .with_context(|| EnvironmentError(format!("{} is not a kubeconfig", path.display())))?;
    let Some(changed) = edit(there)
        .with_context(|| EnvironmentError(format!("cannot change {}", path.display())))?
    else {
        return Ok(());
    };
    let text = serde_saphyr::to_string(&changed).context("cannot write YAML")?;
    // Renaming over a link would replace the link.
    let target = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    write_atomic(&target, text.as_bytes(), 0o600)
        .with_context(|| format!("cannot write {}", target.display()))
}

fn parse(text: &str) -> anyhow::Result<Value> {
    if text.trim().is_empty() {
        return Ok(json!({}));
    }
    match serde_saphyr::from_str::<Value>(text)? {
        Value::Null => Ok(json!({})),
        map @ Value::Object(_) => Ok(map),
        _ => bail!("it is not a map"),
    }
}

/// The lists of named entries, and the key inside each entry.
const LISTS: [(&str, &str); 3] = [
    ("clusters", "cluster"),
    ("users", "user"),
    ("contexts", "context"),
];

/// Adds cluster, user and context of `own` (kubeadm writes one of each) to `there`, and makes that context the current one.
fn merge(mut there: Value, own: &Value, name: &str) -> anyhow::Result<Value> {
    for (list, inside) in LISTS {
        let mut body = match own[list].as_array().map(Vec::as_slice) {
            Some([only]) => only[inside].clone(),
            _ => bail!("kubeadm's kubeconfig does not have exactly one entry in {list}"),
        };
        if list == "contexts" {
            body["cluster"] = name.into();
            body["user"] = name.into();
        }
        let ours = json!({"name": name, inside: body});
        // kubectl writes `null` for an empty list
        let entries = &mut there[list];
        if entries.is_null() {
            *entries = json!([]);
        }
        let Some(entries) = entries.as_array_mut() else {
            bail!("{list} is not a list")
        };
        match entries.iter_mut().find(|e| e["name"] == name) {
            Some(old) => *old = ours,
            None => entries.push(ours),
        }
    }
    there["current-context"] = name.into();
    for key in ["apiVersion", "kind"] {
        if there[key].is_null() {
            there[key] = own[key].clone();
        }
    }
    Ok(there)
}

/// `there` without the cluster's entries; `None` if it has none.
fn without(mut there: Value, name: &str) -> Option<Value> {
    let before = there.clone();
    for (list, _) in LISTS {
        if let Some(entries) = there.get_mut(list).and_then(Value::as_array_mut) {
            entries.retain(|e| e["name"] != name);
        }
    }
    if there["current-context"] == name {
        there["current-context"] = "".into();
    }
    (there != before).then_some(there)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    const KUBEADM: &str = "apiVersion: v1\nkind: Config\nclusters:\n- cluster:\n    certificate-authority-data: Q0E=\n    server: https://127.0.0.1:4000\n  name: a\ncontexts:\n- context:\n    cluster: a\n    user: kubernetes-admin\n  name: kubernetes-admin@a\ncurrent-context: kubernetes-admin@a\nusers:\n- name: kubernetes-admin\n  user:\n    client-key-data: S0VZ\n";

    const OTHERS: &str = "apiVersion: v1\nkind: Config\npreferences:\n  colors: true\nextensions:\n- name: x\n  extension: {deep: [1, 2.5, null, \"yes\", \"0123\", \"1e3\", \"2026-12-01\", \"~\", \"\", \" a\", \"a: b\", \"#\"]}\nclusters:\n- name: other\n  cluster:\n    server: https://other:6443\n    insecure-skip-tls-verify: true\n    new-field: kept\ncontexts: []\ncurrent-context: other\nusers:\n- name: other\n  user:\n    exec:\n      apiVersion: client.authentication.k8s.io/v1\n      command: login\n      args: [\"-n\", \"on\"]\n      env: [{name: N, value: \"1\"}]\n      interactiveMode: IfAvailable\n";

    fn own() -> Value {
        parse(KUBEADM).expect("read")
    }

    #[test]
    fn which_file_is_kubectls_choice() {
        let home = Some("/h");
        for (explicit, list, want) in [
            (Some("/e"), Some("/a"), &["/e"][..]),
            (Some(""), Some("/a::/b:/a"), &["/a", "/b"]),
            (None, Some(":"), &["/h/.kube/config"]),
            (None, None, &["/h/.kube/config"]),
        ] {
            let found = of(explicit.map(Path::new), list, home).expect("some");
            assert_eq!(found, want.iter().map(PathBuf::from).collect::<Vec<_>>());
        }
        assert_eq!(of(None, None, None), None);
        let dir = tempfile::tempdir().expect("a folder");
        let [a, b, c] = ["a", "b", "c"].map(|n| dir.path().join(n));
        assert_eq!(
            to_merge_into(&[a.clone(), b.clone(), c.clone()]),
            c,
            "the last where none exists"
        );
        fs::write(&b, "").expect("written");
        assert_eq!(
            to_merge_into(&[a, b.clone(), c]),
            b,
            "else the first that does"
        );
    }

    #[test]
    fn a_merge_keeps_everything_else_and_removing_undoes_it() {
        let before = parse(OTHERS).expect("read");
        let merged = merge(before.clone(), &own(), "joinder-a").expect("merged");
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
            merge(merged.clone(), &own(), "joinder-a").expect("again"),
            merged,
            "a second time changes nothing"
        );
        let after = without(merged.clone(), "joinder-a").expect("it had entries");
        assert_eq!(after, {
            let mut same = before.clone();
            same["current-context"] = "".into();
            same
        });
        assert_eq!(without(before, "joinder-a"), None);
        assert_eq!(
            without(merged.clone(), "joinder-b"),
            None,
            "another cluster's entries stay"
        );
        let empty = merge(json!({"clusters": null}), &own(), "joinder-a").expect("merged");
        assert_eq!(
            (&empty["apiVersion"], &empty["kind"]),
            (&json!("v1"), &json!("Config"))
        );
    }

    #[test]
    fn what_is_written_is_what_was_read() {
        let before = parse(OTHERS).expect("read");
        let text = serde_saphyr::to_string(&before).expect("written");
        assert_eq!(parse(&text).expect("read again"), before, "{text}");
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
        let (real, link) = (dir.path().join("real"), dir.path().join("sub/config"));
        fs::write(&real, OTHERS).expect("written");
        fs::create_dir(dir.path().join("sub")).expect("made");
        symlink("../real", &link).expect("linked");
        let add = |there| merge(there, &own(), "joinder-a").map(Some);
        change(&link, add).await.expect("changed");
        assert!(fs::symlink_metadata(&link).expect("there").is_symlink());
        assert!(
            fs::read_to_string(&real)
                .expect("read")
                .contains("joinder-a")
        );
        assert_eq!(
            fs::metadata(&real).expect("there").permissions().mode() & 0o777,
            0o600
        );
        forget("joinder-a", Some(&link)).await.expect("forgotten");
        assert!(
            !fs::read_to_string(&real)
                .expect("read")
                .contains("joinder-a")
        );
        forget("joinder-a", Some(&link))
            .await
            .expect("nothing to forget");
        forget("joinder-a", Some(&dir.path().join("none")))
            .await
            .expect("no file");

        fs::write(&real, "just words").expect("written");
        let error = format!("{:#}", change(&link, add).await.expect_err("no kubeconfig"));
        assert!(error.contains("is not a kubeconfig"), "{error}");
        assert_eq!(fs::read_to_string(&real).expect("read"), "just words");
        let mut left: Vec<_> = fs::read_dir(dir.path().join("sub"))
            .expect("listed")
            .map(|e| e.expect("one").file_name())
            .collect();
        left.sort();
        assert_eq!(left, ["config"], "no lock stays");
    }

    #[tokio::test]
    async fn what_is_no_file_is_left_alone_and_not_locked() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("config");
        let _bound = std::os::unix::net::UnixListener::bind(&path).expect("bound");
        // If another program held the lock, this would wait.
        fs::write(dir.path().join("config.lock"), "").expect("written");
        let error = format!(
            "{:#}",
            change(&path, |v| Ok(Some(v))).await.expect_err("a socket")
        );
        assert_eq!(
            error,
            format!("cannot write {0}: {0} is no regular file", path.display())
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_lock_that_stays_is_named() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("config");
        fs::write(dir.path().join("config.lock"), "").expect("written");
        let error = format!(
            "{:#}",
            change(&path, |v| Ok(Some(v))).await.expect_err("locked")
        );
        assert!(
            error.contains("config.lock") && error.contains("remove"),
            "{error}"
        );
        assert!(!path.exists() && dir.path().join("config.lock").exists());
    }
}
