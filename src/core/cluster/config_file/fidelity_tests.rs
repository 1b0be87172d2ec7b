//! The test cluster has the same hazards as the user's file, or a warning names the difference.

use std::collections::BTreeSet;
use std::path::Path;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use serde_json::Value;

use super::ConfigFile;
use super::tests::{CLUSTER, INIT, JOIN, translate};
use joinder_diagnosis::{Fact, FactKind};
use joinder_model::workflow::{ClusterSpec, Discovery};

/// So few that settings often share one.
const ADDRESSES: &[&str] = &["192.0.2.11", "192.0.2.12", "192.0.2.100", "0.0.0.0"];
const ENDPOINTS: &[&str] = &[
    "",
    "192.0.2.11:6443",
    "192.0.2.11:8443",
    "192.0.2.100:6443",
    "api.svc.example.com:6443",
    "https://api.example.com",
];
const ETCD_FLAGS: &[(&str, &str)] = &[
    ("log-level", "info"),
    ("name", "oak"),
    ("max-learners", "2"),
    ("listen-metrics-urls", "http://ADDRESS:2381"),
    (
        "listen-client-urls",
        "https://127.0.0.1:2379,https://ADDRESS:2379",
    ),
    ("initial-cluster", "oak=https://ADDRESS:2380"),
];
const API_SERVER_FLAGS: &[(&str, &str)] = &[
    ("advertise-address", "ADDRESS"),
    ("bind-address", "ADDRESS"),
    ("etcd-servers", "https://ADDRESS:2379"),
    ("anonymous-auth", "False"),
    ("cloud-provider", "external"),
    ("cloud-config", "/etc/cloud.conf"),
];
const VERSION: &str = "kubernetesVersion: v1.36.3\n";

prop_compose! {
    fn any_flag(flags: &'static [(&'static str, &'static str)])(
        (name, value) in select(flags),
        address in select(ADDRESSES),
    ) -> String {
        format!("{{name: {name}, value: '{}'}}", value.replace("ADDRESS", address))
    }
}

prop_compose! {
    fn any_file()(
        endpoint in select(ENDPOINTS),
        etcd_tag in select(&["3.5.21-0", "3.6.8-0"][..]),
        etcd_flag in any_flag(ETCD_FLAGS),
        api_server_flag in any_flag(API_SERVER_FLAGS),
        first_node in select(ADDRESSES),
        second_node in select(ADDRESSES),
    ) -> String {
        format!(
            "{CLUSTER}{VERSION}controlPlaneEndpoint: '{endpoint}'
etcd: {{local: {{imageTag: {etcd_tag}, extraArgs: [{etcd_flag}]}}}}
apiServer: {{extraArgs: [{api_server_flag}]}}
{INIT}localAPIEndpoint: {{advertiseAddress: {first_node}}}
{JOIN}controlPlane: {{localAPIEndpoint: {{advertiseAddress: {second_node}}}}}"
        )
    }
}

fn hazards_of(text: &str) -> Vec<Fact> {
    let file = ConfigFile::parse(Path::new("mine.yaml"), text).expect("a valid file");
    file.find_join_hazards()
}

fn kinds_of(hazards: &[Fact]) -> BTreeSet<FactKind> {
    hazards.iter().map(|hazard| hazard.kind).collect()
}

/// Writes what the nodes get as a file again, with the version and the roles that joinder adds itself.
fn file_of_test_cluster(spec: &ClusterSpec) -> String {
    let mut documents = vec![VERSION.to_owned() + spec.kubeadm.as_deref().expect("documents")];
    for patch in spec.nodes.iter().filter_map(|node| node.kubeadm.as_deref()) {
        let mut join: Value = serde_saphyr::from_str(patch).expect("YAML");
        join["controlPlane"]["certificateKey"] = "".into();
        documents.push(join.to_string());
    }
    documents.join("\n---\n")
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_hazard_stays_or_a_warning_says_that_it_is_gone(text in any_file()) {
        let result = translate(&text);
        let before = hazards_of(&text);
        let after = kinds_of(&hazards_of(&file_of_test_cluster(&result.spec)));

        prop_assert!(after.is_subset(&kinds_of(&before)), "a new hazard is among {after:?}");
        let warnings = result.warnings();
        for hazard in &before {
            let warning = warnings.lines().find(|line| line.contains(&hazard.description));
            let is_called_gone = warning.map(|line| line.contains("does not show"));
            prop_assert_eq!(is_called_gone, Some(!after.contains(&hazard.kind)), "{:?}", hazard);
        }

        // Only a list of members can name more machines than the test cluster has. No other flag may get a dead address.
        if !text.contains("etcd-servers") && !text.contains("initial-cluster") {
            result.assert_lacks(&["10.213.7.254"]);
        }
        result.assert_lacks(&["192.0.2.", "example.com"]);
        if after.contains(&FactKind::AnonymousAuthOff) {
            prop_assert_eq!(result.spec.discovery, Discovery::Token);
        }
    }
}
