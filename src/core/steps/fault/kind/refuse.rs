//! `refuse`: a call does not reach its server.

use std::num::NonZeroU32;
use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::fault::{CallDisturbance, CheckContext, FaultAction, describe_calls};
use joinder_agent::CallAction;
use joinder_model::event::Server;
use joinder_model::workflow::{Findings, KeyPath};

const GRPC_ERRORS: RangeInclusive<u16> = 1..=16;
const HTTP_ERRORS: RangeInclusive<u16> = 400..=599;

/// Refuses a call before etcd or the API server sees it.
///
/// ```yaml
/// - name: join
///   join: {nodes: cp2}
///   faults:
///   - {id: refused, on: {call: MemberAdd}, do: {refuse: {times: 3}}}
///   - {id: busy, on: {call: patch nodes}, do: {refuse: {status: 503}}}
///   - {id: away, on: {call: list pods}, do: {refuse: {connection: true}}, until: 3s}
/// ```
///
/// kubeadm gets the error immediately.
#[derive(Clone, Debug, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Refuse {
    /// How many calls, including the one that triggers the fault. Default: 1.
    pub times: Option<NonZeroU32>,
    /// The error, as a code of gRPC for etcd, by default 14 (`Unavailable`); or of HTTP for the API server, by default 500.
    pub status: Option<u16>,
    /// Instead of a response, the call's connection breaks. Until the fault ends, each connection of this kubeadm to etcd, or to the API
    /// server, gets "connection refused".
    #[serde(default, rename = "connection")]
    pub refuses_connections: bool,
}

impl FaultAction for Refuse {
    fn describe(&self) -> String {
        if self.refuses_connections {
            return "refuse connections".to_owned();
        }

        let calls = describe_calls(self.times());
        match self.status {
            Some(status) => format!("refuse {calls} with {status}"),
            None => format!("refuse {calls}"),
        }
    }

    fn check(&self, context: &CheckContext<'_>, findings: &mut Findings<'_>) {
        if self.refuses_connections && (self.times.is_some() || self.status.is_some()) {
            findings.report_with_help(
                &context.path.key("connection"),
                "refused connections have no `status` and no `times`",
                "remove them; the fault's `until` says for how long connections are refused",
            );
            return;
        }

        // etcd and the API server have different error codes. The call that triggers the fault says which one is
        // meant.
        if let Some(status) = self.status
            && let Some(server) = context.fault.on.called_server()
        {
            check_server_has_error_code(server, status, &context.path.key("status"), findings);
        }
    }

    fn call_disturbance(&self) -> Option<CallDisturbance> {
        let action = if self.refuses_connections {
            CallAction::RefuseConnections
        } else if let Some(status) = self.status {
            CallAction::RefuseWith { status }
        } else {
            CallAction::Refuse
        };
        Some(CallDisturbance {
            action,
            times: self.times(),
        })
    }
}

impl Refuse {
    fn times(&self) -> u32 {
        self.times.map_or(1, NonZeroU32::get)
    }
}

/// Reports a `status` that is not an error code in the protocol of `server`.
fn check_server_has_error_code(
    server: Server,
    status: u16,
    path: &KeyPath,
    findings: &mut Findings<'_>,
) {
    let (error_codes, protocol) = match server {
        Server::Etcd => (GRPC_ERRORS, "gRPC"),
        Server::ApiServer => (HTTP_ERRORS, "HTTP"),
    };
    if !error_codes.contains(&status) {
        findings.report_with_help(
            path,
            format!("{status} is not an error of {server}"),
            format!(
                "use a code of {protocol}, from {} to {}",
                error_codes.start(),
                error_codes.end()
            ),
        );
    }
}
