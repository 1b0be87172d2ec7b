//! Passes a call to the module that executes it, and sends its last reply.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use nix::sys::signal::Signal;
use thiserror::Error;
use tokio_util::sync::CancellationToken;

use super::cgroup::{CgroupError, CgroupFs};
use super::cri::{self, CriError};
use super::daemon::{self, DaemonError};
use super::etcd::EtcdAccess;
use super::etcd_calls::{self, EtcdCallError};
use super::etcd_sampler::sample_etcd;
use super::http_client::{Caller, HttpError, HttpResponse, Method};
use super::inspect::{self, InspectError, InspectOptions, Probe};
use super::kubeadm_watch::{KubeadmFiles, through_shim_if_watched, visit_node, watch_kubeadm};
use super::load::{self, MemberError};
use super::node_sampler::{fetch_etcd_metrics, sample_node};
use super::process_group::{ProcessError, run_process};
use super::procfs_reader::ProcFs;
use super::protocol::{Call, CallResult, Responder};
use super::proxy::{self, ApiServers, FaultRules, LateAuthority, ProxyError, Traffic};
use joinder_model::event::failure::ConnectionTarget;
use joinder_system::clock::Stamp;
use joinder_system::lock;

/// The host receives its text as [`CallResult::Failed`].
#[derive(Debug, Error)]
enum CallError {
    #[error("cancelled")]
    Cancelled,
    #[error("the proxy of kubeadm's calls: {0}")]
    Proxy(#[from] ProxyError),
    #[error("cannot watch kubeadm: {0}; if the binary is mounted, pass it with --kubeadm instead")]
    Watch(#[source] std::io::Error),
    #[error("cannot watch kubeadm: {0}")]
    Visit(#[source] std::io::Error),
    #[error(transparent)]
    Cgroup(#[from] CgroupError),
    #[error(transparent)]
    Cri(#[from] CriError),
    #[error(transparent)]
    Daemon(#[from] DaemonError),
    #[error(transparent)]
    Etcd(#[from] EtcdCallError),
    #[error(transparent)]
    Http(#[from] HttpError),
    #[error(transparent)]
    Inspect(#[from] InspectError),
    #[error(transparent)]
    Load(#[from] MemberError),
    #[error(transparent)]
    Process(#[from] ProcessError),
}

pub(super) struct CallHandler {
    pub(super) responder: Responder,
    /// Cancels this call.
    pub(super) stop: CancellationToken,
    pub(super) proxy_faults: FaultRules,
    pub(super) proxy_authority: LateAuthority,
    pub(super) process_grace: Duration,
}

impl CallHandler {
    /// Executes a call and sends its last reply, which is [`CallResult::Failed`] after an error.
    pub(super) async fn handle(&self, call: Call) {
        let last_reply = match self.execute_until_cancelled(call).await {
            Ok(result) => result,
            Err(error) => CallResult::Failed {
                reason: error.to_string(),
            },
        };
        self.responder.send(last_reply);
    }

    /// Executes a call, and abandons it if the host cancels it. Calls that have to clean up are never abandoned here.
    async fn execute_until_cancelled(&self, call: Call) -> Result<CallResult, CallError> {
        if must_run_to_its_end(&call) {
            return self.execute(call).await;
        }

        tokio::select! {
            // The call is polled first, so that one that needs no waiting is executed even if it was cancelled already.
            biased;
            result = self.execute(call) => result,
            () = self.stop.cancelled() => Err(CallError::Cancelled),
        }
    }

    /// Executes a call that the host has sent to this agent, and returns the call's last reply: its result, or
    /// [`CallResult::Done`] if it has no result. Earlier replies, such as samples, are sent through `self.responder`.
    async fn execute(&self, call: Call) -> Result<CallResult, CallError> {
        let responder = &self.responder;
        // A call that has a result returns it from its arm. All others reach the `Done` at the end.
        match call {
            Call::Hello => return Ok(CallResult::hello()),
            // The main loop cancels calls itself, so this never arrives here.
            Call::Cancel { .. } => {}

            // Processes.
            Call::Run { argv, env } => {
                let argv = through_shim_if_watched(argv);
                let exit =
                    run_process(&argv, &env, responder, &self.stop, self.process_grace).await?;
                return Ok(exit);
            }
            Call::WatchKubeadm => watch_kubeadm(KubeadmFiles::Wrapped, responder, &self.stop)
                .await
                .map_err(CallError::Watch)?,
            Call::VisitNode { visit } => visit_node(visit, responder, &self.stop)
                .await
                .map_err(CallError::Visit)?,
            Call::StartDaemon { argv, env, log } => daemon::start(&argv, &env, &log).await?,
            Call::StopDaemon { program, kill } => {
                daemon::end(&program, stop_signal(kill), &self.stop).await?;
            }
            Call::CheckDaemon { program } => {
                // This fails if the daemon does not run, which is all that the host wants to know.
                daemon::find(&program)?;
            }

            // Questions about the node.
            Call::CheckCri { socket } => cri::check_ready(&socket).await?,
            Call::ApiGet { path, .. } => {
                return ask_api(Caller::LocalAdmin, Method::Get, &path).await;
            }
            Call::ApiRequest {
                method,
                path,
                caller,
            } => return ask_api(caller, method, &path).await,
            Call::SurveyApi => return survey_api().await,
            Call::Usage => return read_node_usage(),
            Call::Inspect { options } => return inspect_node(&options).await,
            Call::Probe { probe } => return run_probe(probe).await,
            Call::CollectFailureFacts {
                kubeadm_start,
                targets,
                etcd,
            } => return Ok(collect_failure_facts(kubeadm_start, &targets, &etcd).await),
            Call::Reach {
                urls,
                etcd,
                retry_for,
            } => {
                let neighbour = inspect::reach_neighbour(&urls, &etcd, retry_for).await?;
                return Ok(CallResult::Reached { neighbour });
            }

            // Single calls to etcd.
            Call::Metrics => return Ok(http_reply(fetch_etcd_metrics().await?)),
            Call::Members { etcd } => {
                let members = etcd_calls::read_members(&etcd).await?;
                return Ok(CallResult::Members { members });
            }
            Call::ChangeMembers { etcd, change } => {
                return Ok(etcd_calls::change_members(&etcd, &change).await);
            }
            Call::Fill {
                etcd,
                entries,
                size,
            } => return Ok(etcd_calls::fill(&etcd, entries, size).await),
            Call::DataHash { etcd, revision } => {
                let hash = etcd_calls::read_data_hash(&etcd, revision).await?;
                responder.send_notice(Stamp::now(), hash);
            }

            // Samplers, which run until they are cancelled.
            Call::SampleEtcd {
                etcd,
                interval,
                joining_interval,
            } => sample_etcd(etcd, interval, joining_interval, responder).await,
            Call::SampleNode(sampling) => sample_node(sampling, responder).await,

            // The proxies, which disturb kubeadm's calls on purpose.
            Call::Proxy { ipv6, api_servers } => self.run_proxy(ipv6, api_servers).await?,
            Call::SetProxyAuthority { authority } => *lock(&self.proxy_authority) = Some(authority),
            Call::AddFault { fault } => self.proxy_faults.add(fault),
            Call::RemoveFault { key } => proxy::remove_fault(&self.proxy_faults, &key).await?,

            // Test traffic: data before a run, clients during it, and a read of what they have written after it.
            Call::Preload {
                etcd,
                prefix,
                bytes,
                value_bytes,
            } => load::preload(&etcd, &prefix, bytes, value_bytes).await?,
            Call::Load { load } => load::run_client(&load, responder).await,
            Call::ListRegularly { node, config_map } => {
                load::list_regularly(&node, &config_map, responder).await;
            }
            Call::WriteMarkers { config_map, first } => {
                load::write_markers(&config_map, first, responder).await;
            }
            Call::RunWatcher { watcher } => load::run_watcher(&watcher, responder).await,
            Call::FinalRead { etcd, prefix, node } => {
                let final_read = load::read_final_state(&etcd, &prefix, &node).await?;
                return Ok(CallResult::FinalRead { final_read });
            }
        }
        Ok(CallResult::Done)
    }

    /// Runs a proxy for kubeadm's calls until this call is cancelled, and sends its reports to the host.
    async fn run_proxy(
        &self,
        is_ipv6: bool,
        api_servers: Option<ApiServers>,
    ) -> Result<(), ProxyError> {
        let responder = self.responder.clone();
        let publish = Arc::new(move |result| responder.send(result));
        proxy::serve(
            Traffic {
                is_ipv6,
                api_servers,
            },
            self.proxy_faults.clone(),
            self.proxy_authority.clone(),
            publish,
            &self.stop,
        )
        .await
    }
}

/// Whether a call must not simply be dropped when it is cancelled. A process, the watch and the proxy have to clean up, and etcd would change
/// the member list even if nobody waited for its answer.
fn must_run_to_its_end(call: &Call) -> bool {
    matches!(
        call,
        Call::Run { .. }
            | Call::WatchKubeadm
            | Call::VisitNode { .. }
            | Call::Proxy { .. }
            | Call::ChangeMembers { .. }
    )
}

fn stop_signal(kill: bool) -> Signal {
    if kill {
        Signal::SIGKILL
    } else {
        Signal::SIGTERM
    }
}

async fn ask_api(caller: Caller, method: Method, path: &str) -> Result<CallResult, CallError> {
    Ok(http_reply(caller.client().request(method, path).await?))
}

async fn survey_api() -> Result<CallResult, CallError> {
    let survey = inspect::survey_api().await?;
    Ok(CallResult::ApiSurvey { survey })
}

fn read_node_usage() -> Result<CallResult, CallError> {
    let usage = CgroupFs::of_node().node_usage(&ProcFs::of_node())?;
    Ok(CallResult::Usage { usage })
}

async fn inspect_node(options: &InspectOptions) -> Result<CallResult, CallError> {
    // The future is boxed because it is large.
    let inspection = Box::pin(inspect::inspect_node(options)).await?;
    Ok(CallResult::Inspected {
        inspection: Box::new(inspection),
    })
}

async fn run_probe(probe: Probe) -> Result<CallResult, CallError> {
    let problem = match probe.run().await {
        Err(inspect::ProbeError::NotTried(error)) => return Err(error.into()),
        result => result.err().map(|error| error.to_string()),
    };
    Ok(CallResult::Probed { problem })
}

async fn collect_failure_facts(
    kubeadm_start: Timestamp,
    targets: &[ConnectionTarget],
    etcd: &EtcdAccess,
) -> CallResult {
    // The future is boxed because it is large.
    let facts = Box::pin(inspect::collect_node_facts(kubeadm_start, targets, etcd)).await;
    CallResult::FailureFacts {
        facts: Box::new(facts),
    }
}

fn http_reply(response: HttpResponse) -> CallResult {
    CallResult::HttpResponse {
        status: response.status,
        body: response.body,
    }
}
