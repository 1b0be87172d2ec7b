//! `cluster-info`: nodes, pods, images, and etcd's members.

use super::error::ActionError;
use super::{ActionContext, Result};
use joinder_model::event::Member;
use joinder_steps::step;

const POD_IMAGES_FORMAT: &str = r#"jsonpath={range .items[*]}{.metadata.name}{"\t"}{range .spec.containers[*]}{.image}{" "}{end}{"\n"}{end}"#;

/// Shows the cluster as a ready API server reports it, and the member list of that node's etcd.
pub(super) async fn show_cluster(context: &ActionContext) -> Result<()> {
    let node = context.node_with_ready_api_server().await?;
    let queries: [&[&str]; 3] = [
        &["get", "nodes", "-o", "wide"],
        &["get", "pods", "-A", "-o", "wide"],
        &["get", "pods", "-A", "-o", POD_IMAGES_FORMAT],
    ];
    for args in queries {
        context.run_kubectl(&node, args).await?;
    }

    if let Some(etcd) = &context.cluster.external_etcd {
        context.print(
            &node,
            &format!("using external etcd at {}", etcd.urls().join(", ")),
        );
        return Ok(());
    }

    context.note(format!("etcd members, as seen by {}", node.name));
    let members = step::list_members(&node)
        .await
        .map_err(|reason| ActionError::MemberList { reason })?;
    for member in &members {
        context.print(&node, &describe_member(member));
    }
    Ok(())
}

/// One line about a member, as `etcdctl member list` prints it, but with `learner` or `voter` in place of a boolean.
fn describe_member(member: &Member) -> String {
    let state = if member.has_started() {
        "started"
    } else {
        "unstarted"
    };
    let role = if member.is_learner {
        "learner"
    } else {
        "voter"
    };
    let peer_urls = member.peer_urls.join(" ");
    format!(
        "{}, {state}, {}, {peer_urls}, {role}",
        member.id, member.name
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use joinder_model::event::MemberId;

    #[test]
    fn a_member_is_shown_with_its_state_and_its_role() {
        let voter = Member {
            id: MemberId(1),
            name: "a".into(),
            peer_urls: vec!["https://10.0.0.1:2380".into()],
            is_learner: false,
        };
        let learner = Member {
            id: MemberId(2),
            name: String::new(),
            peer_urls: Vec::new(),
            is_learner: true,
        };

        let lines = [describe_member(&voter), describe_member(&learner)];

        assert!(
            lines[0].ends_with(", started, a, https://10.0.0.1:2380, voter"),
            "{lines:?}"
        );
        assert!(lines[1].ends_with(", unstarted, , , learner"), "{lines:?}");
    }
}
