//! An agent for dry runs: it does nothing, reports each command, and answers as if the command had succeeded.

use http::StatusCode;

use super::protocol::{Call, CallResult, Reply, Request};

/// Answers one request line as an agent would if everything succeeded, but executes nothing. A command is passed to `on_command`
/// instead of being run. Returns the reply as a JSON line, or an empty string if the request gets no reply.
pub fn dry_run_reply(request: &str, on_command: impl FnOnce(&[String])) -> String {
    let Ok(Request { id, call }) = serde_json::from_str(request) else {
        return String::new();
    };
    if let Call::Run { argv, .. } = &call {
        on_command(argv);
    }

    match pretend_success(&call) {
        Some(result) => serde_json::to_string(&Reply { id, result }).unwrap_or_default() + "\n",
        None => String::new(),
    }
}

/// Makes up the result of a successful call in an empty cluster. Returns `None` if the call gets no reply.
fn pretend_success(call: &Call) -> Option<CallResult> {
    let result = match call {
        Call::Hello => CallResult::hello(),
        Call::Run { .. } => CallResult::Exited {
            code: Some(0),
            signal: None,
        },
        Call::ApiGet { path, .. } if path == "/api/v1/nodes" => CallResult::HttpResponse {
            status: StatusCode::OK.as_u16(),
            body: r#"{"items":[]}"#.into(),
        },
        Call::ApiGet { .. } => CallResult::HttpResponse {
            status: StatusCode::OK.as_u16(),
            body: String::new(),
        },
        // With an empty list, no member has to be removed or waited for.
        Call::Members { .. } => CallResult::Members {
            members: Vec::new(),
        },
        // Samplers, clients and proxies run until they are cancelled, and a cancellation itself gets no reply.
        Call::SampleEtcd { .. }
        | Call::SampleNode(_)
        | Call::Load { .. }
        | Call::ListRegularly { .. }
        | Call::WriteMarkers { .. }
        | Call::RunWatcher { .. }
        | Call::Proxy { .. }
        | Call::Cancel { .. } => return None,
        _ => CallResult::Done,
    };
    Some(result)
}
