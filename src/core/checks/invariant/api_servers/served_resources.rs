//! API servers of one version have the same resources, and each can list those that it has.

use std::time::Duration;

use futures_util::future::join_all;

use super::api_server::{ApiServer, Problem};
use joinder_agent::{ApiSurvey, Call, CallResult, FailedList};
use joinder_steps::step::ApiError;

/// A survey has a request for each CRD, and the agent limits the time of each. So this only ends the wait for an agent that hangs.
const SURVEY_TIMEOUT: Duration = Duration::from_mins(10);
const MAX_NAMED_RESOURCES: usize = 3;

pub(super) async fn compare_resources(servers: &[ApiServer<'_>]) -> Vec<Problem> {
    let requests = servers.iter().map(|server| async {
        let agent = server.node.agent();
        agent.request(Call::SurveyApi, SURVEY_TIMEOUT).await
    });

    let (mut surveys, mut problems) = (Vec::new(), Vec::new());
    for (server, reply) in servers.iter().zip(join_all(requests).await) {
        match reply {
            Ok(CallResult::ApiSurvey { survey }) => surveys.push((&*server.node.name, survey)),
            other => {
                let error = other.err().map_or(ApiError::NoResponse, ApiError::Agent);
                problems.push(server.problem("does not list its resources", error));
            }
        }
    }
    problems.extend(find_problems(&surveys));
    problems
}

/// Takes the survey of each node.
fn find_problems(surveys: &[(&str, ApiSurvey)]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (node, survey) in surveys {
        let mut add = |action, error| {
            let node = (*node).to_owned();
            problems.push(Problem {
                node,
                action,
                error,
            });
        };

        for FailedList { path, status, body } in &survey.failed_lists {
            // Its pod has failed, and not the server.
            if body.contains("conversion webhook") {
                continue;
            }
            add(
                format!("cannot list {path}"),
                ApiError::from_response(*status, body),
            );
        }
        let mut peers = surveys
            .iter()
            .filter(|(_, it)| it.version == survey.version);
        let lacking = peers.find_map(|(peer, it)| Some((peer, name_missing(survey, it)?)));
        if let Some((peer, missing)) = lacking {
            let action = format!("does not serve what that of {peer} serves");
            add(action, ApiError::NotServed(missing));
        }
    }
    problems
}

/// Names what `other` has, and `survey` lacks.
fn name_missing(survey: &ApiSurvey, other: &ApiSurvey) -> Option<String> {
    let mut missing = Vec::new();
    for (group, resources) in &other.groups {
        match survey.groups.get(group) {
            None => missing.push(group.clone()),
            Some(own) => {
                let names = resources.difference(own);
                missing.extend(names.map(|name| format!("{group}/{name}")));
            }
        }
    }
    missing.truncate(MAX_NAMED_RESOURCES);
    (!missing.is_empty()).then(|| missing.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::ProbeFailure;

    /// Without resources, it lacks the group.
    fn survey(version: &str, batch: &[&str]) -> ApiSurvey {
        let names = batch.iter().map(ToString::to_string).collect();
        let groups = (!batch.is_empty()).then(|| ("/apis/batch/v1".to_owned(), names));
        ApiSurvey {
            version: version.into(),
            groups: groups.into_iter().collect(),
            ..ApiSurvey::default()
        }
    }

    fn judge(second: ApiSurvey) -> Vec<ProbeFailure> {
        let first = survey("v1.36.3", &["cronjobs", "jobs"]);
        let problems = find_problems(&[("cp-1", first), ("cp-2", second)]);
        problems.iter().map(Problem::to_failure).collect()
    }

    fn on_cp2(text: &str) -> [ProbeFailure; 1] {
        [ProbeFailure::broken_on(
            "cp-2",
            format!("the API server of cp-2 {text}"),
        )]
    }

    #[test]
    fn only_servers_of_one_version_must_have_the_same_resources() {
        let lacks = "does not serve what that of cp-1 serves: its discovery lacks /apis/batch/v1";
        assert_eq!(judge(survey("v1.36.3", &[])), on_cp2(lacks));
        let only_jobs = survey("v1.36.3", &["jobs"]);
        assert_eq!(judge(only_jobs), on_cp2(&format!("{lacks}/cronjobs")));

        assert_eq!(judge(survey("v1.37.0", &[])), []);
    }

    #[test]
    fn a_list_that_fails_is_named() {
        let fails_with = |status, body: &str| {
            let mut second = survey("v1.37.0", &[]);
            second.failed_lists.push(FailedList {
                path: "/api/v1/pods".into(),
                status,
                body: body.into(),
            });
            judge(second)
        };

        assert_eq!(
            fails_with(500, "illegal wireType"),
            on_cp2("cannot list /api/v1/pods: 500 illegal wireType")
        );
        assert_eq!(fails_with(500, "conversion webhook for x failed"), []);
        let no_answer = "the API server of cp-2 cannot list /api/v1/pods: 504 Timeout";
        assert_eq!(
            fails_with(504, "Timeout"),
            [ProbeFailure::not_collected(no_answer)]
        );
    }
}
