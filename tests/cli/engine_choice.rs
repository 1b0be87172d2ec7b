//! Which engine the program chooses, what it sends there, and which engines it refuses. The engine is a mock that records its requests.

use std::fs::{self, Permissions};
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::assertions::assert_contains;
use crate::docker_responses::created_volume;

/// Its standard base64 has `+` and `/` at any offset, so it shows whether the URL-safe alphabet is used.
const PASSWORD: &str = "s3cret~~~???>>>";
const IMAGE: &str = "registry.test/node:1";

#[derive(Debug)]
struct Request {
    path: String,
    /// `null` if the header is missing, or is not in the base64 that Docker reads.
    credentials: Value,
    body: Value,
}

/// A home folder whose current Docker context is the mock.
struct Machine {
    home: TempDir,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl Machine {
    /// Starts the mock, which answers `/info` with this value.
    fn new(info: Value) -> Self {
        let machine = Self {
            home: tempfile::tempdir().expect("a folder"),
            requests: Arc::default(),
        };
        let socket = machine.home.path().join("engine.sock");
        let listener = UnixListener::bind(&socket).expect("bound");

        let meta = json!({"Name": "mock", "Endpoints": {"docker": {"Host": format!("unix://{}", socket.display())}}});
        machine.write(
            &format!(
                ".docker/contexts/meta/{:x}/meta.json",
                Sha256::digest("mock")
            ),
            &meta.to_string(),
        );
        machine.configure(json!({}));

        let requests = machine.requests.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                serve(&stream, &info, &requests);
            }
        });
        machine
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.home.path().join(file);
        fs::create_dir_all(path.parent().expect("a folder")).expect("made");
        fs::write(&path, text).expect("written");
        fs::set_permissions(&path, Permissions::from_mode(0o755)).expect("set");
    }

    /// Writes Docker's `config.json`, with the mock as the current context.
    fn configure(&self, mut config: Value) {
        config["currentContext"] = "mock".into();
        self.write(".docker/config.json", &config.to_string());
    }

    /// Runs joinder with only these variables besides `HOME` and `PATH`. Returns the exit code and all output.
    fn joinder(&self, args: &[&str], env: &[(&str, &str)]) -> (Option<i32>, String) {
        let home = self.home.path();
        let mut command = Command::new(env!("CARGO_BIN_EXE_joinder"));
        command
            .env_clear()
            .env("HOME", home)
            .env("PATH", home.join("bin"))
            .envs(env.iter().copied());

        let output = command
            .args(args)
            .current_dir(home)
            .output()
            .expect("joinder starts");
        (
            output.status.code(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    }

    /// Lets the program pull [`IMAGE`]; returns its output, and the credentials of each attempt.
    fn pull(&self) -> (String, Vec<Value>) {
        let (_, output) = self.joinder(&["create", "cluster", "--image", IMAGE], &[]);

        let pulls = self.take_requests("/images/create");
        let credentials = pulls
            .into_iter()
            .map(|request| request.credentials)
            .collect();
        (output, credentials)
    }

    /// Returns the recorded requests whose path ends with `path`, and forgets all recorded requests.
    fn take_requests(&self, path: &str) -> Vec<Request> {
        self.requests
            .lock()
            .expect("not poisoned")
            .drain(..)
            .filter(|request| request.path.ends_with(path))
            .collect()
    }
}

/// Reads one HTTP request. `None` if the client closes the connection without a complete one.
fn read_request(stream: &UnixStream) -> Option<Request> {
    let mut reader = BufReader::new(stream);
    let head: Vec<String> = reader
        .by_ref()
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let path = head.first()?.split([' ', '?']).nth(1)?.to_owned();

    let mut body = vec![0; header(&head, "content-length: ").parse().unwrap_or(0)];
    reader.read_exact(&mut body).ok()?;
    let credentials = URL_SAFE
        .decode(header(&head, "x-registry-auth: "))
        .unwrap_or_default();

    Some(Request {
        path,
        credentials: serde_json::from_slice(&credentials).unwrap_or_default(),
        body: serde_json::from_slice(&body).unwrap_or_default(),
    })
}

fn header<'a>(head: &'a [String], prefix: &str) -> &'a str {
    head.iter()
        .find_map(|line| line.strip_prefix(prefix))
        .unwrap_or_default()
}

/// Records one request and answers it as a Docker without containers would. Every pull is refused.
fn serve(mut stream: &UnixStream, info: &Value, requests: &Mutex<Vec<Request>>) {
    // joinder's first connection only tries the socket
    let Some(request) = read_request(stream) else {
        return;
    };

    let (status, body) = match request.path.as_str() {
        path if path.ends_with("/version") => {
            (200, json!({"Version": "20.10.24", "ApiVersion": "1.41"}))
        }
        path if path.ends_with("/info") => (200, info.clone()),
        path if path.ends_with("/networks/bridge") => (
            200,
            json!({"Options": {"com.docker.network.driver.mtu": "1380", "other": "1"}}),
        ),
        path if path.ends_with("/networks/create") => (201, json!({"Id": "1", "Warning": ""})),
        path if path.ends_with("/volumes/create") => (201, created_volume(&request.body)),
        path if path.ends_with("/images/mine/json") => (
            200,
            json!({"Id": "sha256:1", "RepoTags": ["mine:1"], "Config": {"Labels": {"io.joinder.kubernetes": "v1.36.3", "io.joinder.etcd": "3.6.16"}}}),
        ),
        // The refusal repeats the password, as a careless registry might.
        path if path.ends_with("/images/create") => (
            500,
            json!({"message": format!("unauthorized: {}", request.credentials["password"])}),
        ),
        path if ["/containers/json", "/images/json", "/networks"]
            .iter()
            .any(|list| path.ends_with(list)) =>
        {
            (200, json!([]))
        }
        path if path.ends_with("/volumes") => (200, json!({"Volumes": []})),
        _ => (404, json!({"message": "not found"})),
    };
    requests.lock().expect("not poisoned").push(request);

    let body = body.to_string();
    let _ = write!(
        stream,
        "HTTP/1.1 {status} Mock\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
}

#[test]
fn the_doctor_names_the_engine_of_the_current_context() {
    let machine = Machine::new(json!({}));

    let (_, output) = machine.joinder(&["doctor"], &[]);
    assert_contains(&output, "Docker 20.10.24");
    assert_contains(
        &output,
        "engine.sock (from the current Docker context \"mock\")",
    );

    fs::remove_file(machine.home.path().join("engine.sock")).expect("removed");
    let (code, output) = machine.joinder(&["get", "clusters"], &[]);
    assert_eq!(code, Some(4));
    assert_contains(&output, "context \"mock\"");
    assert_contains(&output, "docker context use default");
}

#[test]
fn a_stored_login_is_sent_first_and_never_shown() {
    let machine = Machine::new(json!({}));
    let reply = json!({"Username": "me", "Secret": PASSWORD});
    machine.write(
        "bin/docker-credential-test",
        &format!("#!/bin/sh\nread -r host\n[ \"$host\" = registry.test ] && echo '{reply}'\n"),
    );

    for config in [
        json!({"auths": {"registry.test": {"auth": STANDARD.encode(format!("me:{PASSWORD}"))}}}),
        json!({"auths": {"registry.test": {}}, "credsStore": "test"}),
        json!({"credsStore": "missing", "credHelpers": {"registry.test": "test"}}),
    ] {
        machine.configure(config.clone());
        let (output, sent) = machine.pull();

        assert_eq!(sent[0]["username"], "me", "{config}");
        assert_eq!(sent[0]["password"], PASSWORD, "{config}");
        assert_eq!(
            sent[1..],
            [Value::Null],
            "a refused login is not repeated, and a public image needs none"
        );
        assert_contains(&output, "to log in: docker login registry.test");
        assert!(!output.contains("s3cret"), "{output}");
    }
}

#[test]
fn without_a_usable_login_the_pull_is_anonymous() {
    let machine = Machine::new(json!({}));
    machine.write(
        "bin/docker-credential-broken",
        "#!/bin/sh\nread -r host\necho s3cret\nexit 1\n",
    );
    machine.write(
        "bin/docker-credential-empty",
        "#!/bin/sh\nread -r host\necho credentials not found in native keychain\nexit 1\n",
    );

    for (config, reason) in [
        (
            json!({"auths": {"other.test": {"auth": STANDARD.encode("me:s3cret")}}}),
            "you are not logged in",
        ),
        (json!({"credsStore": "empty"}), "you are not logged in"),
        (
            json!({"credsStore": "missing"}),
            "config.json cannot be started",
        ),
        (json!({"credsStore": "broken"}), "config.json has failed"),
        (
            json!({"auths": {"registry.test": {"auth": "s3cret!"}}}),
            "config.json cannot be read",
        ),
    ] {
        machine.configure(config);
        let (output, sent) = machine.pull();

        assert_eq!(sent, [Value::Null], "{reason}");
        assert_contains(&output, reason);
        assert!(!output.contains("s3cret"), "{output}");
    }
}

#[test]
fn the_network_gets_the_mtu_of_the_default_bridge() {
    let machine = Machine::new(json!({}));
    let (_, output) = machine.joinder(
        &["create", "cluster", "--image", "mine", "--nodes-only"],
        &[],
    );

    let options: Vec<Value> = machine
        .take_requests("/networks/create")
        .iter()
        .map(|request| request.body["Options"].clone())
        .collect();
    assert_eq!(
        options,
        [json!({"com.docker.network.driver.mtu": "1380"})],
        "{output}"
    );
}

#[test]
fn an_engine_that_cannot_work_is_refused_before_the_pull() {
    for (info, problem) in [
        (
            json!({"KernelVersion": "6.12.0-linuxkit"}),
            "its kernel is 6.12.0-linuxkit",
        ),
        (
            json!({"CgroupVersion": "2", "CgroupDriver": "none"}),
            "cgroups: v2, driver none",
        ),
    ] {
        let machine = Machine::new(info);

        for args in [
            &["run", "join/first"][..],
            &["create", "cluster"],
            &["qualify", "v1.37.0", "--against", "v1.36.4"],
        ] {
            let (code, output) = machine.joinder(args, &[]);
            assert_eq!(code, Some(4), "{output}");
            assert_eq!(output.matches("error: ").count(), 1, "{output}");
            assert_contains(&output, problem);
            assert_contains(&output, "fix: ");
            assert_contains(&output, "JOINDER_SKIP_PREFLIGHT=1");
            assert!(machine.take_requests("/create").is_empty(), "{args:?}");
        }

        machine.joinder(
            &["create", "cluster", "--image", IMAGE],
            &[("JOINDER_SKIP_PREFLIGHT", "1")],
        );
        assert_eq!(machine.take_requests("/images/create").len(), 1);
    }
}

#[test]
fn scripts_choose_the_engine_that_joinder_chooses() {
    let dir = tempfile::tempdir().expect("a folder");
    for name in ["current", "other"] {
        let context = dir
            .path()
            .join(format!("contexts/meta/{:x}", Sha256::digest(name)));
        let meta = format!(
            r#"{{"Name":"{name}","Endpoints":{{"docker":{{"Host":"unix:///nonexistent/{name}.sock"}}}}}}"#
        );
        fs::create_dir_all(&context).expect("made");
        fs::write(context.join("meta.json"), meta).expect("written");
    }
    fs::write(
        dir.path().join("config.json"),
        "{\n\t\"currentContext\": \"current\"\n}",
    )
    .expect("written");

    for (host, context, socket) in [
        ("", "", "current"),
        ("", "other", "other"),
        ("unix:///nonexistent/host.sock", "other", "host"),
    ] {
        let env = [
            ("DOCKER_HOST", Path::new(host)),
            ("DOCKER_CONTEXT", Path::new(context)),
            ("DOCKER_CONFIG", dir.path()),
        ];
        let address = format!("unix:///nonexistent/{socket}.sock");

        let script = Command::new("bash")
            .args(["-c", ". scripts/lib.sh; printf %s \"$SOCKET\""])
            .envs(env)
            .output()
            .expect("bash starts");
        assert_eq!(String::from_utf8_lossy(&script.stdout), address);

        let joinder = Command::new(env!("CARGO_BIN_EXE_joinder"))
            .args(["get", "clusters"])
            .envs(env)
            .output()
            .expect("joinder starts");
        assert!(
            String::from_utf8_lossy(&joinder.stderr).contains(&address),
            "{joinder:?}"
        );
    }
}
