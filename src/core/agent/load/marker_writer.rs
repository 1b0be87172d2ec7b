//! Creates one marker after the other through the cluster's endpoint, and deletes the older ones.

use std::time::Duration;

use tokio::time::sleep;

use super::config_maps::{ApiObject, COLLECTION_PATH, ConfigMaps, parse_list};
use crate::http_client::{
    ApiClient, HttpConnection, HttpError, Method, read_deadline, request_deadline,
};
use crate::protocol::{CallResult, Responder};
use joinder_model::event::{MarkerAction, MarkerWrite};
use joinder_system::clock::Stamp;
use joinder_system::wait::extend_by_patience;

const MARKER_INTERVAL: Duration = Duration::from_secs(2);
/// If the cluster keeps this many from being deleted, no more are created.
const MAX_UNDELETED: usize = 5;

/// Reports each acknowledged creation and deletion, forever.
pub(crate) async fn write_markers(config_map: &str, first_number: u64, responder: &Responder) {
    let writer = MarkerWriter {
        objects: ConfigMaps::new(config_map),
        responder,
    };
    for number in first_number.. {
        // The writer of the register reports when the API fails.
        if writer.replace_markers(number).await.unwrap_or(0) >= MAX_UNDELETED {
            std::future::pending::<()>().await;
        }
        sleep(extend_by_patience(MARKER_INTERVAL)).await;
    }
}

struct MarkerWriter<'a> {
    objects: ConfigMaps,
    responder: &'a Responder,
}

impl MarkerWriter<'_> {
    /// Deletes whichever markers the server lists. If its cache has one that etcd has lost, the deletion proves that it is gone.
    /// Returns how many it could not delete.
    async fn replace_markers(&self, number: u64) -> Result<usize, HttpError> {
        let mut connection = ApiClient::ADMIN.connect().await?;
        let began = Stamp::now();
        let creation = Method::Post(self.objects.marker_json(number));
        let created = connection
            .request_until(request_deadline(), creation, COLLECTION_PATH)
            .await?;
        if created.status != 201 {
            return Ok(0);
        }
        let revision = ApiObject::parse(&created.body).revision();
        self.report(number, began, MarkerAction::Created { revision });

        let list = connection
            .request_until(read_deadline(), Method::Get, &self.objects.list_path())
            .await?;
        let mut undeleted_count = 0;
        for marker in parse_list(&list).unwrap_or_default().markers {
            if marker < number && !self.delete(marker, &mut connection).await? {
                undeleted_count += 1;
            }
        }
        Ok(undeleted_count)
    }

    /// Returns whether it is gone.
    async fn delete(
        &self,
        number: u64,
        connection: &mut HttpConnection,
    ) -> Result<bool, HttpError> {
        let began = Stamp::now();
        let path = self.objects.marker_path(number);
        let response = connection
            .request_until(read_deadline(), Method::Delete, &path)
            .await?;

        // An object that a finalizer keeps comes back with its revision, in place of a status.
        let is_kept = ApiObject::parse(&response.body).revision() > 0;
        let is_gone = matches!(response.status, 200 | 404) && !is_kept;
        if is_gone {
            self.report(number, began, MarkerAction::Deleted);
        }
        Ok(is_gone)
    }

    fn report(&self, number: u64, began: Stamp, action: MarkerAction) {
        let write = MarkerWrite {
            number,
            began,
            ended: Stamp::now(),
            action,
        };
        self.responder.send(CallResult::MarkerWritten { write });
    }
}
