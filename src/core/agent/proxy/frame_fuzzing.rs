//! Gives the proxy arbitrary HTTP/2 frames from both sides. It must end when they have closed their connections.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::time::sleep;

use super::connection::forward_calls;
use super::fault_rules::{CallAction, CallFault, CallStage, FaultRules};
use super::proxied_call::ProxyState;
use joinder_system::wait::timeout;

const CLIENT_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Only appears in reports; nothing connects to it.
const ETCD_ENDPOINT: &str = "10.0.0.2:2379";
const FAULT_NAME: &str = "f";
const BUFFER_BYTES: usize = 1 << 20;
/// All times are virtual.
const ANSWER_DELAY: Duration = Duration::from_secs(1);
const CLOSE_DELAY: Duration = Duration::from_secs(5);
const PROXY_TIMEOUT: Duration = Duration::from_mins(10);

/// More than there are faults, so that some inputs have none.
const FAULT_CHOICES: u8 = 8;
const FAULTS: [CallAction; 5] = [
    CallAction::DropAnswer,
    CallAction::Refuse,
    CallAction::Delay { millis: 500 },
    CallAction::Hold {
        stage: CallStage::Request,
    },
    CallAction::Hold {
        stage: CallStage::Answer,
    },
];

/// A fuzz target: feeds the proxy arbitrary bytes as HTTP/2 frames from kubeadm and from etcd, and asserts that it ends after both
/// have closed their connections.
///
/// The first byte of `input` selects a fault, and the second says how many of the following bytes kubeadm sends. etcd sends the
/// rest.
pub fn check_proxy_frames(input: &[u8]) {
    let &[fault_byte, kubeadm_length, ref frames @ ..] = input else {
        return;
    };
    let kubeadm_length = usize::from(kubeadm_length).min(frames.len());
    let (kubeadm_frames, etcd_frames) = frames.split_at(kubeadm_length);
    let faults = choose_faults(fault_byte);

    // The clock is virtual, so that delays take no real time.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    let has_ended = runtime.block_on(proxy_ends(kubeadm_frames, etcd_frames, &faults));
    assert!(has_ended, "the proxy outlives both connections");
}

/// Runs the proxy between a fake kubeadm and a fake etcd, which each send their frames and then close their connection. Returns
/// whether the proxy ends within [`PROXY_TIMEOUT`].
async fn proxy_ends(kubeadm_frames: &[u8], etcd_frames: &[u8], faults: &FaultRules) -> bool {
    let (kubeadm, proxy_to_kubeadm) = duplex(BUFFER_BYTES);
    let (etcd, proxy_to_etcd) = duplex(BUFFER_BYTES);
    let state = ProxyState {
        traffic: Arc::default(),
        faults: faults.clone(),
        publish: Arc::new(|_ignored_report| {}),
    };
    let proxy = forward_calls(proxy_to_kubeadm, proxy_to_etcd, ETCD_ENDPOINT, &state);

    // An HTTP/2 client begins with a fixed preface.
    let kubeadm_bytes = [CLIENT_PREFACE, kubeadm_frames].concat();
    let fake_kubeadm = send_and_close(kubeadm, &kubeadm_bytes, Duration::ZERO);
    let fake_etcd = send_and_close(etcd, etcd_frames, ANSWER_DELAY);

    let (result, (), ()) = tokio::join!(timeout(PROXY_TIMEOUT, proxy), fake_kubeadm, fake_etcd);
    result.is_ok()
}

/// Lets a byte of the fuzzer's input choose which of the [`FAULTS`], if any, disturbs the first `MemberAdd` to any member.
fn choose_faults(byte: u8) -> FaultRules {
    let rules = FaultRules::default();

    // There are more choices than faults, so that some inputs have no fault.
    let choice = usize::from(byte % FAULT_CHOICES);
    if let Some(&action) = FAULTS.get(choice) {
        rules.add(CallFault {
            key: FAULT_NAME.into(),
            id: FAULT_NAME.into(),
            method: "MemberAdd".into(),
            // Calls are counted from the start, and to any endpoint.
            since: None,
            endpoints: Vec::new(),
            nth: 1,
            times: 1,
            action,
        });
    }
    rules
}

async fn send_and_close(mut connection: DuplexStream, frames: &[u8], delay: Duration) {
    sleep(delay).await;
    // The proxy may have closed the connection, which is a valid answer to invalid frames.
    let _ = connection.write_all(frames).await;
    sleep(CLOSE_DELAY).await;
}
