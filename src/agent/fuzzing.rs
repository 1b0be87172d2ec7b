//! Gives arbitrary bytes to the agent's parsers. `crate::fuzzing` lists all such checks.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::protocol::{Reply, Request};
pub(crate) use super::proxy::fuzzing::check_proxy_frames;
use super::{client, etcd, etcd_log, kubelet_log};
use crate::event::upstream::etcd::{Alarm, Refusal, Rules};

pub(crate) fn check_protocol(input: &[u8]) {
    client::apply(input, &mut Vec::new(), &client::Calls::default());

    for line in input.split(|byte| *byte == b'\n') {
        assert_can_be_passed_on::<Request>(line);
        assert_can_be_passed_on::<Reply>(line);
    }
}

fn assert_can_be_passed_on<Message: Serialize + DeserializeOwned>(line: &[u8]) {
    let Ok(message) = serde_json::from_slice::<Message>(line) else {
        return;
    };

    let written = serde_json::to_string(&message).expect("a message that was read can be written");
    assert!(!written.contains('\n'), "a message is one line");
    assert!(
        serde_json::from_str::<Message>(&written).is_ok(),
        "{written} cannot be read again"
    );
}

pub(crate) fn check_etcd_output(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    etcd::metrics(&text);

    for line in text.lines() {
        etcd_log::notice(line);
        kubelet_log::about_the_certificate(line);
        Alarm::of(line);
        drop(Rules::of(line));
        if let Some(refusal) = Refusal::in_text(line) {
            assert!(line.contains(refusal.text()));
        }
    }
}
