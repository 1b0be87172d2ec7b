//! Which differences make one change.

use super::*;

/// Each file is YAML without its line `kind`.
pub(super) fn wrote_files(files: &[(&str, &str)]) -> Record {
    let mut record = printed("");
    for (path, yaml) in files {
        record
            .after
            .extend(wrote(path, &format!("kind: A\n{yaml}")).after);
    }
    record
}

fn kubeconfig(user: &str, field: &str, value: &str) -> String {
    format!(
        "users: [{{name: '{user}', user: {{client-certificate-data: {{{field}: '{value}'}}}}}}]"
    )
}

fn credentials(leaf: &str, authority: &str) -> Record {
    let mut record = wrote_files(&[
        ("/admin.conf", &kubeconfig("admin", "keyUsage", leaf)),
        (
            "/kubelet.conf",
            &kubeconfig("system:node:a.test", "keyUsage", leaf),
        ),
        ("/ca.crt", &format!("keyUsage: {authority}")),
    ]);
    for index in 0..9 {
        let path = format!("/pki/leaf-{index}.crt");
        record
            .after
            .extend(wrote_files(&[(&path, &format!("keyUsage: {leaf}"))]).after);
    }
    record
}

fn report_of_lost_usage() -> DiffReport {
    report_of(
        "init",
        credentials(
            "Signature, Key Encipherment",
            "Signature, Key Encipherment, Key Cert",
        ),
        credentials("Signature", "Signature, Key Cert"),
    )
}

#[test]
fn an_edit_of_all_certificates_is_one_change_that_lists_each_file() {
    let report = report_of_lost_usage();

    assert_eq!(report.changes.len(), 1, "{}", report.findings());
    for file in ["/admin.conf", "/kubelet.conf", "/ca.crt", "/pki/leaf-8.crt"] {
        assert_finds(&report, file);
    }
}

#[test]
fn a_setting_is_one_change_in_each_component_and_wherever_it_is_embedded() {
    let manifests = |flag: &str| {
        let [first, second] = ["etcd", "scheduler"]
            .map(|name| format!("containers: [{{name: {name}, args: [{flag}]}}]"));
        wrote_files(&[("/etcd.yaml", &first), ("/scheduler.yaml", &second)])
    };
    let names = |prefix: &str, user: &str| {
        let kubeconfig = format!(
            "users: [{{name: '{user}', token: a}}]\ncontexts: [{{name: '{user}@b', user: a}}]"
        );
        wrote_files(&[
            ("/peer.crt", &format!("commonName: {prefix}peer")),
            ("/server.crt", &format!("commonName: {prefix}server")),
            ("/kubelet.conf", &kubeconfig),
        ])
    };
    let kubelet = |count: u8| {
        let config_map = format!("data:\n  config.conf: |\n    kind: B\n    maxPods: {count}\n");
        wrote_files(&[
            ("/config.yaml", &format!("maxPods: {count}")),
            ("/object", &config_map),
            ("/both", &format!("---\nkind: Kubelet\nmaxPods: {count}")),
        ])
    };

    for (old, new) in [
        (manifests("--v=1"), manifests("--v=2")),
        (kubelet(1), kubelet(2)),
        (names("", "system:node:a"), names("own-", "system:node:a")),
        (names("", "system:node:a"), names("", "default-auth")),
    ] {
        let report = report_of("init", old, new);
        assert_eq!(report.changes.len(), 1, "{}", report.findings());
    }
}

#[test]
fn different_edits_stay_apart() {
    let of_users = |first: &str, second: &str| {
        wrote_files(&[
            ("/a.conf", &kubeconfig("a", "organizations", first)),
            ("/b.conf", &kubeconfig("b", "organizations", second)),
        ])
    };
    let in_one_file = |template: &str| {
        ["1", "2"].map(|value| wrote_files(&[("/a", &template.replace('%', value))]))
    };

    for [old, new] in [
        [of_users("admins", "nodes"), of_users("masters", "workers")],
        [credentials("1h", "9h"), credentials("2h", "8h")],
        [[0o644, 0o600], [0o600, 0o644]]
            .map(|[first, second]| wrote_with_modes(&[("ca.crt", first), ("etcd.yaml", second)])),
        in_one_file("liveness: {port: %}\nreadiness: {port: %}"),
        in_one_file("env: [{name: A, value: %}, {name: B, value: %}]"),
        in_one_file("command: [--a=%, --b=%]"),
        in_one_file("image: a.test/etcd:%\nreplicas: %"),
    ] {
        let report = report_of("init", old, new);
        assert_eq!(report.changes.len(), 2, "{}", report.findings());
    }
}

#[test]
fn a_new_tag_is_one_change_also_where_it_is_printed_with_another() {
    let scenarios = expand("- {run: [init, config images list, upgrade plan], output: true}");
    let [old, new] = [("3.7.0", "1.14"), ("3.7.3", "1.15")].map(|(etcd, dns)| {
        [
            wrote_files(&[
                ("/etcd.yaml", &format!("image: a.test/etcd:{etcd}")),
                ("/dns.yaml", &format!("spec: {{image: a.test/dns:{dns}}}")),
            ]),
            printed(&format!("b.test/etcd:{etcd}\nb.test/dns:{dns}\n")),
            printed(&format!("etcd {etcd}, dns {dns}, port 13.7.0\n")),
        ]
    });

    let report = report(&scenarios, &old, &new);

    assert_eq!(report.changes.len(), 2, "{}", report.findings());
    assert_eq!(report.findings().matches("\n| ").count(), 3);
}

#[test]
fn a_new_item_of_a_list_is_one_change_that_shows_all_its_fields() {
    let old = wrote_files(&[("/a", "volumes: [{name: a}]\nmounts: [{name: a}]")]);
    let new = wrote_files(&[(
        "/a",
        "volumes: [{name: a}, {name: b, path: /from, type: File}]\nmounts: [{name: a}, {name: b, path: /to}]",
    )]);

    let report = report_of("init", old, new);

    assert_eq!(report.changes.len(), 1, "{}", report.findings());
    assert_finds(&report, "volumes[b].type: File");
    assert!(report.findings().contains("| `mounts[b]` is new"));
}

#[test]
fn an_error_is_one_change_in_all_commands() {
    let scenarios = expand("- run: [init, join, upgrade node]");
    let errors = |cause: &str| {
        [
            "error execution phase certs: ",
            "could not load the settings: ",
            "",
        ]
        .map(|context| failed("1", &format!("error: {context}{cause}")))
    };
    let refused = errors("your configuration file uses an old version of the API; migrate it");
    let warned = [(); 3].map(|()| failed("0", "\t[WARNING FileExisting-getent]: not found"));

    for (old, new) in [
        (errors("invalid port 1"), errors("number 1 is too large")),
        ([""; 3].map(printed), refused),
        ([""; 3].map(printed), errors("invalid port")),
        ([""; 3].map(printed), warned),
    ] {
        let report = report(&scenarios, &old, &new);
        assert_eq!(report.changes.len(), 1, "{}", report.findings());
    }

    let unknown_flags =
        ["a", "b", "c"].map(|name| failed("1", &format!("error: unknown flag: --{name}")));
    let report = report(&scenarios, &[""; 3].map(printed), &unknown_flags);
    assert_eq!(report.changes.len(), 3, "{}", report.findings());
}

#[test]
fn versions_that_follow_the_minor_version_of_the_build_are_no_change() {
    let scenario = expand("- {run: [upgrade plan], output: true}").remove(0);
    let observe = |minor: u64, dns: &str| {
        let text = format!(
            "newest: v1.{minor}.98\nfrom 1.{}.99\nfixed v1.36\ndns {dns}\n",
            minor - 1
        );
        let observation =
            Observer::new(Version::new(1, minor, 0)).observe(&scenario, &printed(&text));
        BuildResults {
            observations: [(scenario.name(), observation)].into(),
            ..BuildResults::default()
        }
    };

    let same = DiffReport::new(&observe(37, "v1.14"), &observe(38, "v1.14"));
    assert_eq!(same.findings(), "");
    let other = DiffReport::new(&observe(37, "v1.14"), &observe(38, "v1.15"));
    assert_finds(&other, "-   dns v1.14\n+   dns v1.15\n");
}

/// What joinder 0.5 has written for [`report_of_lost_usage`], without the diffs.
const ACCEPTED_WITH_0_5: &str = "# Agreed in the review.

@@ 90b1e79d07ef @@ in 1 of the scenarios, set f53247b4
# scenario f53247b4 is kubeadm init

@@ 77f8745dcaee @@ in 1 of the scenarios, set f53247b4
# scenario f53247b4 is kubeadm init

@@ 1718f8201e27 @@ in 1 of the scenarios, set f53247b4
# scenario f53247b4 is kubeadm init
";

#[test]
fn a_merged_change_is_accepted_by_all_the_blocks_that_0_5_had_for_it() {
    let mut report = report_of_lost_usage();

    report.require_acceptance(ACCEPTED_WITH_0_5);
    assert_eq!(report.conclusion(), Conclusion::Passed);
    assert_eq!(report.accept_all().0.to_text(), ACCEPTED_WITH_0_5);

    for block in ACCEPTED_WITH_0_5
        .lines()
        .filter(|line| line.starts_with("@@"))
    {
        report.require_acceptance(&ACCEPTED_WITH_0_5.replace(block, ""));
        assert_eq!(report.conclusion(), Conclusion::Failed, "{block}");
    }
}

#[test]
fn a_block_covers_newer_scenarios_only_if_an_earlier_release_has_written_it() {
    let mut scenarios = expand("- run: [init, init --new]");
    scenarios[1].since = Release::V0_6;
    let old = [(); 2].map(|()| {
        credentials(
            "Signature, Key Encipherment",
            "Signature, Key Encipherment, Key Cert",
        )
    });
    let same = credentials("Signature", "Signature, Key Cert");
    let other = credentials("Key Encipherment", "Signature, Key Cert");
    let accepted_today = report_of_lost_usage().accept_all().0.to_text();

    for (file, in_newer, expected) in [
        (ACCEPTED_WITH_0_5, &same, Conclusion::Passed),
        (ACCEPTED_WITH_0_5, &other, Conclusion::Failed),
        (&accepted_today, &same, Conclusion::Failed),
    ] {
        let mut report = report(&scenarios, &old, &[same.clone(), in_newer.clone()]);
        report.require_acceptance(file);
        assert_eq!(report.conclusion(), expected, "{file}");
    }
}

#[test]
fn files_that_are_no_longer_written_are_one_change_if_they_only_appear_together() {
    let scenarios = expand(
        "- run: [upgrade apply, upgrade node, upgrade node --dry-run, upgrade apply phase etcd]",
    );
    let write =
        |paths: &[&str]| wrote_files(&paths.iter().map(|path| (*path, "")).collect::<Vec<_>>());
    let old = [
        write(&["/flags", "/node", "/backup"]),
        write(&["/flags", "/node"]),
        write(&["/dry/flags"]),
        write(&["/backup"]),
    ];
    let new = [write(&[]), write(&[]), write(&["/dry/etcd"]), write(&[])];

    let report = report(&scenarios, &old, &new);

    assert_eq!(report.changes.len(), 3, "{}", report.findings());
    assert_finds(&report, "  /dry/flags, /flags, /node\n");
}

#[test]
fn a_new_check_is_one_change_whether_it_is_ignored_or_not() {
    let check = |severity| failed("1", &format!("\t[{severity} Port-2379]: in use"));
    let report = report(
        &expand("- run: [init, init --ignore-preflight-errors=Port-2379]"),
        &[failed("1", ""), failed("1", "")],
        &[check("ERROR"), check("WARNING")],
    );

    assert_eq!(report.changes.len(), 1, "{}", report.findings());
}

#[test]
fn a_new_part_of_a_printed_diff_is_one_change() {
    let report = report(
        &expand("- {run: [upgrade diff], output: true}"),
        &[printed("--- a.yaml\n+ b\n")],
        &[printed("--- a.yaml\n+ b\n--- etcd.yaml\n+ c\n")],
    );

    assert_eq!(report.changes.len(), 1, "{}", report.findings());
}

#[test]
fn the_outputs_of_two_commands_and_a_rare_action_are_changes_of_their_own() {
    let outputs = report(
        &expand("- {run: [upgrade diff, upgrade plan], output: true}"),
        &["a\n", "b\n"].map(printed),
        &["c\n", "d\n"].map(printed),
    );
    assert_eq!(outputs.changes.len(), 2, "{}", outputs.findings());

    let scenarios = expand("- {run: [upgrade node], vary: [hosts]}");
    let mut old = vec![wrote("/flags", ""); scenarios.len()];
    old[0].after.extend(wrote("/backup", "").after);
    let actions = report(&scenarios, &old, &vec![printed(""); scenarios.len()]);
    assert_eq!(actions.changes.len(), 2, "{}", actions.findings());
}

#[test]
fn a_part_of_an_accepted_change_does_not_spread_to_the_scenarios_of_another_part() {
    let scenarios = expand("- run: [init, init --a]");
    let old = [(); 2].map(|()| wrote_files(&[("/a", "b: c")]));
    let volume = wrote_files(&[("/a", "b: c\nvolumes: [{name: b}]")]);
    let mounted = wrote_files(&[("/a", "b: c\nvolumes: [{name: b}]\nmounts: [{name: b}]")]);
    let mut accepted = report(&scenarios, &old, &[mounted.clone(), volume]);
    let mut spread = report(&scenarios, &old, &[mounted.clone(), mounted]);

    spread.require_acceptance(&accepted.accept_all().0.to_text());

    assert_eq!(spread.conclusion(), Conclusion::Failed);
}

#[test]
fn a_new_flag_that_0_5_has_accepted_may_have_the_address_of_a_newer_scenario() {
    let mut scenarios = expand("- run: [init, init --new]");
    scenarios[1].since = Release::V0_6;
    let old = ["--a", "--a"].map(wrote_flags);
    let new = ["--a, --bind=192.0.2.10", "--a, --bind=198.51.100.10"].map(wrote_flags);
    let mut report = report(&scenarios, &old, &new);
    let header = report.changes[0]
        .list_header_sets()
        .pop()
        .expect("those of 0.5");

    report.require_acceptance(&header.first().expect("a header").to_string());

    assert_eq!(report.conclusion(), Conclusion::Passed);
}

#[test]
fn a_new_check_is_one_change_also_where_others_are_gone() {
    let warn = |names: &[&str]| {
        let lines: Vec<String> = names
            .iter()
            .map(|name| format!("\t[WARNING {name}]: failed"))
            .collect();
        failed("0", &lines.join("\n"))
    };
    let ports = ["Port-2379", "Port-2380"];

    let report = report(
        &expand("- run: [init, join, join --a]"),
        &[warn(&[]), warn(&ports), warn(&ports)],
        &[warn(&["getent"]), warn(&[]), warn(&["getent"])],
    );

    assert_eq!(report.changes.len(), 2, "{}", report.findings());
    assert_finds(&report, "+   WARNING getent");
    assert!(
        report
            .findings()
            .contains("`WARNING Port-2379, WARNING Port-2380` is gone")
    );
}

#[test]
fn a_node_that_is_no_longer_patched_is_one_change_whatever_its_name_is() {
    let patch = |name| {
        let request = json!({
            "verb": "patch", "userAgent": "kubeadm", "responseStatus": {"code": 200}, "objectRef": {"resource": "nodes", "name": name},
        });
        Record {
            requests: request.to_string(),
            ..printed("")
        }
    };

    let report = report(
        &expand("- run: [init, join]"),
        &["a", "b"].map(patch),
        &[""; 2].map(printed),
    );

    assert_eq!(report.changes.len(), 1, "{}", report.findings());
}
