//! Splits an agent's output into replies, and passes each to the call that it belongs to.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use tokio::sync::mpsc;

use super::protocol::{CallResult, NO_CALL_ID, Reply};
use joinder_system::lock;

/// The longest line that is accepted from an agent, since a node may be hostile. A list of all pods of a large cluster has
/// several megabytes.
pub const MAX_LINE_BYTES: usize = 64 << 20;

/// The beginning of each request and reply, up to the id of its call.
const ID_PREFIX: &str = r#"{"id":"#;

/// The open calls of one connection. Clones share them.
#[derive(Clone, Default)]
pub struct ReplyRouter {
    routes: Arc<Mutex<Routes>>,
}

#[derive(Default)]
struct Routes {
    callers: HashMap<u64, mpsc::UnboundedSender<CallResult>>,
    /// Why the connection has ended; the first reason is kept.
    close_reason: Option<String>,
    /// Why the last line that belongs to no call could not be read.
    stray_line_error: Option<String>,
}

impl ReplyRouter {
    /// Registers a new call, and returns the channel on which its replies will arrive. If the connection has ended, that channel is
    /// closed already.
    pub fn open_call(&self, id: u64) -> mpsc::UnboundedReceiver<CallResult> {
        let (sender, receiver) = mpsc::unbounded_channel();
        let mut routes = lock(&self.routes);
        if routes.close_reason.is_none() {
            routes.callers.insert(id, sender);
        }
        receiver
    }

    /// Forgets a call, and returns whether it was still open.
    pub fn remove_call(&self, id: u64) -> bool {
        lock(&self.routes).callers.remove(&id).is_some()
    }

    /// Ends all open calls, because the connection has ended for this `reason`. If the agent has written an unreadable
    /// line that belongs to no call, that error is appended to the reason. If this is called again, the first reason is
    /// kept.
    pub fn close(&self, reason: &str) {
        let reason = reason.trim();
        let mut routes = lock(&self.routes);
        let full_reason = match routes.stray_line_error.take() {
            Some(line_error) if reason.is_empty() => line_error,
            Some(line_error) => format!("{reason}; {line_error}"),
            None => reason.to_owned(),
        };

        routes.close_reason.get_or_insert(full_reason);
        // Dropping the senders closes the callers' channels.
        routes.callers.clear();
    }

    pub fn close_reason(&self) -> Option<String> {
        lock(&self.routes).close_reason.clone()
    }

    fn route_line(&self, line: &[u8]) {
        match serde_json::from_slice::<Reply>(line) {
            Ok(reply) => self.deliver(reply),
            Err(error) => self.report_unreadable(line, &error),
        }
    }

    /// Passes a reply to its call, if that is still open. The call is forgotten after its last reply, or if nobody reads its
    /// replies any more.
    fn deliver(&self, reply: Reply) {
        let id = identify_call_of(&reply);
        let is_last = reply.result.is_last();

        let mut routes = lock(&self.routes);
        let Some(caller) = routes.callers.get(&id) else {
            return;
        };
        let is_abandoned = caller.send(reply.result).is_err();
        if is_last || is_abandoned {
            routes.callers.remove(&id);
        }
    }

    /// Handles a line of the agent that is no valid reply. If it contains the id of an open call, that call gets an
    /// error. Otherwise the error is kept, to be reported when the connection ends.
    fn report_unreadable(&self, line: &[u8], error: &serde_json::Error) {
        let reason = format!("cannot read a reply of the agent: {error}");
        let id = find_call_id(&String::from_utf8_lossy(line));

        let mut routes = lock(&self.routes);
        if let Some(id) = id
            && let Some(caller) = routes.callers.get(&id)
        {
            // The call stays open, because the agent may still be running it.
            let _ = caller.send(CallResult::Failed { reason });
        } else {
            routes.stray_line_error = Some(reason);
        }
    }
}

/// Assembles lines from the agent's standard output.
///
/// tokio-util's `LinesCodec` discards a line that is too long or not UTF-8, and with it the id of the call that has to fail.
pub struct ReplyDecoder {
    router: ReplyRouter,
    line: Vec<u8>,
}

impl ReplyDecoder {
    pub fn new(router: ReplyRouter) -> Self {
        Self {
            router,
            line: Vec::new(),
        }
    }

    /// Takes the next bytes of the agent's standard output, and routes each line that they complete to its call.
    pub fn feed(&mut self, bytes: &[u8]) {
        for &byte in bytes {
            if byte == b'\n' {
                self.router.route_line(&self.line);
                self.line.clear();
            } else if self.line.len() < MAX_LINE_BYTES {
                // Bytes beyond the limit are dropped. The line is then no valid JSON, and its call fails.
                self.line.push(byte);
            }
        }
    }
}

/// The id of the call that a reply belongs to.
fn identify_call_of(reply: &Reply) -> u64 {
    match &reply.result {
        // An agent that cannot read a request does not know its id, but quotes the request.
        CallResult::Failed { reason } if reply.id == NO_CALL_ID => {
            find_call_id(reason).unwrap_or(NO_CALL_ID)
        }
        _ => reply.id,
    }
}

/// The id of the first request or reply in a text, which need not be valid JSON: 7 for `…{"id":7,"call":…`.
fn find_call_id(text: &str) -> Option<u64> {
    let (_, rest) = text.split_once(ID_PREFIX)?;
    let digits = rest
        .trim_start()
        .split(|c: char| !c.is_ascii_digit())
        .next()?;
    digits.parse().ok()
}
