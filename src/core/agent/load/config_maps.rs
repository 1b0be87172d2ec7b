//! The `ConfigMap`s of joinder's clients in `kube-system`: one register, and the markers. All have a label with the register's name.

use serde::Deserialize;
use serde_json::json;

use super::finished_call::NO_REVISION;
use crate::http_client::HttpResponse;
use joinder_model::event::{Change, ListedObjects};
use joinder_model::text::style::shorten_middle;

pub(super) const COLLECTION_PATH: &str = "/api/v1/namespaces/kube-system/configmaps";
const LABEL: &str = "io.joinder.clients";
/// A failed list is recorded once a second, and its error can name each object.
const MAX_ERROR_CHARS: usize = 300;

/// The objects of one run.
pub(super) struct ConfigMaps {
    register: String,
}

impl ConfigMaps {
    pub(super) fn new(register: &str) -> Self {
        Self {
            register: register.to_owned(),
        }
    }

    pub(super) fn register_path(&self) -> String {
        format!("{COLLECTION_PATH}/{}", self.register)
    }

    pub(super) fn marker_path(&self, number: u64) -> String {
        format!("{}-{number}", self.register_path())
    }

    /// Without `resourceVersion`, the list must be consistent.
    pub(super) fn list_path(&self) -> String {
        format!(
            "{COLLECTION_PATH}?labelSelector={LABEL}%3D{}",
            self.register
        )
    }

    pub(super) fn register_json(&self, number: u64) -> String {
        self.to_json(&self.register, "number", number)
    }

    pub(super) fn marker_json(&self, number: u64) -> String {
        self.to_json(&format!("{}-{number}", self.register), "marker", number)
    }

    fn to_json(&self, name: &str, key: &str, number: u64) -> String {
        let object = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "kube-system", "labels": {LABEL: self.register}},
            "data": {key: number.to_string()},
        });
        object.to_string()
    }
}

/// What joinder reads of a `ConfigMap`, of a list of them, or of the status in a watch's error.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ApiObject {
    metadata: Metadata,
    data: Data,
    items: Option<Vec<Self>>,
    pub(super) code: u16,
    pub(super) message: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    resource_version: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Data {
    number: String,
    marker: String,
}

impl ApiObject {
    /// Anything that is missing or unreadable is empty.
    pub(super) fn parse(body: &str) -> Self {
        serde_json::from_str(body).unwrap_or_default()
    }

    pub(super) fn revision(&self) -> u64 {
        let version = &self.metadata.resource_version;
        version.parse().unwrap_or(NO_REVISION)
    }

    /// The number in a register.
    pub(super) fn value(&self) -> Option<u64> {
        self.data.number.parse().ok()
    }

    fn marker(&self) -> Option<u64> {
        self.data.marker.parse().ok()
    }

    /// What has happened if a watch's event of this type has the object.
    pub(super) fn to_change(&self, event_type: &str) -> Change {
        match (event_type, self.value(), self.marker()) {
            ("ADDED" | "MODIFIED", Some(value), _) => Change::Value(value),
            ("ADDED", _, Some(number)) => Change::Created(number),
            ("DELETED", _, Some(number)) => Change::Deleted(number),
            _ => Change::Foreign,
        }
    }
}

/// The error says why the response is no list.
pub(super) fn parse_list(response: &HttpResponse) -> Result<ListedObjects, String> {
    if response.status != 200 {
        return Err(shorten_middle(&response.describe_error(), MAX_ERROR_CHARS));
    }
    let list: ApiObject =
        serde_json::from_str(&response.body).map_err(|error| error.to_string())?;
    let items = || list.items.iter().flatten();
    Ok(ListedObjects {
        revision: list.revision(),
        value: items().find_map(ApiObject::value),
        markers: items().filter_map(ApiObject::marker).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_and_its_revision_are_read() {
        let body = r#"{"metadata": {"resourceVersion": "712"}, "data": {"number": "31"}}"#;
        let stored = ApiObject::parse(body);
        assert_eq!((stored.value(), stored.revision()), (Some(31), 712));

        let empty = ApiObject::parse("{}");
        assert_eq!((empty.value(), empty.revision()), (None, 0));
    }

    #[test]
    fn a_list_has_its_own_revision_the_register_and_the_markers() {
        let objects = ConfigMaps::new("joinder-x");
        let items = [objects.register_json(31), objects.marker_json(7)].join(",");
        let body = format!(r#"{{"metadata": {{"resourceVersion": "900"}}, "items": [{items}]}}"#);

        let expected = ListedObjects {
            revision: 900,
            value: Some(31),
            markers: vec![7],
        };
        assert_eq!(
            parse_list(&HttpResponse { status: 200, body }),
            Ok(expected)
        );
    }

    #[test]
    fn a_long_error_is_shortened() {
        let body = format!(r#"{{"message": "{}"}}"#, "cannot decrypt; ".repeat(1000));

        let error = parse_list(&HttpResponse { status: 500, body }).expect_err("no list");
        assert!(error.starts_with("500 cannot decrypt") && error.len() < 400);
    }

    #[test]
    fn a_response_that_cannot_be_read_is_no_empty_list() {
        let body = "<html>".to_owned();
        assert!(parse_list(&HttpResponse { status: 200, body }).is_err());
    }
}
