//! Calls the API server that the kubeconfig names. Each call has its own connection, so that a load balancer chooses again each time.

use super::config_maps::{ApiObject, ConfigMaps};
use super::finished_call::{FinishedCall, NO_REVISION};
use crate::http_client::{ApiClient, HttpError, HttpResponse, Method};

/// With fewer than half of its backends healthy, Envoy uses them all in turn. Other clients take turns too.
const MAX_CONNECTION_ATTEMPTS: usize = 10;

/// A `ConfigMap` that holds one number.
pub(super) struct ConfigMapRegister {
    objects: ConfigMaps,
    connection_attempts: usize,
}

impl ConfigMapRegister {
    pub(super) fn new(name: &str, retries_connections: bool) -> Self {
        Self {
            objects: ConfigMaps::new(name),
            connection_attempts: if retries_connections {
                MAX_CONNECTION_ATTEMPTS
            } else {
                1
            },
        }
    }

    async fn request(&self, method: Method, path: &str) -> Result<HttpResponse, HttpError> {
        ApiClient::ADMIN
            .request_with_attempts(self.connection_attempts, method, path)
            .await
    }

    /// Writes a number to the `ConfigMap`, which is created if it does not exist. If that fails, the result says whether the write
    /// may have taken effect.
    pub(super) async fn write(&self, number: u64) -> FinishedCall {
        // This is a server-side apply. With `force`, it also overwrites fields that someone else has set.
        let method = Method::Apply(self.objects.register_json(number));
        let path = format!(
            "{}?fieldManager=joinder&force=true",
            self.objects.register_path()
        );

        let response = match self.request(method, &path).await {
            Ok(response) => response,
            Err(error) if error.may_have_been_sent() => return FinishedCall::unknown(error),
            Err(error) => return FinishedCall::failed(error),
        };
        match response.status {
            200 | 201 => FinishedCall::written(ApiObject::parse(&response.body).revision()),
            // With a 4xx, the request was refused before anything was done. A 5xx may come after the write.
            400..500 => FinishedCall::failed(response.describe_error()),
            _ => FinishedCall::unknown(response.describe_error()),
        }
    }

    /// Reads the number in the `ConfigMap`. If that does not exist yet, the read succeeds without a value.
    pub(super) async fn read(&self) -> FinishedCall {
        let response = match self
            .request(Method::Get, &self.objects.register_path())
            .await
        {
            Ok(response) => response,
            Err(error) => return FinishedCall::failed(error),
        };

        match response.status {
            200 => {
                let stored = ApiObject::parse(&response.body);
                FinishedCall::read(stored.value(), stored.revision())
            }
            404 => FinishedCall::read(None, NO_REVISION),
            _ => FinishedCall::failed(response.describe_error()),
        }
    }
}
