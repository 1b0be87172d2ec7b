//! `cluster-info`: nodes, pods, images, and etcd's members.

use super::{ActionContext, ActionError, Result};
use crate::event::Member;
use crate::step;

const IMAGES: &str = r#"jsonpath={range .items[*]}{.metadata.name}{"\t"}{range .spec.containers[*]}{.image}{" "}{end}{"\n"}{end}"#;

/// Shows the cluster as a ready API server reports it, and the member list of that node's etcd.
pub(super) async fn info(context: &ActionContext) -> Result<()> {
    let node = context.serving().await?;
    context
        .kubectl(&node, &["get", "nodes", "-o", "wide"])
        .await?;
    context
        .kubectl(&node, &["get", "pods", "-A", "-o", "wide"])
        .await?;
    context
        .kubectl(&node, &["get", "pods", "-A", "-o", IMAGES])
        .await?;
    if let Some(url) = &context.cluster.external_etcd {
        context.say(&node.name, &format!("using external etcd at {url}"));
        return Ok(());
    }
    context.note(format!("etcd members, as seen by {}", node.name));
    let members = step::members(&node).await.map_err(|saw| ActionError::Saw {
        what: "cannot read the member list".into(),
        saw,
    })?;
    for line in table(&members) {
        context.say(&node.name, &line);
    }
    Ok(())
}

/// As `etcdctl member list` prints them, with `learner` or `voter` in place of a boolean.
fn table(members: &[Member]) -> Vec<String> {
    let line = |member: &Member| {
        let state = if member.started() {
            "started"
        } else {
            "unstarted"
        };
        let part = if member.learner { "learner" } else { "voter" };
        format!(
            "{}, {state}, {}, {}, {part}",
            member.id,
            member.name,
            member.peer_urls.join(" ")
        )
    };
    members.iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::MemberId;

    #[test]
    fn a_member_is_told_with_its_state_and_its_part() {
        let voter = Member {
            id: MemberId(1),
            name: "a".into(),
            peer_urls: vec!["https://10.0.0.1:2380".into()],
            learner: false,
        };
        let learner = Member {
            id: MemberId(2),
            name: String::new(),
            peer_urls: Vec::new(),
            learner: true,
        };
        let lines = table(&[voter, learner]);
        assert!(
            lines[0].ends_with(", started, a, https://10.0.0.1:2380, voter"),
            "{lines:?}"
        );
        assert!(lines[1].ends_with(", unstarted, , , learner"), "{lines:?}");
    }
}
