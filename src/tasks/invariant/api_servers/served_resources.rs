//! API servers of one version have the same resources, and each can list those that it has.

use std::time::Duration;

use futures_util::future::join_all;

use super::api_server::{ApiError, ApiServer, Problem};
use joinder_agent::{ApiSurvey, Call, CallResult};

const SURVEY_TIMEOUT: Duration = Duration::from_secs(30);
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
            _ => problems.push(server.problem("does not list its resources", ApiError::NoResponse)),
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

        for (path, body) in &survey.failed_lists {
            add(
                format!("cannot list {path}"),
                ApiError::from_response(500, body),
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
        match (survey.groups.get(group), resources) {
            (None, _) => missing.push(group.clone()),
            (Some(Some(own)), Some(resources)) => {
                missing.extend(
                    resources
                        .difference(own)
                        .map(|name| format!("{group}/{name}")),
                );
            }
            _ => {}
        }
    }
    missing.truncate(MAX_NAMED_RESOURCES);
    (!missing.is_empty()).then(|| missing.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::ProbeFailure;

    /// `None` stands for a group whose discovery has failed.
    fn survey(version: &str, batch: &[Option<&[&str]>]) -> ApiSurvey {
        let to_set = |names: &[&str]| names.iter().map(ToString::to_string).collect();
        let groups = batch
            .iter()
            .map(|names| ("/apis/batch/v1".to_owned(), names.map(to_set)));
        ApiSurvey {
            version: version.into(),
            groups: groups.collect(),
            ..ApiSurvey::default()
        }
    }

    fn judge(second: ApiSurvey) -> Vec<ProbeFailure> {
        let first = survey("v1.36.3", &[Some(&["cronjobs", "jobs"])]);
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
        let only_jobs = survey("v1.36.3", &[Some(&["jobs"])]);
        assert_eq!(judge(only_jobs), on_cp2(&format!("{lacks}/cronjobs")));

        assert_eq!(judge(survey("v1.37.0", &[])), []);
        assert_eq!(judge(survey("v1.36.3", &[None])), []);
    }

    #[test]
    fn a_list_that_fails_is_named() {
        let mut second = survey("v1.37.0", &[]);
        second
            .failed_lists
            .insert("/api/v1/pods".into(), "illegal wireType".into());

        assert_eq!(
            judge(second),
            on_cp2("cannot list /api/v1/pods: 500 illegal wireType")
        );
    }
}
