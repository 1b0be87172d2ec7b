//! Lists joinder's objects through this node's API server. A list comes from the server's cache, which a `GET` bypasses before Kubernetes 1.38.

use std::time::Duration;

use tokio::time::sleep;

use super::config_maps::{ConfigMaps, parse_list};
use crate::http_client::{
    ApiClient, HttpConnection, HttpError, HttpResponse, Method, read_deadline,
};
use crate::protocol::{CallResult, Responder};
use joinder_model::event::ApiList;
use joinder_system::clock::Stamp;

const LIST_INTERVAL: Duration = Duration::from_secs(1);

/// Reports one list after the other, forever.
pub(crate) async fn list_regularly(node: &str, config_map: &str, responder: &Responder) {
    let path = ConfigMaps::new(config_map).list_path();
    let mut connection = None;
    loop {
        let began = Stamp::now();
        let response = get_over_kept_connection(&mut connection, &path).await;
        let list = ApiList {
            node: node.to_owned(),
            began,
            ended: Stamp::now(),
            result: response
                .map_err(|error| error.to_string())
                .and_then(|response| parse_list(&response)),
        };
        responder.send(CallResult::Listed { list });
        sleep(LIST_INTERVAL).await;
    }
}

/// A new connection would cost the server more than the list does.
async fn get_over_kept_connection(
    kept: &mut Option<HttpConnection>,
    path: &str,
) -> Result<HttpResponse, HttpError> {
    let mut connection = match kept.take() {
        Some(connection) => connection,
        None => ApiClient::LOCAL_ADMIN.connect().await?,
    };
    let response = connection
        .request_until(read_deadline(), Method::Get, path)
        .await?;

    // After a refusal, the next connection may have new credentials.
    if response.status == 200 {
        *kept = Some(connection);
    }
    Ok(response)
}
