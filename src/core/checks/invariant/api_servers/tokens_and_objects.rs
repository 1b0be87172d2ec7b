//! Gets a service account token and writes a Secret through each API server, and uses both on all. Each also has to admit a `ConfigMap`.

use futures_util::future::join_all;
use serde_json::json;

use super::api_server::{ApiServer, NAMESPACE_PATH, Problem};
use joinder_agent::Method;
use joinder_model::event::{DeniedRequest, ProbeFailure, ProbeResult, Server};
use joinder_steps::step::ApiError;

/// The shortest that the API allows.
const TOKEN_SECONDS: u32 = 600;

#[derive(Clone, Copy)]
struct Kind {
    name: &'static str,
    resource: &'static str,
}

const SERVICE_ACCOUNT: Kind = Kind {
    name: "ServiceAccount",
    resource: "serviceaccounts",
};
const SECRET: Kind = Kind {
    name: "Secret",
    resource: "secrets",
};
const CONFIG_MAP: Kind = Kind {
    name: "ConfigMap",
    resource: "configmaps",
};

pub(super) struct Trials {
    pub(super) problems: Vec<Problem>,
    /// The result if none of them counts.
    pub(super) result: ProbeResult,
}

/// How the API servers have dealt with the token or an object of one of them.
enum Trial {
    NotMade(Problem),
    Made {
        source: String,
        refusals: Vec<Problem>,
    },
}

pub(super) async fn try_tokens_and_objects(servers: &[ApiServer<'_>]) -> Trials {
    let (tokens, secrets, config_maps) = tokio::join!(
        join_all(servers.iter().map(|source| try_token(source, servers))),
        join_all(servers.iter().map(|source| try_secret(source, servers))),
        join_all(servers.iter().map(try_config_map)),
    );
    conclude([
        ("tokens", tokens),
        ("Secrets", secrets),
        ("ConfigMaps", config_maps),
    ])
}

pub(super) async fn remove_probe_objects(servers: &[ApiServer<'_>]) {
    let objects = servers
        .iter()
        .flat_map(|server| [SERVICE_ACCOUNT, SECRET].map(|kind| ProbeObject::of(server, kind)));
    join_all(objects.map(async |object| object.remove(servers).await)).await;
}

/// The token stays in memory, and is void once its `ServiceAccount` is removed.
async fn try_token(source: &ApiServer<'_>, servers: &[ApiServer<'_>]) -> Trial {
    let mut account = ProbeObject::of(source, SERVICE_ACCOUNT);
    let trial = match account.issue_token().await {
        Ok(token) => {
            let request = Method::GetWithToken(token);
            let action = "refuses a service account token from";
            let mut refusals = ask_all(servers, &request, "/api", action, source).await;
            // 403 comes after the authentication.
            refusals.retain(|it| !matches!(it.error, ApiError::Status { status: 403, .. }));
            Trial::made_by(source, refusals)
        }
        Err(error) => Trial::NotMade(source.problem("cannot issue a token", error)),
    };
    account.remove(servers).await;
    trial
}

async fn try_secret(source: &ApiServer<'_>, servers: &[ApiServer<'_>]) -> Trial {
    let mut secret = ProbeObject::of(source, SECRET);
    let trial = match secret.create().await {
        Ok(()) => {
            let action = "cannot read a Secret that was written through";
            let refusals = ask_all(servers, &Method::Get, &secret.path, action, source).await;
            Trial::made_by(source, refusals)
        }
        Err(error) => Trial::NotMade(source.problem("cannot write a Secret", error)),
    };
    secret.remove(servers).await;
    trial
}

/// joinder's clients write these through the endpoint, which hides which server refuses them. A dry run uses up no quota.
async fn try_config_map(source: &ApiServer<'_>) -> Trial {
    match ProbeObject::of(source, CONFIG_MAP)
        .apply("&dryRun=All")
        .await
    {
        Ok(()) => Trial::made_by(source, Vec::new()),
        Err(error) => Trial::NotMade(source.problem("cannot write a ConfigMap", error)),
    }
}

/// Returns the errors. `action` says what an error means, and is followed by the name of the `source`.
async fn ask_all(
    servers: &[ApiServer<'_>],
    method: &Method,
    path: &str,
    action: &str,
    source: &ApiServer<'_>,
) -> Vec<Problem> {
    let requests = servers.iter().map(async |server| {
        let error = server.request(method.clone(), path).await.err()?;
        Some(server.problem(&format!("{action} {}", source.node.name), error))
    });
    join_all(requests).await.into_iter().flatten().collect()
}

/// Takes the trials of each subject, such as "tokens".
fn conclude(subjects: impl IntoIterator<Item = (&'static str, Vec<Trial>)>) -> Trials {
    let mut problems = Vec::new();
    let mut successes = Vec::new();
    let mut denial = None;

    for (subject, trials) in subjects {
        let (mut sources, mut refusals) = (Vec::new(), Vec::new());
        for trial in trials {
            match trial {
                Trial::NotMade(problem) => refusals.push(problem),
                Trial::Made {
                    source,
                    refusals: to_use,
                } => {
                    sources.push(source);
                    refusals.extend(to_use);
                }
            }
        }

        if !sources.is_empty() {
            successes.push(format!("{subject} from {}", sources.join(", ")));
        } else if let Some(refusal) = refusals.iter().find(|it| it.error.is_denial()) {
            let request = format!("joinder's {subject}");
            denial.get_or_insert(DeniedRequest::new(
                Server::ApiServer,
                &request,
                &refusal.error,
            ));
            continue;
        }
        problems.extend(refusals);
    }

    let result = if let Some(denial) = denial {
        Err(ProbeFailure::Denied(denial))
    } else if successes.is_empty() {
        Err(ProbeFailure::not_applicable("no API server responded"))
    } else {
        Ok(format!(
            "each API server that responds accepts {}",
            successes.join(", and ")
        ))
    };
    Trials { problems, result }
}

impl Trial {
    fn made_by(source: &ApiServer<'_>, refusals: Vec<Problem>) -> Self {
        let source = source.node.name.clone();
        Self::Made { source, refusals }
    }
}

/// An empty object that is written through one API server.
struct ProbeObject<'a> {
    server: &'a ApiServer<'a>,
    kind: Kind,
    name: String,
    path: String,
    is_created: bool,
}

impl<'a> ProbeObject<'a> {
    fn of(server: &'a ApiServer<'a>, kind: Kind) -> Self {
        let name = format!("joinder-{}-probe-{}", server.case.run_id, server.node.index);
        let path = format!("{NAMESPACE_PATH}/{}/{name}", kind.resource);
        Self {
            server,
            kind,
            name,
            path,
            is_created: false,
        }
    }

    async fn apply(&self, options: &str) -> Result<(), ApiError> {
        let object = json!({
            "apiVersion": "v1",
            "kind": self.kind.name,
            "metadata": {"name": self.name, "namespace": "kube-system"},
        });
        let path = format!("{}?fieldManager=joinder&force=true{options}", self.path);
        let method = Method::Apply(object.to_string());
        self.server.request(method, &path).await.map(drop)
    }

    async fn create(&mut self) -> Result<(), ApiError> {
        self.apply("").await?;
        self.is_created = true;
        Ok(())
    }

    async fn issue_token(&mut self) -> Result<String, ApiError> {
        self.create().await?;

        let request = json!({"spec": {"expirationSeconds": TOKEN_SECONDS}});
        let path = format!("{}/token", self.path);
        let response = self
            .server
            .request(Method::Post(request.to_string()), &path)
            .await?;
        let token = response["status"]["token"].as_str();
        token.map(str::to_owned).ok_or(ApiError::NoResponse)
    }

    /// Its own server may be the only one that can read it, so the others are only asked if that fails.
    async fn remove(&self, others: &[ApiServer<'_>]) {
        for server in [self.server].into_iter().chain(others) {
            let result = server.request(Method::Delete, &self.path).await;
            if matches!(result, Ok(_) | Err(ApiError::Status { status: 404, .. })) {
                return;
            }
        }
        if self.is_created {
            let events = &self.server.case.events;
            events.warn(format!("a probe could not delete its object {}", self.path));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(status: u16, message: &str) -> Trial {
        Trial::NotMade(Problem {
            node: "cp-2".into(),
            action: "fails".into(),
            error: ApiError::from_response(status, message),
        })
    }

    #[test]
    fn a_prohibition_is_not_applicable_if_all_servers_agree_on_it() {
        for (status, message) in [
            (403, "secrets \"a\" is forbidden: exceeded quota"),
            (500, "failed calling webhook \"a\""),
        ] {
            let by_all = conclude([("Secrets", vec![refusal(status, message)])]);
            assert!(by_all.problems.is_empty());
            assert!(matches!(by_all.result, Err(ProbeFailure::Denied(_))));

            let made = Trial::Made {
                source: "cp-1".into(),
                refusals: Vec::new(),
            };
            let by_one = conclude([("Secrets", vec![made, refusal(status, message)])]);
            assert_eq!(by_one.problems.len(), 1);
        }

        let tokens = vec![Trial::Made {
            source: "cp-1".into(),
            refusals: Vec::new(),
        }];
        let secrets = vec![refusal(500, "failed calling webhook \"a\"")];
        let of_one_kind = conclude([("tokens", tokens), ("Secrets", secrets)]);
        assert!(matches!(of_one_kind.result, Err(ProbeFailure::Denied(_))));

        let no_kms = conclude([("Secrets", vec![refusal(500, "the KMS plugin is down")])]);
        assert_eq!(no_kms.problems.len(), 1);
    }
}
