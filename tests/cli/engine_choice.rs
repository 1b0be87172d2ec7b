//! Which engine the program chooses, what it sends there, and which engines it refuses.

use std::fs;
use std::path::Path;
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::assertions::assert_contains;
use crate::mock_engine::Machine;

/// Its standard base64 has `+` and `/` at any offset, so it shows whether the URL-safe alphabet is used.
const PASSWORD: &str = "s3cret~~~???>>>";
const IMAGE: &str = "registry.test/node:1";

impl Machine {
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
