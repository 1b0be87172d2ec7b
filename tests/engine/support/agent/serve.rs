//! The agent's process: it reads requests, and writes replies.

use std::collections::HashMap;

use async_trait::async_trait;
use joinder::agent::{Call, Reply, Request};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::calls::CallHandler;
use super::nodes::Nodes;
use crate::support::engine::{FakeProcess, FakeProgram};

#[async_trait]
impl FakeProgram for Nodes {
    async fn run(&self, process: FakeProcess) -> i64 {
        assert_eq!(
            process.argv,
            [
                joinder::agent::PROGRAM_PATH,
                joinder::agent::SUBCOMMAND,
                "--patience",
                "1"
            ]
        );
        if self.lock().mute.contains(&process.container) {
            std::future::pending::<()>().await;
        }

        let (sender, mut replies) = mpsc::unbounded_channel::<Reply>();
        let mut output = process.output;
        let write_replies = async move {
            while let Some(reply) = replies.recv().await {
                let line = serde_json::to_string(&reply).expect("JSON") + "\n";
                if output.write_all(line.as_bytes()).await.is_err() {
                    break;
                }
            }
        };
        let handle_requests = async {
            let mut lines = BufReader::new(process.input).lines();
            let mut calls = JoinSet::new();
            let mut stops: HashMap<u64, CancellationToken> = HashMap::new();
            while let Ok(Some(line)) = lines.next_line().await {
                let Request { id, call } = serde_json::from_str(&line).expect("a request");
                if let Call::Cancel {
                    call_id: cancelled_id,
                } = call
                {
                    if let Some(stop) = stops.get(&cancelled_id) {
                        stop.cancel();
                    }
                    continue;
                }
                let stop = stops.entry(id).or_default().clone();
                let handler = CallHandler {
                    nodes: self.clone(),
                    node: process.container.clone(),
                    address: process.address,
                    id,
                    replies: sender.clone(),
                    stop,
                };
                calls.spawn(async move { handler.handle(call).await });
            }
        };

        tokio::select! {
            () = write_replies => {}
            () = handle_requests => {}
        }
        0
    }
}
