//! The API objects that kubeadm has written, or would write. How it reads, and how often it tries, is no change.

use serde_json::Value;

use super::kubeadm_output::dry_run_requests;
use super::observation::Subject;
use joinder_cluster::snapshot::FieldCache;
use joinder_model::event::snapshot::Fields;

/// Says who has sent the request.
pub(super) const USER_FIELD: &str = "(user)";

/// In the order of their first request.
#[derive(Default)]
pub(super) struct WrittenObjects(pub(super) Vec<(Subject, Fields)>);

impl WrittenObjects {
    pub(super) fn from_audit_log(log: &str, cache: &mut FieldCache) -> Self {
        let mut objects = Self::default();
        for event in log
            .lines()
            .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        {
            let text = |pointer| {
                event
                    .pointer(pointer)
                    .and_then(Value::as_str)
                    .unwrap_or_default()
            };
            let has_succeeded = event["responseStatus"]["code"]
                .as_u64()
                .is_some_and(|code| code < 300);
            // A review is a question that is sent like a write.
            let is_review = text("/objectRef/resource").ends_with("reviews");
            if !has_succeeded || is_review || !text("/userAgent").starts_with("kubeadm") {
                continue;
            }

            let mut fields = Fields::clone(&cache.parse(&event["requestObject"].to_string()));
            fields.insert(
                USER_FIELD.to_owned(),
                vec![text("/user/username").to_owned()],
            );
            let subject = name_object(
                text("/objectRef/resource"),
                text("/objectRef/namespace"),
                text("/objectRef/name"),
            );
            objects.add(subject, text("/verb"), fields);
        }
        objects
    }

    pub(super) fn from_dry_run(stdout: &str, cache: &mut FieldCache) -> Self {
        let mut objects = Self::default();
        // Of a patch, a dry run prints only a made-up response.
        for request in dry_run_requests(stdout)
            .filter(|request| ["CREATE", "UPDATE", "DELETE"].contains(&request.verb))
        {
            let fields = cache.parse(request.object);
            let text = |path: &str| fields.get(path)?.first().map(String::as_str);
            let namespace = text("metadata.namespace").unwrap_or(request.namespace);
            let subject = name_object(
                request.resource,
                namespace,
                text("metadata.name").unwrap_or(request.name),
            );
            objects.add(
                subject,
                &request.verb.to_lowercase(),
                Fields::clone(&fields),
            );
        }
        objects
    }

    fn add(&mut self, subject: Subject, verb: &str, mut fields: Fields) {
        if verb == "delete" {
            fields = deletion();
        }
        match self.0.iter_mut().find(|(written, _)| *written == subject) {
            Some((_, earlier)) if verb == "update" => *earlier = fields,
            Some((_, earlier)) => earlier.extend(fields),
            None => self.0.push((subject, fields)),
        }
    }
}

/// The fields of an object or file that was deleted.
pub(super) fn deletion() -> Fields {
    Fields::from([("(deleted)".to_owned(), vec![true.to_string()])])
}

fn name_object(resource: &str, namespace: &str, name: &str) -> Subject {
    let separator = if namespace.is_empty() { "" } else { "/" };
    Subject::Object(format!("{resource} {namespace}{separator}{name}"))
}
