//! Docker's API, scripted: errors reach the user with the engine's message, the operation and its object.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use joinder_containers::engine::api::Subnet;
use joinder_containers::engine::docker::DockerEngine;
use joinder_containers::engine::label::Labels;
use joinder_containers::engine::timeouts::TimeoutEngine;
use joinder_containers::engine::{
    ContainerEngine, ContainerSpec, EngineError, EngineErrorKind, NetworkSpec,
};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::docker_responses::created_volume;

/// The method of a request, the end of its path, and the status and body of the answer.
type Answer = (&'static str, &'static str, u16, &'static str);

/// In place of a status: the answer begins with its body, and then nothing follows.
const NEVER_ENDS: u16 = 0;

/// The answers of an engine without containers, networks or volumes. They apply where a test's script has no answer.
const EMPTY_ENGINE: &[Answer] = &[
    (
        "GET",
        "/version",
        200,
        r#"{"Version":"20.10.24","ApiVersion":"1.41","MinAPIVersion":"1.12"}"#,
    ),
    (
        "GET",
        "/info",
        200,
        r#"{"CgroupVersion":"1","CgroupDriver":"cgroupfs","DockerRootDir":"/nowhere"}"#,
    ),
    ("GET", "/containers/json", 200, "[]"),
    ("GET", "/networks", 200, "[]"),
    ("GET", "/volumes", 200, r#"{"Volumes":[],"Warnings":[]}"#),
    ("GET", "/images/json", 200, "[]"),
    (
        "GET",
        "/images/mine/json",
        200,
        r#"{"Id":"sha256:1","RepoTags":["mine:1"],"Config":{"Labels":{}}}"#,
    ),
    (
        "POST",
        "/networks/create",
        201,
        r#"{"Id":"1","Warning":""}"#,
    ),
];

/// A mock of Docker's API on a socket in a temporary folder. It gives the first answer of its script that matches a request.
struct ScriptedEngine {
    dir: TempDir,
    host: String,
}

impl ScriptedEngine {
    fn new(script: &[Answer]) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("engine.sock");
        let listener = UnixListener::bind(&path).expect("bound");
        let script: Arc<[Answer]> = script.iter().chain(EMPTY_ENGINE).copied().collect();
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let script = script.clone();
                thread::spawn(move || serve_one_request(&stream, &script));
            }
        });
        Self {
            host: format!("unix://{}", path.display()),
            dir,
        }
    }

    fn joinder(&self, args: &[&str]) -> Output {
        self.command(args).output().expect("joinder starts")
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_joinder"));
        command
            .args(args)
            .current_dir(self.dir.path())
            .env("DOCKER_HOST", &self.host)
            .env("HOME", self.dir.path())
            .env_remove("ARTIFACTS")
            .env_remove("KUBECONFIG");
        command
    }
}

/// Reads an HTTP request with its body, and returns its method, its path without the query, and that body.
fn read_request(reader: &mut impl BufRead) -> Option<(String, String, Vec<u8>)> {
    let mut request_line = String::new();
    reader.read_line(&mut request_line).ok()?;
    let mut words = request_line.split(' ');
    let method = words.next().unwrap_or_default();
    let target = words.next().unwrap_or_default();
    let path = target.split('?').next().unwrap_or_default();

    let mut body_length = 0;
    loop {
        let mut header = String::new();
        let is_end_of_headers = reader.read_line(&mut header).unwrap_or(0) <= "\r\n".len();
        if is_end_of_headers {
            break;
        }
        if let Some(value) = header.to_ascii_lowercase().strip_prefix("content-length:") {
            body_length = value.trim().parse().unwrap_or(0);
        }
    }
    let mut body = vec![0; body_length];
    let _ = reader.read_exact(&mut body);

    Some((method.to_owned(), path.to_owned(), body))
}

/// The status and body of the script's first answer to this request, or Docker's 404.
fn find_answer(script: &[Answer], method: &str, path: &str) -> (u16, &'static str) {
    for &(script_method, path_end, status, body) in script {
        if script_method == method && path.ends_with(path_end) {
            return (status, body);
        }
    }
    (404, r#"{"message":"page not found"}"#)
}

/// Answers one request; the connection is not used again.
fn serve_one_request(mut stream: &UnixStream, script: &[Answer]) {
    let mut reader = BufReader::new(stream);
    let Some((method, path, request_body)) = read_request(&mut reader) else {
        return;
    };
    let (status, body) = if path.ends_with("/volumes/create") {
        let request = serde_json::from_slice(&request_body).expect("JSON");
        (201, created_volume(&request).to_string())
    } else {
        let (status, body) = find_answer(script, &method, &path);
        (status, body.to_owned())
    };

    if status == NEVER_ENDS {
        let _ = write!(
            stream,
            "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n\r\n{body}"
        );
        // This blocks until the client hangs up.
        let _ = reader.read_line(&mut String::new());
        return;
    }

    let head = format!(
        "HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
        body.len()
    );
    let _ = stream.write_all(format!("{head}{body}").as_bytes());
}

fn combined_output(output: &Output) -> String {
    format!(
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    )
}

/// Makes a call with the real client to an engine that gives this answer, and returns the error.
async fn error_of<T>(
    answer: Answer,
    call: impl AsyncFnOnce(TimeoutEngine) -> Result<T, EngineError>,
) -> EngineError {
    let scripted = ScriptedEngine::new(&[answer]);
    let client = DockerEngine::connect_to_address(&scripted.host)
        .await
        .expect("it answers");

    let result = call(TimeoutEngine::new(Arc::new(client))).await;
    result.err().expect("the engine refuses the call")
}

#[track_caller]
fn assert_error(error: &EngineError, kind: EngineErrorKind, text: &str) {
    assert_eq!(error.to_string(), text);
    assert_eq!(error.kind, kind);
}

fn container() -> ContainerSpec {
    ContainerSpec {
        name: "x".into(),
        image: "none:1".into(),
        ..ContainerSpec::default()
    }
}

#[tokio::test]
async fn an_error_has_the_engines_own_words() {
    const NO_IMAGE: &str = r#"{"message":"No such image: none:1"}"#;
    const PORT: &str = r#"{"message":"driver failed programming external connectivity on endpoint x: Bind for 127.0.0.1:80 failed: port is already allocated"}"#;
    const SPACE: &str =
        r#"{"message":"mkdir /var/lib/docker/overlay2/ab: no space left on device"}"#;
    const POOL: &str = r#"{"message":"Pool overlaps with other one on this address space"}"#;
    const RUNTIME: &str =
        r#"{"message":"OCI runtime create failed: unable to apply caps: operation not permitted"}"#;
    let network = NetworkSpec {
        has_ipv6: false,
        is_internal: false,
        name: "n".into(),
        subnet: Subnet([10, 213, 0]),
        labels: Labels::new(),
    };

    let answer = ("POST", "/containers/create", 404, NO_IMAGE);
    let error = error_of(answer, async |engine| {
        engine.create_container(&container()).await
    })
    .await;
    assert_error(
        &error,
        EngineErrorKind::NotFound,
        "cannot create container x: No such image: none:1",
    );

    let answer = ("POST", "/containers/x/start", 500, PORT);
    let error = error_of(answer, async |engine| engine.start_container("x").await).await;
    assert_error(
        &error,
        EngineErrorKind::PortTaken,
        "cannot start container x: driver failed programming external connectivity on endpoint x: Bind for 127.0.0.1:80 failed: port is already allocated",
    );

    let answer = ("POST", "/containers/create", 500, SPACE);
    let error = error_of(answer, async |engine| {
        engine.create_container(&container()).await
    })
    .await;
    assert_error(
        &error,
        EngineErrorKind::Other,
        "cannot create container x: mkdir /var/lib/docker/overlay2/ab: no space left on device",
    );

    let answer = ("POST", "/networks/create", 403, POOL);
    let error = error_of(answer, async |engine| engine.create_network(&network).await).await;
    assert_error(
        &error,
        EngineErrorKind::SubnetTaken,
        "cannot create network n: Pool overlaps with other one on this address space",
    );

    let answer = ("POST", "/containers/x/start", 400, RUNTIME);
    let error = error_of(answer, async |engine| engine.start_container("x").await).await;
    assert_error(
        &error,
        EngineErrorKind::Other,
        "cannot start container x: OCI runtime create failed: unable to apply caps: operation not permitted",
    );

    let answer = ("GET", "/containers/x/json", 500, "<html>no JSON</html>");
    let error = error_of(answer, async |engine| engine.inspect_container("x").await).await;
    assert_error(
        &error,
        EngineErrorKind::Other,
        "cannot inspect container x: <html>no JSON</html>",
    );
}

#[tokio::test]
async fn an_engine_that_is_too_old_is_reported_as_such() {
    let old = ScriptedEngine::new(&[(
        "GET",
        "/version",
        200,
        r#"{"Version":"19.03","ApiVersion":"1.40","MinAPIVersion":"1.12"}"#,
    )]);
    let error = DockerEngine::connect_to_address(&old.host)
        .await
        .err()
        .expect("too old");

    assert!(error.has_kind(EngineErrorKind::TooOld), "{error}");
    assert!(
        error
            .to_string()
            .contains("it speaks API 1.40\nhint: joinder needs Docker 20.10"),
        "{error}"
    );

    let output = old.joinder(&["doctor", "-o", "json"]);

    assert_eq!(output.status.code(), Some(4));
    assert_contains(&combined_output(&output), "it speaks API 1.40");
    assert_contains(&combined_output(&output), "joinder needs Docker 20.10");
}

#[tokio::test]
async fn a_pull_ends_wherever_the_registry_hangs() {
    for message in [
        "",
        "{\"status\":\"Pulling fs layer\",\"id\":\"a\"}\n",
        "{\"status\":\"Downloading\",\"id\":\"a\"}\n",
    ] {
        let scripted = ScriptedEngine::new(&[("POST", "/images/create", NEVER_ENDS, message)]);
        let engine = TimeoutEngine::new(Arc::new(
            DockerEngine::connect_to_address(&scripted.host)
                .await
                .expect("it answers"),
        ));
        let mut progress = |_| ();

        // The request needs real time to reach the mock. Then the paused clock jumps to the timeout.
        let skip_time = async {
            tokio::time::sleep(Duration::from_millis(500)).await;
            tokio::time::pause();
        };
        let (pulled, ()) = tokio::join!(engine.pull_image("none:1", &mut progress), skip_time);
        tokio::time::resume();

        assert_eq!(
            pulled.expect_err("it hangs").message,
            "no data for 3m",
            "{message}"
        );
    }
}

#[test]
fn a_signal_during_a_pull_is_recorded_as_the_exit_code() {
    let engine = ScriptedEngine::new(&[("POST", "/images/create", NEVER_ENDS, "")]);
    let mut run = engine
        .command(&["run", "join/first", "--artifacts", "out"])
        .stderr(Stdio::piped())
        .spawn()
        .expect("joinder starts");
    let mut lines = BufReader::new(run.stderr.take().expect("piped"))
        .lines()
        .map_while(Result::ok);
    assert!(lines.any(|line| line.contains("pulling")));

    kill(Pid::from_raw(run.id().cast_signed()), Signal::SIGTERM).expect("sent");

    assert_eq!(run.wait().expect("it ends").code(), Some(143));
    let events =
        std::fs::read_to_string(engine.dir.path().join("out/events.jsonl")).expect("written");
    assert_contains(&events, r#""exit":143"#);
}

#[test]
fn after_a_signal_no_further_cluster_is_deleted() {
    let engine = ScriptedEngine::new(&[]);
    let silent_socket = engine.dir.path().join("silent.sock");
    let listener = UnixListener::bind(&silent_socket).expect("bound");
    let delete = engine
        .command(&["delete", "clusters", "one", "two", "three"])
        .env("DOCKER_HOST", format!("unix://{}", silent_socket.display()))
        .stderr(Stdio::piped())
        .spawn()
        .expect("joinder starts");
    // joinder handles signals by the time that it connects.
    let _connection = listener.accept().expect("joinder connects");

    kill(Pid::from_raw(delete.id().cast_signed()), Signal::SIGTERM).expect("sent");

    let output = delete.wait_with_output().expect("it ends");
    assert_eq!(output.status.code(), Some(143));
    assert_contains(
        &combined_output(&output),
        "stopped before deleting two, three",
    );
}

#[test]
fn an_image_that_is_too_old_is_refused() {
    const OLD: &str = r#"{"Id":"sha256:1","RepoTags":["mine:1"],"Config":{"Labels":{"io.joinder.kubernetes":"v1.21.1","io.joinder.etcd":"3.5.16"}}}"#;

    let output = ScriptedEngine::new(&[("GET", "/images/mine/json", 200, OLD)]).joinder(&[
        "run",
        "join/first",
        "--image",
        "mine",
    ]);

    assert_eq!(
        output.status.code(),
        Some(4),
        "{}",
        combined_output(&output)
    );
    assert_contains(
        &combined_output(&output),
        "with the image mine:1: kubeadm 1.21.1 is too old",
    );
}

#[test]
fn an_image_that_is_not_there_is_exit_4_with_the_command_that_builds_it() {
    let engine = ScriptedEngine::new(&[]);

    for (args, hint) in [
        (
            &["create", "cluster"][..],
            "page not found\nhint: let the engine reach the registry, name a mirror in JOINDER_IMAGES, or build an image",
        ),
        (
            &["create", "cluster", "--image", "none:1"],
            "no image \"none:1\" in the container engine, and it cannot be pulled: page not found\nhint: check the name; if the registry needs a login, run `docker login` for it; or build an image: joinder build node-image",
        ),
    ] {
        let output = engine.joinder(args);

        assert_eq!(
            output.status.code(),
            Some(4),
            "{}",
            combined_output(&output)
        );
        assert_contains(&combined_output(&output), hint);
    }

    assert!(
        !engine.dir.path().join("_artifacts").exists(),
        "nothing is made for a cluster that cannot be"
    );

    let output = engine.joinder(&["doctor"]);

    assert_contains(
        &combined_output(&output),
        "not in the engine yet; the first run pulls kindest/node:",
    );
    assert_contains(
        &combined_output(&output),
        "fix: without access to a registry: joinder build node-image",
    );
}

#[test]
fn an_engine_that_cannot_create_a_node_is_exit_4_in_the_engines_words() {
    const MINE: &str = r#"{"Id":"sha256:1","RepoTags":["mine:1"],"Config":{"Labels":{"io.joinder.kubernetes":"v1.36.3","io.joinder.etcd":"3.6.16"}}}"#;
    const SPACE: &str =
        r#"{"message":"mkdir /var/lib/docker/overlay2/ab: no space left on device"}"#;
    let engine = ScriptedEngine::new(&[
        ("GET", "/images/mine/json", 200, MINE),
        ("POST", "/containers/create", 500, SPACE),
    ]);

    let output = engine.joinder(&[
        "create",
        "cluster",
        "--image",
        "mine",
        "--nodes-only",
        "--kubernetes",
        "v1.36.3",
    ]);

    assert_eq!(
        output.status.code(),
        Some(4),
        "{}",
        combined_output(&output)
    );
    let message = "cannot create container joinder-control-plane-1: mkdir /var/lib/docker/overlay2/ab: no space left on device";
    let words: Vec<String> = combined_output(&output)
        .split_whitespace()
        .map(str::to_owned)
        .collect();
    assert_contains(&words.join(" "), message);
}

#[test]
fn a_case_that_is_named_after_another_version_than_its_image_has_is_refused() {
    const MINE: &str = r#"{"Id":"sha256:1","RepoTags":["mine:1"],"Config":{"Labels":{"io.joinder.kubernetes":"v1.36.3","io.joinder.etcd":"3.6.16"}}}"#;
    let engine = ScriptedEngine::new(&[("GET", "/images/mine/json", 200, MINE)]);
    let workflow = "{version: 2, matrix: {kubernetes: [v1.35]}, cluster: {kubernetes: '{{ .vars.kubernetes }}'},
                     tasks: [{name: init, init: {}}]}";
    std::fs::write(engine.dir.path().join("w.yaml"), workflow).expect("written");

    let output = engine.joinder(&["run", "w.yaml", "--image", "mine"]);

    let text = combined_output(&output);
    assert_eq!(output.status.code(), Some(2), "{text}");
    assert_contains(&text, "would test another version");
}

#[test]
fn an_image_replaces_no_version_that_was_asked_for() {
    const MINE: &str = r#"{"Id":"sha256:1","RepoTags":["mine:1"],"Config":{"Labels":{"io.joinder.kubernetes":"v1.37.0","io.joinder.etcd":"3.6.16"}}}"#;
    let engine = ScriptedEngine::new(&[("GET", "/images/mine/json", 200, MINE)]);
    let workflow = "{version: 2, vars: {kubernetes: v1.36}, cluster: {image: mine, kubernetes: '{{ .vars.kubernetes }}'}, tasks: [{name: init, init: {}}]}";
    std::fs::write(engine.dir.path().join("w.yaml"), workflow).expect("written");

    for (arguments, message) in [
        (
            "etcd/publish-timeout --image mine --case etcd=3.7.3",
            "has etcd 3.6.16",
        ),
        ("w.yaml --kubernetes v1.35", "has Kubernetes v1.37.0"),
        (
            "lifecycle/upgrade --image mine",
            "would already start with v1.37.0",
        ),
    ] {
        let arguments: Vec<&str> = ["run"].into_iter().chain(arguments.split(' ')).collect();
        let output = engine.joinder(&arguments);

        let text = combined_output(&output);
        assert_eq!(output.status.code(), Some(2), "{text}");
        assert_contains(&text, message);
    }
}

#[test]
fn lists_of_nothing_are_data_too() {
    let engine = ScriptedEngine::new(&[]);

    for (args, expected_stdout) in [
        (&["get", "clusters", "-o", "json"][..], "[]\n"),
        (&["get", "clusters", "-o", "yaml"], "[]\n"),
        (&["get", "clusters"], ""),
        (&["get", "runs", "-o", "json"], "[]\n"),
        (&["get", "runs", "-o", "name"], ""),
    ] {
        let output = engine.joinder(args);

        assert_eq!(
            output.status.code(),
            Some(0),
            "{args:?}: {}",
            combined_output(&output)
        );
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).as_ref(),
            expected_stdout,
            "{args:?}: {}",
            combined_output(&output)
        );
    }

    let output = engine.joinder(&["get", "nodes"]);

    assert_eq!(output.status.code(), Some(4));
    assert_contains(
        &combined_output(&output),
        "no cluster \"joinder\"; there are no clusters",
    );
    assert_eq!(
        engine.joinder(&["delete", "cluster"]).status.code(),
        Some(0)
    );
}

#[test]
fn only_a_run_that_began_is_the_latest_one() {
    let scripted = ScriptedEngine::new(&[]);
    let base = scripted.dir.path().join("_artifacts");
    std::fs::create_dir(&base).expect("made");
    std::os::unix::fs::symlink("before", base.join("latest")).expect("linked");

    let v2 = "version: 2\ncluster: {kubernetes: v1.36.3}\ntasks:\n- {name: init, init: {}}\n";
    let v1 = "version: 1\ntasks:\n- {name: fine, cmd: 'true'}\n";
    for (file, text, code, becomes_latest) in [
        ("v2.yaml", v2, 4, false),
        ("bad.yaml", "version: 2\n", 3, false),
        ("v1.yaml", v1, 0, true),
    ] {
        std::fs::write(scripted.dir.path().join(file), text).expect("written");

        let output = scripted.joinder(&["run", file]);

        assert_eq!(
            output.status.code(),
            Some(code),
            "{file}: {}",
            combined_output(&output)
        );
        let latest = std::fs::read_link(base.join("latest")).expect("a link");
        assert_eq!(
            latest != Path::new("before"),
            becomes_latest,
            "{file}: {}",
            combined_output(&output)
        );
    }
}
