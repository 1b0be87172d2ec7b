//! Whether it matters to a client which API server it reaches.

pub(super) mod any_api_server;
mod api_server;
mod served_resources;
mod tokens_and_objects;
