//! Copies bytes from one HTTP/2 stream to another, as fast as the slower side accepts them.

use std::future::poll_fn;

use bytes::Bytes;
use h2::{Error, Reason, RecvStream, SendStream};
use http::HeaderMap;

/// Answers that faults change have only some hundred bytes.
const MAX_BUFFERED_BYTES: usize = 4 << 20;

/// Copies one body with its trailers. If that fails, resets the destination.
pub(super) async fn copy_body_or_reset(mut source: RecvStream, mut destination: SendStream<Bytes>) {
    if let Err(error) = copy_body(&mut source, &mut destination).await {
        destination.send_reset(error.reason().unwrap_or(Reason::CANCEL));
    }
}

async fn copy_body(
    source: &mut RecvStream,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    while let Some(chunk) = source.data().await {
        let chunk = chunk?;
        let length = chunk.len();
        send_chunk(chunk, destination).await?;
        source.flow_control().release_capacity(length)?;
    }

    end_body(source.trailers().await?, destination)
}

/// Sends the chunk in parts, as the destination has capacity.
pub(super) async fn send_chunk(
    mut chunk: Bytes,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    while !chunk.is_empty() {
        destination.reserve_capacity(chunk.len());
        let Some(capacity) = poll_fn(|context| destination.poll_capacity(context)).await else {
            return Err(Reason::CANCEL.into());
        };

        let part = chunk.split_to(capacity?.min(chunk.len()));
        destination.send_data(part, false)?;
    }
    Ok(())
}

pub(super) fn end_body(
    trailers: Option<HeaderMap>,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    match trailers {
        Some(trailers) => destination.send_trailers(trailers),
        None => destination.send_data(Bytes::new(), true),
    }
}

#[derive(Debug)]
pub(in crate::agent) struct BufferedBody {
    pub(super) chunks: Vec<Bytes>,
    pub(in crate::agent) trailers: Option<HeaderMap>,
}

/// Reads a body to its end.
pub(in crate::agent) async fn read_body(mut source: RecvStream) -> Result<BufferedBody, Error> {
    let mut chunks = Vec::new();
    let mut total_bytes = 0;
    while let Some(chunk) = source.data().await {
        let chunk = chunk?;
        total_bytes += chunk.len();
        if total_bytes > MAX_BUFFERED_BYTES {
            return Err(Reason::ENHANCE_YOUR_CALM.into());
        }
        source.flow_control().release_capacity(chunk.len())?;
        chunks.push(chunk);
    }

    let trailers = source.trailers().await?;
    Ok(BufferedBody { chunks, trailers })
}
