//! Which resources this node's API server has, and whether it can list each.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::InspectError;
use super::api_objects::parse_response;
use crate::http_client::{ApiClient, HttpConnection, HttpResponse, Method, read_deadline};

/// A consistent list without objects. If the cache cannot catch up, the server reads all of them from etcd.
const CONSISTENT: &str = "labelSelector=io.joinder.none";
/// While the cache is not ready, the server only answers such a list, also from etcd.
const PAGED: &str = "limit=500";
/// A consistent list mostly waits, for up to 100 ms, for a progress notification from etcd.
const CONNECTIONS: usize = 16;
const API_SERVICES_PATH: &str = "/apis/apiregistration.k8s.io/v1/apiservices";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ApiSurvey {
    pub version: String,
    /// By the path of each version of a group: the resources that can be watched.
    pub groups: BTreeMap<String, BTreeSet<String>>,
    pub failed_lists: Vec<FailedList>,
}

/// A list that the server could not answer. One that it refuses, or whose resource has just been deleted, is not among these.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailedList {
    pub path: String,
    pub status: u16,
    pub body: String,
}

pub(crate) async fn survey_api() -> Result<ApiSurvey, InspectError> {
    let mut api = Api::connect().await?;
    let version = api.get_json("/version").await?;
    let mut survey = ApiSurvey {
        version: version["gitVersion"].to_string(),
        ..ApiSurvey::default()
    };

    let groups = paths_of_groups(&api.get_json("/").await?)?;
    let aggregated = paths_of_aggregated_groups(&api.get_json(API_SERVICES_PATH).await?);

    let mut paths = Vec::new();
    for group in groups.difference(&aggregated) {
        let resources = watchable_resources(group, api.get(group).await?)?;
        paths.extend(resources.iter().map(|name| format!("{group}/{name}")));
        survey.groups.insert(group.clone(), resources);
    }

    let shares = paths.chunks(paths.len() / CONNECTIONS + 1);
    let failures = try_join_all(shares.map(find_failed_lists)).await?;
    survey.failed_lists = failures.into_iter().flatten().collect();
    Ok(survey)
}

/// A cache stalls at an object that it cannot read, and only a list from etcd says why.
async fn find_failed_lists(paths: &[String]) -> Result<Vec<FailedList>, InspectError> {
    let mut api = Api::connect().await?;
    let mut failures = Vec::new();
    for path in paths {
        let mut response = api.get(&format!("{path}?{CONSISTENT}")).await?;
        if response.status == 429 {
            response = api.get(&format!("{path}?{PAGED}")).await?;
        }
        if matches!(response.status, 429 | 500..) {
            failures.push(FailedList {
                path: path.clone(),
                status: response.status,
                body: response.body,
            });
        }
    }
    Ok(failures)
}

struct Api(HttpConnection);

impl Api {
    async fn connect() -> Result<Self, InspectError> {
        Ok(Self(ApiClient::LOCAL_ADMIN.connect().await?))
    }

    async fn get_json(&mut self, path: &str) -> Result<Value, InspectError> {
        parse_response(path, self.get(path).await?)
    }

    async fn get(&mut self, path: &str) -> Result<HttpResponse, InspectError> {
        Ok(self
            .0
            .request_until(read_deadline(), Method::Get, path)
            .await?)
    }
}

/// Takes the server's own index. `/apis` would not do: a server that lacks a group removes it there for all.
fn paths_of_groups(index: &Value) -> Result<BTreeSet<String>, InspectError> {
    let paths = index["paths"].as_array();
    let paths = paths.ok_or_else(|| InspectError::Missing("the index of the API".into()))?;
    let is_group = |path: &&str| {
        let parts: Vec<&str> = path.split('/').collect();
        matches!(parts[..], ["", "api", "v1"] | ["", "apis", _, _])
    };
    let groups = paths.iter().filter_map(Value::as_str).filter(is_group);
    Ok(groups.map(str::to_owned).collect())
}

/// A pod answers for each of these, and may be down.
fn paths_of_aggregated_groups(api_services: &Value) -> BTreeSet<String> {
    let items = api_services["items"].as_array().into_iter().flatten();
    let specs = items.map(|item| &item["spec"]);
    specs
        .filter(|spec| spec["service"].is_object())
        .filter_map(|spec| {
            let (group, version) = (spec["group"].as_str()?, spec["version"].as_str()?);
            Some(format!("/apis/{group}/{version}"))
        })
        .collect()
}

/// The others are not stored in etcd. The index can name a group that only other servers have.
fn watchable_resources(
    group: &str,
    response: HttpResponse,
) -> Result<BTreeSet<String>, InspectError> {
    if response.status == 404 {
        return Ok(BTreeSet::new());
    }
    let list = parse_response(group, response)?;
    let is_watchable = |resource: &&Value| {
        let mut verbs = resource["verbs"].as_array().into_iter().flatten();
        verbs.any(|verb| verb == "watch")
    };
    let resources = list["resources"].as_array().into_iter().flatten();
    let names = (resources.filter(is_watchable)).filter_map(|it| it["name"].as_str());
    Ok(names.map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_index_or_a_discovery_that_cannot_be_read_is_not_empty() {
        assert!(paths_of_groups(&json!({})).is_err());

        let discover = |status| {
            let body = "{}".to_owned();
            watchable_resources("/api/v1", HttpResponse { status, body })
        };
        assert!(discover(503).is_err());
        assert!(discover(404).is_ok_and(|names| names.is_empty()));
    }

    #[test]
    fn only_a_group_with_a_service_is_aggregated() {
        let api_services = json!({"items": [
            {"spec": {"group": "apps", "version": "v1"}},
            {"spec": {"group": "metrics.k8s.io", "version": "v1beta1", "service": {"name": "m"}}},
        ]});
        let paths = Vec::from_iter(paths_of_aggregated_groups(&api_services));
        assert_eq!(paths, ["/apis/metrics.k8s.io/v1beta1"]);
    }
}
