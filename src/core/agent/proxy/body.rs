//! Copies bytes from one HTTP/2 stream to another, as fast as the slower side accepts them.

use std::future::poll_fn;

use bytes::Bytes;
use h2::{Error, Reason, RecvStream, SendStream};
use http::HeaderMap;

/// Values for the parameter `end_of_stream` of h2's methods.
pub(crate) const END_OF_STREAM: bool = true;
pub(crate) const MORE_FOLLOWS: bool = false;

/// More than the API server accepts in a request.
const MAX_BUFFERED_BYTES: usize = 4 << 20;

/// The body of kubeadm's request.
pub(super) enum RequestBody {
    /// It may still be arriving.
    Stream(RecvStream),
    Complete(Bytes),
}

impl RequestBody {
    pub(super) fn is_empty(&self) -> bool {
        match self {
            Self::Stream(stream) => stream.is_end_stream(),
            Self::Complete(bytes) => bytes.is_empty(),
        }
    }

    /// Sends the body to the server over `destination`, and ends that stream.
    pub(super) async fn send(self, mut destination: SendStream<Bytes>) {
        match self {
            Self::Stream(source) => copy_body_or_reset(source, destination).await,
            // An error can be ignored here, because it also ends the response, and is reported with that.
            Self::Complete(bytes) => drop(send_last_chunk(bytes, &mut destination).await),
        }
    }

    /// Waits until kubeadm has sent the whole body, and throws it away.
    pub(super) async fn discard(self) {
        if let Self::Stream(stream) = self {
            let _ = read_body(stream).await;
        }
    }
}

pub(super) async fn send_last_chunk(
    chunk: Bytes,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    send_chunk(chunk, destination).await?;
    end_body(None, destination)
}

/// Copies one body with its trailers. If that fails, resets the destination.
async fn copy_body_or_reset(mut source: RecvStream, mut destination: SendStream<Bytes>) {
    if let Err(error) = copy_body(&mut source, &mut destination).await {
        destination.send_reset(error.reason().unwrap_or(Reason::CANCEL));
    }
}

/// Copies a body and its trailers from one HTTP/2 stream to another. The source may send more only after the destination has taken
/// a chunk.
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

/// Sends a chunk over an HTTP/2 stream, in as many parts as its flow control requires. Fails if the stream is closed first.
pub(super) async fn send_chunk(
    mut chunk: Bytes,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    while !chunk.is_empty() {
        let allowed_bytes = wait_for_capacity(destination, chunk.len()).await?;
        let part = chunk.split_to(allowed_bytes);
        destination.send_data(part, MORE_FOLLOWS)?;
    }
    Ok(())
}

/// Waits until HTTP/2's flow control allows more to be sent, and returns how many of the `wanted_bytes` it allows.
async fn wait_for_capacity(
    stream: &mut SendStream<Bytes>,
    wanted_bytes: usize,
) -> Result<usize, Error> {
    stream.reserve_capacity(wanted_bytes);
    let Some(granted) = poll_fn(|context| stream.poll_capacity(context)).await else {
        // The stream is closed.
        return Err(Reason::CANCEL.into());
    };
    Ok(granted?.min(wanted_bytes))
}

/// Ends an HTTP/2 stream, with these trailers or else with an empty frame.
pub(super) fn end_body(
    trailers: Option<HeaderMap>,
    destination: &mut SendStream<Bytes>,
) -> Result<(), Error> {
    match trailers {
        Some(trailers) => destination.send_trailers(trailers),
        None => destination.send_data(Bytes::new(), END_OF_STREAM),
    }
}

#[derive(Debug)]
pub(crate) struct BufferedBody {
    pub(super) chunks: Vec<Bytes>,
    pub(crate) trailers: Option<HeaderMap>,
}

/// Reads a body and its trailers into memory. Fails if it is larger than [`MAX_BUFFERED_BYTES`].
pub(crate) async fn read_body(mut source: RecvStream) -> Result<BufferedBody, Error> {
    let mut chunks = Vec::new();
    let mut total_bytes = 0;
    while let Some(chunk) = source.data().await {
        let chunk = chunk?;
        total_bytes += chunk.len();
        if total_bytes > MAX_BUFFERED_BYTES {
            // This is HTTP/2's error code for excessive load.
            return Err(Reason::ENHANCE_YOUR_CALM.into());
        }
        source.flow_control().release_capacity(chunk.len())?;
        chunks.push(chunk);
    }

    let trailers = source.trailers().await?;
    Ok(BufferedBody { chunks, trailers })
}
