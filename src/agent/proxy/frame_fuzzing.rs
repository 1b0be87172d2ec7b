//! Gives the proxy arbitrary HTTP/2 frames from both sides. It must end when they have closed their connections.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::time::sleep;

use super::connection::forward_calls;
use super::fault_rules::{CallAction, CallFault, CallStage, FaultRules};
use super::proxied_call::Publisher;
use crate::sys::wait::timeout;

const CLIENT_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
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

/// Runs the proxy with arbitrary bytes from both sides, and asserts that it ends after they have closed their connections.
///
/// The first byte of `input` selects a fault, and the second says how many of the following bytes kubeadm sends. etcd sends the
/// rest.
pub(crate) fn check_proxy_frames(input: &[u8]) {
    let &[fault_byte, kubeadm_length, ref frames @ ..] = input else {
        return;
    };
    let (kubeadm_frames, from_etcd) =
        frames.split_at(frames.len().min(usize::from(kubeadm_length)));
    let from_kubeadm = [CLIENT_PREFACE, kubeadm_frames].concat();

    // The indexes after the last fault select none.
    let fault_index = usize::from(fault_byte % FAULT_CHOICES);
    let rules = rules_with(FAULTS.get(fault_index).copied());

    let (kubeadm, to_kubeadm) = duplex(BUFFER_BYTES);
    let (etcd, to_etcd) = duplex(BUFFER_BYTES);
    let ignore_reports: Publisher = Arc::new(drop);

    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime");
    let (ended, (), ()) = runtime.block_on(async {
        tokio::join!(
            timeout(
                PROXY_TIMEOUT,
                forward_calls(
                    to_kubeadm,
                    to_etcd,
                    "10.0.0.2:2379",
                    &rules,
                    &ignore_reports
                )
            ),
            send_and_close(kubeadm, &from_kubeadm, Duration::ZERO),
            send_and_close(etcd, from_etcd, ANSWER_DELAY),
        )
    });
    assert!(ended.is_ok(), "the proxy outlives both connections");
}

/// Fault rules that apply this action to the first `MemberAdd`; no rules for `None`.
fn rules_with(fault: Option<CallAction>) -> FaultRules {
    let rules = FaultRules::default();
    if let Some(action) = fault {
        rules.add(CallFault {
            key: "f".into(),
            id: "f".into(),
            method: "MemberAdd".into(),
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
    // the proxy may have closed it, which is a valid answer to invalid frames
    let _ = connection.write_all(frames).await;
    sleep(CLOSE_DELAY).await;
}
