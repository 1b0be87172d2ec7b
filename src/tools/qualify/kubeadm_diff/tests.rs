//! From records to reports. `tests/real` runs the scripts and the real kubeadm.

mod conditions;
mod one_edit;
mod rows;

use std::fs;
use std::path::Path;

use semver::Version;
use serde_json::json;

use super::accepted::AcceptedChanges;
use super::binary_check::advise_on_mismatch;
use super::expand::Expander;
use super::help::{CommandHelp, Commands};
use super::observation::BuildResults;
use super::observe::Observer;
use super::record::{File, Record};
use super::release::Release;
use super::report::{DiffReport, Gate, GateScope};
use super::scenario::{EMPTY_STATE, Scenario};
use super::store;
use super::suite::{self, INPUTS, Inputs, OWN_CONFIG_SUITES, SUITE_FILES, Suite};
use joinder_checks::judge::Conclusion;

/// Shortened from kubeadm 1.36.3.
const HELP: &str = r#"Usage:
  kubeadm init phase etcd local [flags]

Flags:
      --cert-dir string        The path where to save and store the certificates. (default "/etc/kubernetes/pki")
      --etcd-upgrade           Perform the upgrade of etcd. (default true)
  -f, --force                  Reset the node without prompting for confirmation.
  -h, --help                   help for local
      --node-name string       Specify the node name.
      --patches string         Path to a directory that contains files named "target[suffix][+patchtype].extension".

Global Flags:
      --rootfs string        The path to the 'real' host root filesystem.
"#;

impl DiffReport {
    pub(super) fn require_acceptance(&mut self, file: &str) {
        self.gate = Gate {
            scope: GateScope::AllChanges,
            accepted: AcceptedChanges::parse(file),
        };
    }
}

fn with_expander<T>(work: impl FnOnce(&Expander<'_>) -> T) -> T {
    let commands = Commands::from([("init phase etcd local".to_owned(), CommandHelp::parse(HELP))]);
    work(&Expander {
        inputs: &suite::parse(INPUTS).expect("valid"),
        commands: &commands,
    })
}

fn expand(yaml: &str) -> Vec<Scenario> {
    with_expander(|expander| expander.expand_file(yaml).expect("valid"))
}

fn printed(stdout: &str) -> Record {
    Record {
        exit: "0\n".to_owned(),
        stdout: stdout.to_owned(),
        ..Record::default()
    }
}

fn failed(exit: &str, stderr: &str) -> Record {
    Record {
        exit: exit.to_owned(),
        stderr: stderr.to_owned(),
        ..Record::default()
    }
}

fn wrote(path: &str, content: &str) -> Record {
    let file = File {
        content: content.to_owned(),
        ..File::default()
    };
    Record {
        after: [(path.to_owned(), file)].into(),
        ..printed("")
    }
}

fn wrote_flags(flags: &str) -> Record {
    wrote(
        "/etcd.yaml",
        &format!("kind: Pod\ncontainers: [{{name: etcd, command: [{flags}]}}]"),
    )
}

/// Compares the records of 1.36.1 and 1.36.2, one for each scenario.
fn report(scenarios: &[Scenario], old: &[Record], new: &[Record]) -> DiffReport {
    let observe = |patch, records: &[Record]| {
        let mut observer = Observer::new(Version::new(1, 36, patch));
        let observations = scenarios
            .iter()
            .zip(records)
            .map(|(scenario, record)| (scenario.name(), observer.observe(scenario, record)));
        BuildResults {
            observations: observations.collect(),
            ..BuildResults::default()
        }
    };
    DiffReport::new(&observe(1, old), &observe(2, new))
}

fn report_of(args: &str, old: Record, new: Record) -> DiffReport {
    report(&expand(&format!("- run: [{args}]")), &[old], &[new])
}

#[track_caller]
fn assert_finds(report: &DiffReport, text: &str) {
    let findings = report.findings();
    let diffs = findings.lines().filter(|line| !line.starts_with("| "));
    let diffs = diffs.collect::<Vec<_>>().join("\n") + "\n";
    assert_eq!(diffs.matches(text).count(), 1, "{text} in {findings}");
}

#[test]
fn each_built_in_scenario_starts_from_a_saved_state_and_is_valid_shell() {
    for yaml in SUITE_FILES
        .map(|(_, yaml)| yaml)
        .into_iter()
        .chain([OWN_CONFIG_SUITES])
    {
        let mut states = vec![EMPTY_STATE.to_owned()];
        let mut scripts = Vec::new();
        for scenario in expand(yaml) {
            assert!(states.contains(&scenario.state), "{}", scenario.name());
            scripts.push(scenario.script());
            states.extend(scenario.saved_as);
        }

        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, scripts.join("\n")).expect("written");
        let syntax_check = std::process::Command::new("bash")
            .arg("-n")
            .arg(file.path())
            .status();
        assert!(syntax_check.expect("bash").success());
    }
}

#[test]
fn phases_and_flags_come_from_the_help() {
    let scenarios =
        expand("- {run: [init phase * endpoint --other, init phase * --dry-run], flags: combined}");

    let added: Vec<&str> = scenarios
        .iter()
        .map(|scenario| scenario.args.trim_start_matches("init phase etcd local"))
        .collect();
    assert_eq!(
        added,
        [
            "",
            " --cert-dir=/srv/pki",
            " --etcd-upgrade=false",
            " --force=true",
            " --node-name=own.example.test --patches=/srv/patches"
        ]
    );
    let untried =
        with_expander(|expander| expander.list_untried(&scenarios.iter().collect::<Vec<_>>()));
    assert_eq!(Vec::from_iter(untried), ["--rootfs"]);
}

#[test]
fn formatting_logs_versions_times_and_random_names_are_no_change() {
    let old = wrote(
        "/etc/kubernetes/tmp/dryrun123/tmp/backup-14-22/a",
        "kind: A\nimage: a:v1.36.1\ntoken: ep6qhr.3wvjj4evt32q32ws\nexpires: 1970-01-02T00:00:00Z",
    );
    let mut new = wrote(
        "/etc/kubernetes/tmp/dryrun98765/tmp/backup-15-01/a",
        "{\"token\": \"ap3u7f.7cx8oiktcg9g1t23\", \"expires\": \"1970-01-02T04:59:00Z\", \"kind\": \"A\", \"image\": \"a:v1.36.2\"}",
    );
    new.stdout = "[init] Other words".to_owned();
    assert_finds(
        &report_of("init", old.clone(), new.clone()),
        "+   expires: <now +29h>",
    );

    new.time = "1970-01-01T05:00:00Z".parse().expect("a time");
    assert_eq!(report_of("init", old, new).findings(), "");
}

#[test]
fn printed_lines_are_compared_in_any_order() {
    let scenarios = expand("- {run: [upgrade diff], output: true}");
    let old = [printed("a\nb\n")];

    assert_eq!(
        report(&scenarios, &old, &[printed("b\na\n")]).findings(),
        ""
    );
    assert_finds(
        &report(&scenarios, &old, &[printed("b\n")]),
        "output\n-   a\n",
    );
}

#[test]
fn a_change_is_reported_once_with_its_smallest_scenario() {
    let report = report(
        &expand("- run: [init --longer, reset]"),
        &[wrote_flags("--a=1, --b=2"), wrote_flags("--a=1")],
        &[wrote_flags("--a=3, --b=2"), wrote_flags("--a=3")],
    );

    assert_finds(&report, "\n@@ ");
    assert_finds(&report, "in 2 of the scenarios");
    assert_finds(&report, "### `kubeadm reset`");
    assert_finds(
        &report,
        "\n  /etcd.yaml\n-   containers[etcd].command[--a]: --a=1\n+   containers[etcd].command[--a]: --a=3\n",
    );
}

#[test]
fn a_file_that_a_dry_run_only_prints_is_not_called_written() {
    let prints = || printed("[dryrun] Would write file \"/a.yaml\" with content:\nkind: Pod\n");

    for (old, new, row) in [
        (
            printed(""),
            prints(),
            "`not touched` → `printed by a dry run`",
        ),
        (
            prints(),
            printed(""),
            "`printed by a dry run` → `not touched`",
        ),
    ] {
        let findings = report_of("init --dry-run", old, new).findings();

        assert!(findings.contains(row), "{findings}");
        assert!(!findings.contains("written"), "{findings}");
    }
}

#[test]
fn each_kind_of_result_is_compared() {
    let would_create = |value| {
        printed(&format!(
            "[dryrun] Would perform action CREATE on resource \"secrets\" in API group \"core/v1\"\n[dryrun] Attached object:\n\
             kind: Secret\nmetadata: {{name: a}}\ndata: {{usage: {value}}}\n\nDone"
        ))
    };
    let patch = json!({
        "verb": "patch", "userAgent": "kubeadm/v1.36.3", "responseStatus": {"code": 200}, "objectRef": {"resource": "nodes", "name": "a"},
    });
    let mut readable = wrote("/a", "");
    readable.after.get_mut("/a").expect("written").mode = 0o644;

    let cases = [
        (
            would_create("YQ=="),
            would_create("Yg=="),
            "secrets a\n-   data.usage: a\n+   data.usage: b",
        ),
        (
            Record {
                requests: patch.to_string(),
                ..printed("")
            },
            printed(""),
            "nodes a\n-   written\n+   not touched",
        ),
        (
            Record {
                before: readable.after.clone(),
                ..printed("")
            },
            printed(""),
            "/a\n-   deleted",
        ),
        (wrote("/a", ""), readable, "+   (mode): 0644"),
        (
            wrote_flags("--a, --b"),
            wrote_flags("--b, --a"),
            "--b before --a",
        ),
        (printed(""), failed("waits", ""), "+   keeps waiting"),
        (
            failed("1", "error: wrong hash"),
            printed(""),
            "-   exit code 1\n+   exit code 0",
        ),
        (
            failed("1", "\t[ERROR Port-6443]: in use"),
            failed("1", ""),
            "-   ERROR Port-6443",
        ),
        (
            printed("kubeadm join a \\\n\t--b"),
            printed("kubeadm join a"),
            "-   join command: kubeadm join a --b",
        ),
    ];
    for (old, new, expected) in cases {
        assert_finds(&report_of("init", old, new), expected);
    }
}

#[test]
fn a_change_fails_until_exactly_it_is_accepted() {
    let mut first = report_of("init", wrote_flags("--a=1"), wrote_flags("--a=2"));
    let mut second = report_of("init", wrote_flags("--a=1"), wrote_flags("--a=3"));
    assert_eq!(first.conclusion(), Conclusion::Passed);
    first.require_acceptance("");
    assert_eq!(first.conclusion(), Conclusion::Failed);

    let accepted = first.accept_all().0.to_text();
    first.require_acceptance(&accepted);
    second.require_acceptance(&accepted);
    assert_eq!(first.conclusion(), Conclusion::Passed);
    assert_eq!(second.conclusion(), Conclusion::Failed);
}

#[test]
fn a_problem_fails_only_if_it_is_new_and_cannot_be_accepted() {
    let panic =
        "panic: nil\n\ngoroutine 1 [running]:\nk8s.io/kubernetes/cmd/kubeadm/app.Run(0x1)\n";
    let cases = [
        ("init", failed("2", panic), "`panic: nil, in app.Run`"),
        (
            "init --dry-run",
            wrote("/etc/kubernetes/a", ""),
            "a dry run has an effect: /etc/kubernetes/a",
        ),
        ("version --output=json", printed("[log]\n{}"), "not JSON"),
    ];
    for (args, bad, expected) in cases {
        let mut new = report_of(args, printed(""), bad.clone());
        new.require_acceptance("");
        new.accept_all();
        assert_finds(&new, expected);
        assert_eq!(new.conclusion(), Conclusion::Failed);

        let in_both = report_of(args, bad.clone(), bad);
        assert!(in_both.background().contains(expected));
        assert_eq!(in_both.conclusion(), Conclusion::Passed);
    }
}

#[test]
fn a_setting_must_arrive_in_order_keep_its_effect_and_equal_its_flag() {
    let base = expand("- run: [init]").remove(0);
    let with_flag = base.with_variation(&suite::parse("args: --own").expect("valid"));
    let mut with_field = base
        .with_variation(&suite::parse("{set: {Init.own: 1}, arrives: [zz, aa]}").expect("valid"));
    with_field.relations.same_effect_as = Some(with_flag.name());
    let scenarios = [base, with_flag, with_field];
    let correct = ["a", "zz, aa", "zz, aa"].map(wrote_flags);
    assert_eq!(report(&scenarios, &correct, &correct).background(), "");

    for (written, expected) in [
        (
            ["a", "aa, zz", "aa, zz"],
            "the given values in their order: zz, then aa",
        ),
        (["a", "a", "zz, aa"], "has lost its effect on /etcd.yaml"),
        (["a", "zz", "zz, aa"], "a field and its flag differ"),
    ] {
        assert_finds(
            &report(&scenarios, &correct, &written.map(wrote_flags)),
            expected,
        );
    }
}

#[test]
fn a_dropped_write_excuses_only_the_settings_that_skip_it_or_choose_its_user() {
    let base = expand("- run: [upgrade node]").remove(0);
    let with_flag = base.with_variation(&suite::parse("args: --own").expect("valid"));
    let scenarios = [base, with_flag];
    let patched = |user: &str, label: &str| {
        let request = json!({
            "verb": "patch", "userAgent": "kubeadm", "responseStatus": {"code": 200}, "objectRef": {"resource": "nodes", "name": "a"},
            "user": {"username": user}, "requestObject": {"label": label},
        });
        Record {
            requests: request.to_string(),
            ..printed("")
        }
    };
    let (usual, nothing) = (patched("admin", "a"), printed(""));

    for (case, old, new, is_problem) in [
        ("user", [&usual, &patched("own", "a")], &nothing, false),
        ("skip", [&usual, &nothing], &nothing, false),
        (
            "content",
            [&usual, &patched("admin", "own")],
            &nothing,
            true,
        ),
        ("extra write", [&nothing, &usual], &nothing, true),
        ("ignored user", [&usual, &patched("own", "a")], &usual, true),
        ("ignored skip", [&usual, &nothing], &usual, true),
    ] {
        let report = report(
            &scenarios,
            &old.map(Record::clone),
            &[new.clone(), new.clone()],
        );

        assert_eq!(report.has_new_problems(), is_problem, "{case}");
        assert_eq!(report.changes.len(), 1, "{case}");
    }
}

#[test]
fn output_that_stops_being_yaml_is_a_problem_and_one_change() {
    let compare_output = |flag: &str| {
        report(
            &expand(&format!("- {{run: [init {flag}], output: true}}")),
            &[printed(
                "kind: Role\n---\napiVersion: apps/v1\nkind: DaemonSet\n",
            )],
            &[printed(
                "kind: Role\n---apiVersion: apps/v1\nkind: DaemonSet\n",
            )],
        )
    };

    let manifests = compare_output("--print-manifest");
    assert_finds(&manifests, "the output is not valid YAML");
    assert_eq!(manifests.conclusion(), Conclusion::Failed);
    assert_eq!(manifests.changes.len(), 1);

    // This output is for people.
    assert!(!compare_output("--print-config").has_new_problems());
}

#[test]
fn a_scenario_without_a_result_is_inconclusive() {
    for exit in ["timeout", ""] {
        let mut report = report(
            &expand("- run: [init, reset]"),
            &[printed(""), printed("")],
            &[printed(""), failed(exit, "")],
        );
        report.require_acceptance("");
        assert_eq!(report.conclusion(), Conclusion::Inconclusive);
    }
}

/// Of three commands that have worked, these fail with the new build.
fn report_of_new_failures(fails: [bool; 3]) -> DiffReport {
    let new = fails.map(|fails| {
        if fails {
            failed("1", "error: invalid")
        } else {
            printed("")
        }
    });
    report(
        &expand("- run: [init, init --a, init --bb]"),
        &[""; 3].map(printed),
        &new,
    )
}

#[test]
fn an_accepted_change_does_not_spread_to_other_scenarios() {
    let accepted = report_of_new_failures([true, true, false])
        .accept_all()
        .0
        .to_text();
    let (as_released, _) = accepted.split_once(", set ").expect("a header");

    for (file, fails, expected) in [
        (&*accepted, [true, true, false], Conclusion::Passed),
        (&accepted, [true, true, true], Conclusion::Failed),
        (&accepted, [true, false, true], Conclusion::Failed),
        (
            &as_released.replace(" of the scen", "x of the scen"),
            [true, true, false],
            Conclusion::Failed,
        ),
        (as_released, [true, true, false], Conclusion::Passed),
        (as_released, [true, true, true], Conclusion::Failed),
    ] {
        let mut report = report_of_new_failures(fails);
        report.require_acceptance(file);
        assert_eq!(report.conclusion(), expected, "{fails:?} with {file}");
    }
}

#[test]
fn a_full_qualification_of_a_patch_fails_only_for_commands_that_stop_working() {
    for (mut report, expected) in [
        (report_of_new_failures([true; 3]), Conclusion::Failed),
        (
            report_of("init", failed("1", ""), printed("")),
            Conclusion::Passed,
        ),
        (
            report_of("init", wrote_flags("--a"), wrote_flags("--b")),
            Conclusion::Passed,
        ),
    ] {
        report.gate.scope = GateScope::choose(true, false);
        assert_eq!(report.conclusion(), expected);
    }
}

#[test]
fn a_scenario_without_a_result_does_not_revoke_an_acceptance() {
    let accepted = report_of_new_failures([true; 3]).accept_all().0.to_text();
    let scenarios = expand("- run: [init, init --a, init --bb]");

    for slow in 0..3 {
        let mut new = [(); 3].map(|()| failed("1", "error: invalid"));
        new[slow] = failed("timeout", "");
        let mut report = report(&scenarios, &[""; 3].map(printed), &new);

        report.require_acceptance("");
        assert_eq!(report.conclusion(), Conclusion::Failed);
        report.require_acceptance(&accepted);
        assert_eq!(report.conclusion(), Conclusion::Inconclusive, "{slow}");
        assert_eq!(report.accept_all().0.to_text(), accepted, "{slow}");
    }
}

#[test]
fn a_scenario_without_a_result_does_not_move_an_acceptance_to_another_file() {
    let scenarios = expand("- run: [init, init --a, init --bb]");
    let records = |path, value| [(); 3].map(|()| wrote(path, &format!("profiling: {value}")));
    let mut accepted = report(
        &scenarios,
        &records("/a.yaml", false),
        &records("/a.yaml", true),
    );
    let mut new = records("/b.yaml", true);
    new[2] = failed("timeout", "");

    let mut report = report(&scenarios, &records("/b.yaml", false), &new);
    report.require_acceptance(&accepted.accept_all().0.to_text());

    assert_eq!(report.conclusion(), Conclusion::Failed);
}

fn content_of(name: &str) -> &'static str {
    match name {
        "admin.conf" | "admin.yaml" => {
            "kind: Config\nusers: [{name: a, user: {client-key-data: YQ==}}]"
        }
        "bootstrap-kubelet.conf" => "kind: Config\nusers: [{name: a, user: {token: a}}]",
        "kubelet.conf.d/10-kubeadm.conf" => "kind: KubeletConfiguration\nmaxPods: 110",
        "10-kubeadm.conf" => "[Service]\nRestart=always",
        _ => "",
    }
}

fn wrote_with_modes(files: &[(&str, u32)]) -> Record {
    let files = files.iter().map(|(name, mode)| {
        let file = File {
            mode: *mode,
            content: content_of(name).to_owned(),
            ..File::default()
        };
        (format!("/etc/kubernetes/{name}"), file)
    });
    Record {
        after: files.collect(),
        ..printed("")
    }
}

#[test]
fn a_private_key_that_others_can_read_fails_in_every_comparison_until_it_is_accepted() {
    for (name, old_mode, new_mode, expected) in [
        ("pki/ca.key", Some(0o600), 0o644, Conclusion::Failed),
        ("admin.conf", Some(0o600), 0o640, Conclusion::Failed),
        ("pki/new.key", None, 0o644, Conclusion::Failed),
        ("admin.yaml", None, 0o644, Conclusion::Failed),
        (
            "bootstrap-kubelet.conf",
            Some(0o600),
            0o644,
            Conclusion::Failed,
        ),
        (
            "kubelet.conf.d/10-kubeadm.conf",
            None,
            0o644,
            Conclusion::Passed,
        ),
        ("10-kubeadm.conf", Some(0o600), 0o644, Conclusion::Passed),
        ("pki/ca.key", Some(0o600), 0o400, Conclusion::Passed),
        ("pki/ca.crt", Some(0o600), 0o644, Conclusion::Passed),
    ] {
        for has_same_minor in [true, false] {
            let old = wrote_with_modes(old_mode.map(|mode| (name, mode)).as_slice());
            let mut report = report_of("init", old, wrote_with_modes(&[(name, new_mode)]));
            report.gate.scope = GateScope::choose(has_same_minor, false);
            assert_eq!(report.conclusion(), expected, "{name}");

            report.accept_all();
            assert_eq!(report.conclusion(), Conclusion::Passed, "{name}");
        }
    }
}

#[test]
fn an_accepted_mode_does_not_cover_a_key_that_its_block_does_not_show() {
    let names = ["a.txt", "b.txt", "pki/ca.key"];
    let [old, new] = [0o600, 0o644].map(|mode| wrote_with_modes(&names.map(|name| (name, mode))));
    let mut report = report_of("init", old, new);
    let accepted = report.accept_all().0.to_text();

    report.require_acceptance(&accepted.replace("/etc/kubernetes/pki/ca.key", "and 1 more"));

    assert_eq!(report.conclusion(), Conclusion::Failed);
}

#[test]
fn accepting_keeps_comments_and_the_blocks_that_were_not_compared() {
    let kept = "# Agreed in the review.\n\n@@ 0123456789ab @@ in 1 of the scenarios\n# lifecycle/unusual; task: reset\n";
    let mut report = report_of_new_failures([true; 3]);
    report.require_acceptance(&format!(
        "{kept}\n@@ ffffffffffff @@ in 1 of the scenarios\n# kubeadm init\n"
    ));

    let (accepted, removed) = report.accept_all();

    assert!(accepted.to_text().starts_with(kept), "{accepted:?}");
    assert_eq!(removed, ["ffffffffffff"]);
    assert_eq!(report.conclusion(), Conclusion::Passed);
}

#[test]
fn another_error_is_a_change_but_a_reworded_one_is_not() {
    let old = failed(
        "1",
        "error: error execution phase certs: the key /tmp/a1 is not valid",
    );
    let compare_with = |error| report_of("init", old.clone(), failed("1", error));

    assert_eq!(
        compare_with("error: cannot load: key /tmp/b2 is invalid").findings(),
        ""
    );
    assert_finds(
        &compare_with("error: error execution phase certs: unknown field"),
        "+   error: ",
    );
}

#[test]
fn the_last_attempt_of_a_wait_is_not_a_change_but_a_timeout_in_another_phase_is() {
    let error = |text| failed("1", &format!("error: error execution phase {text}"));
    let compare_with = |text| {
        report_of(
            "join",
            error("kubelet-wait: connection refused"),
            error(text),
        )
    };

    assert_eq!(
        compare_with("kubelet-wait: context deadline exceeded").findings(),
        ""
    );
    assert_finds(
        &compare_with("preflight: context deadline exceeded"),
        "+   error: ",
    );
}

#[test]
fn a_problem_of_the_old_build_excuses_no_other_one() {
    let panic_in = |function| {
        failed(
            "2",
            &format!(
                "panic: nil\n\ngoroutine 1 [running]:\nk8s.io/kubernetes/cmd/kubeadm/app.{function}(0x1)\n"
            ),
        )
    };
    let mut writes_more = wrote("/etc/a", "");
    writes_more.after.extend(wrote("/etc/b", "").after);

    assert!(report_of("init", panic_in("Run"), panic_in("Load")).has_new_problems());
    assert!(report_of("init --dry-run", wrote("/etc/a", ""), writes_more).has_new_problems());
}

#[test]
fn a_configuration_with_which_no_dry_run_works_is_not_compared() {
    let scenario = expand("- run: [init --dry-run]").remove(0);
    let observation = Observer::new(Version::new(1, 36, 1))
        .observe(&scenario, &failed("1", "error: unknown kind"));
    let build = BuildResults {
        observations: [(scenario.name(), observation)].into(),
        own_dry_runs: vec![scenario.name()],
        ..BuildResults::default()
    };

    let report = DiffReport::new(&build, &build);

    assert_eq!(report.conclusion(), Conclusion::Inconclusive);
    assert_finds(&report, "no dry run works");
}

#[test]
fn a_stored_report_has_no_secret() {
    let with_secrets = wrote(
        "/etcd.yaml",
        "kind: Pod\ncontainers: [{name: etcd, command: [--oidc-client-secret=madeUp4711], env: [{name: DB_PASSWORD, value: madeUp4712}]}]",
    );

    let stored = json!(report_of("init", with_secrets, wrote_flags("--a"))).to_string();

    assert!(
        stored.contains("DB_PASSWORD") && !stored.contains("madeUp"),
        "{stored}"
    );
}

#[test]
fn the_results_and_the_accepted_changes_of_a_release_still_count() {
    for (release, change) in [
        ("870258d0", "X-Remote-Grope"),
        ("ec4a185b", "X-Remote-Grope"),
        ("624590a8", "kubeadm:cluster-admins"),
        ("0f45bb0f", "X-Remote-Grope"),
        ("d170a997", "X-Remote-Grope"),
    ] {
        let releases = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/data/released");
        assert_stored_change_is_accepted(&releases.join(release).join("qualify"), change);
    }
}

fn assert_stored_change_is_accepted(directory: &Path, change: &str) {
    let read = |name: &str| fs::read_to_string(directory.join(name)).expect(name);
    let [old, new] = ["kubeadm-old.json.gz", "kubeadm-new.json.gz"]
        .map(|name| store::load(&directory.join(name)).expect(name));
    let (_identity, stored): (serde_json::Value, DiffReport) =
        serde_json::from_str(&read("kubeadm-diff.json")).expect("a comparison");

    for mut report in [stored, DiffReport::new(&old, &new)] {
        report.require_acceptance("");
        assert_eq!(report.conclusion(), Conclusion::Failed);
        assert!(report.findings().contains(change));

        report.require_acceptance(&read("kubeadm-changes.diff"));
        assert_eq!(
            report.conclusion(),
            Conclusion::Passed,
            "{}",
            report.findings()
        );
    }
}

#[test]
fn a_change_that_0_4_has_accepted_may_also_appear_in_newer_scenarios() {
    let mut scenarios = expand("- run: [init --known, init]");
    scenarios[1].since = Release::V0_5;
    let old = ["--a=one/etcd:1", "--a=other/etcd:1"].map(wrote_flags);
    let new = ["--a=one/etcd:2", "--a=other/etcd:2"].map(wrote_flags);
    let accepted = report(&scenarios[..1], &old, &new).accept_all().0.to_text();
    let (as_released, _) = accepted.split_once(", set ").expect("a header");

    for (file, new, expected) in [
        (as_released, &new, Conclusion::Passed),
        (
            as_released,
            &["--a=one/etcd:5", "--a=other/etcd:2"].map(wrote_flags),
            Conclusion::Failed,
        ),
        (
            as_released,
            &["--a=one/etcd:2", "--a=other/etcd:5"].map(wrote_flags),
            Conclusion::Failed,
        ),
        (&accepted, &new, Conclusion::Failed),
    ] {
        let mut report = report(&scenarios, &old, new);
        report.require_acceptance(file);
        assert_eq!(report.conclusion(), expected, "{file}");
    }
}

/// The files that a release has accepted depend on the names and sizes.
#[test]
fn the_scenarios_of_earlier_releases_stay_as_they_are() {
    let scenarios = with_expander(|expander| expander.expand_built_in().expect("valid")).concat();

    for (release, expected) in [
        (Release::V0_4, "01f927863b94"),
        (Release::V0_5, "d1a89c2f53d9"),
    ] {
        let files = SUITE_FILES.iter().filter(|(since, _)| *since <= release);
        let count = files.flat_map(|(_, yaml)| expand(yaml)).count();
        let names: Vec<String> = scenarios[..count]
            .iter()
            .filter(|scenario| scenario.since <= release)
            .map(|scenario| format!("{} {}", scenario.name(), scenario.size()))
            .collect();

        assert_eq!(
            &joinder_containers::image::cache_key(&names)[..12],
            expected
        );
    }
}

#[test]
fn changes_in_the_same_scenarios_share_a_block_and_the_widest_is_first() {
    let scenarios = expand("- {run: [init, join], only: [hosts]}\n- run: [reset]");
    let old = vec![wrote_flags("--a=1, --y=1, --z=1"); scenarios.len()];
    let mut new = vec![wrote_flags("--a=1, --y=2, --z=2"); scenarios.len() - 1];
    new.push(wrote_flags("--a=2, --y=1, --z=1"));
    let mut report = report(&scenarios, &old, &new);
    report.repeat_command = "joinder --scenario".into();

    let findings = report.findings();

    let [_, widest, other] = findings.split("### ").collect::<Vec<_>>()[..] else {
        panic!("{findings}");
    };
    assert!(
        widest.starts_with("`kubeadm init`\n\n- the umask is 0\n"),
        "{widest}"
    );
    assert!(widest.contains("--y=2") && widest.contains("--z=2"));
    let id = scenarios.last().expect("reset").id();
    assert!(other.contains("--a=2") && other.contains(&format!("`joinder --scenario {id}`")));
}

#[test]
fn each_variation_says_in_words_what_its_setup_does() {
    let inputs: Inputs = suite::parse(INPUTS).expect("valid");
    let mut variations: Vec<_> = inputs.variations.into_values().flatten().collect();
    for (_, yaml) in SUITE_FILES {
        for suite in suite::parse::<Vec<Suite>>(yaml).expect("valid") {
            variations.extend(suite.with.into_iter().chain(suite.pairs.concat()));
        }
    }

    for variation in variations {
        assert_eq!(
            variation.setup.is_some(),
            variation.given.is_some(),
            "{:?}",
            variation.setup
        );
    }
}

#[test]
fn a_branch_fits_the_release_that_it_follows() {
    for (stamp, has_cluster, advice) in [
        ("1.36.3-5+0123456789abcd", true, None),
        ("1.37.0-alpha.0.5+abc-dirty", true, None),
        ("1.38.0-alpha.0.5+abc", false, None),
        ("1.38.0-alpha.0.5+abc", true, Some("release/latest-1.37")),
        ("1.30.0-alpha.0.9999+abc", true, Some("git fetch --tags")),
        (
            "1.37.1",
            true,
            Some("write v1.37 wherever the command has v1.36"),
        ),
        ("1.37.1", false, None),
        ("1.35.1", false, Some("write v1.35")),
        ("1.31.4", false, Some("has v1.36, without --quick")),
    ] {
        let actual = advise_on_mismatch(
            &stamp.parse().expect("a version"),
            &Version::new(1, 36, 3),
            has_cluster,
        );
        assert_eq!(actual.is_some(), advice.is_some(), "{stamp}");
        assert!(
            actual
                .unwrap_or_default()
                .contains(advice.unwrap_or_default()),
            "{stamp}"
        );
    }
}

#[test]
fn the_pull_of_a_changed_image_belongs_to_that_change() {
    let mut scenarios = expand("- run: [init, join, config images pull]");
    scenarios[2].since = Release::V0_5;
    let [old, new] = ["etcd:1", "etcd:2"].map(|image| {
        let pull = Record {
            runtime_log: format!(r#"msg="PullImage \"{image}\"""#),
            ..printed("")
        };
        [wrote_flags(image), wrote_flags(image), pull]
    });
    let accepted = report(&scenarios[..2], &old, &new).accept_all().0.to_text();
    let (as_released, _) = accepted.split_once(", set ").expect("a header");
    let mut report = report(&scenarios, &old, &new);

    assert_finds(&report, "### ");
    assert_finds(&report, "images that it tries to pull\n-   etcd:1");
    report.require_acceptance(as_released);
    assert_eq!(report.conclusion(), Conclusion::Passed);
}
