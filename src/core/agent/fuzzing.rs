//! Gives arbitrary bytes to the agent's parsers. `joinder::fuzzing` lists all such checks.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::protocol::{Reply, Request};
pub use super::proxy::frame_fuzzing::check_proxy_frames;
use super::reply_router::{ReplyDecoder, ReplyRouter};
use super::{etcd, etcd_log, kubelet_log};
use joinder_model::event::upstream::etcd::{Alarm, EtcdRules, Refusal};

/// Checks that no input makes the protocol's parsers panic, and that each message that they accept can be written and read again.
pub fn check_protocol(input: &[u8]) {
    ReplyDecoder::new(ReplyRouter::default()).feed(input);

    for line in input.split(|byte| *byte == b'\n') {
        assert_round_trips::<Request>(line);
        assert_round_trips::<Reply>(line);
    }
}

/// If `line` is a valid message, asserts that it is written as one line, which can be read again.
fn assert_round_trips<Message: Serialize + DeserializeOwned>(line: &[u8]) {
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

/// Checks that no input makes the parsers of etcd's metrics, log and errors, or of the kubelet's log, panic.
pub fn check_etcd_output(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    etcd::parse_metrics(&text);

    for line in text.lines() {
        etcd_log::parse_line(line);
        kubelet_log::certificate_message(line);
        Alarm::parse(line);
        drop(EtcdRules::for_version(line));
        if let Some(refusal) = Refusal::find_in(line) {
            assert!(line.contains(refusal.message_part()));
        }
    }
}
