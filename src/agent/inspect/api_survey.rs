//! Which resources this node's API server has, and whether it can list each.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::InspectError;
use crate::http_client::{ApiClient, HttpConnection, HttpResponse, Method, list_deadline};

/// A consistent list without objects. If the cache cannot catch up, the server reads it from etcd.
const CONSISTENT: &str = "fieldSelector=metadata.name%3Djoinder-none";
/// While the cache is not ready, the server only answers such a list, also from etcd.
const PAGED: &str = "limit=500";
/// A consistent list mostly waits, for up to 100 ms, until etcd has told the cache its progress.
const CONNECTIONS: usize = 16;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ApiSurvey {
    pub version: String,
    /// By the path of each version of a group: the resources that can be watched. `None` if it does not respond, as an aggregated one may not.
    pub groups: BTreeMap<String, Option<BTreeSet<String>>>,
    /// By path: the body of each list that has failed with status 500.
    pub failed_lists: BTreeMap<String, String>,
}

pub(crate) async fn survey_api() -> Result<ApiSurvey, InspectError> {
    let mut api = Api::connect().await?;
    let version = api.get_json("/version").await?;
    let mut survey = ApiSurvey {
        version: version["gitVersion"].to_string(),
        ..ApiSurvey::default()
    };

    let mut paths = Vec::new();
    for group in paths_of_groups(&api.get_json("/").await?) {
        let resources = watchable_resources(&api.get(&group).await?);
        paths.extend(
            resources
                .iter()
                .flatten()
                .map(|name| format!("{group}/{name}")),
        );
        survey.groups.insert(group, resources);
    }

    let shares = paths.chunks(paths.len() / CONNECTIONS + 1);
    let failures = try_join_all(shares.map(find_failed_lists)).await?;
    survey.failed_lists = failures.into_iter().flatten().collect();
    Ok(survey)
}

/// A cache stalls at an object that it cannot read, and only a list from etcd says why.
async fn find_failed_lists(paths: &[String]) -> Result<Vec<(String, String)>, InspectError> {
    let mut api = Api::connect().await?;
    let mut failures = Vec::new();
    for path in paths {
        let mut response = api.get(&format!("{path}?{CONSISTENT}")).await?;
        if response.status == 429 {
            response = api.get(&format!("{path}?{PAGED}")).await?;
        }
        if response.status == 500 {
            failures.push((path.clone(), response.body));
        }
    }
    Ok(failures)
}

struct Api(HttpConnection);

impl Api {
    async fn connect() -> Result<Self, InspectError> {
        Ok(Self(ApiClient::LOCAL_ADMIN.connect().await?))
    }

    /// An error's body has none of the fields that are read.
    async fn get_json(&mut self, path: &str) -> Result<Value, InspectError> {
        Ok(serde_json::from_str(&self.get(path).await?.body).unwrap_or_default())
    }

    async fn get(&mut self, path: &str) -> Result<HttpResponse, InspectError> {
        Ok(self
            .0
            .request_until(list_deadline(), Method::Get, path)
            .await?)
    }
}

/// Takes the server's own index. `/apis` would not do: a server that lacks a group removes it there for all.
fn paths_of_groups(index: &Value) -> Vec<String> {
    let paths = index["paths"].as_array().into_iter().flatten();
    let is_group = |path: &&str| {
        let parts: Vec<&str> = path.split('/').collect();
        matches!(parts[..], ["", "api", "v1"] | ["", "apis", _, _])
    };
    paths
        .filter_map(Value::as_str)
        .filter(is_group)
        .map(str::to_owned)
        .collect()
}

/// The others are not stored in etcd. The index can name a group that only other servers have.
fn watchable_resources(response: &HttpResponse) -> Option<BTreeSet<String>> {
    if response.status == 404 {
        return Some(BTreeSet::new());
    }
    let list: Value = serde_json::from_str(&response.body).ok()?;
    let is_watchable = |resource: &&Value| {
        let mut verbs = resource["verbs"].as_array().into_iter().flatten();
        verbs.any(|verb| verb == "watch")
    };
    let resources = list["resources"].as_array()?.iter().filter(is_watchable);
    Some(
        resources
            .filter_map(|it| Some(it["name"].as_str()?.to_owned()))
            .collect(),
    )
}
