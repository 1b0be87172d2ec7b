# Builds joinder from this clone, for scripts/joinder-in-docker. scripts/quickstart uses it on a Mac, and without Rust.

# Any Debian with rustup.
ARG RUST_IMAGE=docker.io/library/rust:1.95-bookworm

FROM $RUST_IMAGE AS compiler
RUN apt-get update && apt-get install --yes --no-install-recommends protobuf-compiler libprotobuf-dev jq

FROM compiler AS build
WORKDIR /source
COPY scripts/lib.sh scripts/
COPY scripts/release/image-root scripts/release/
RUN scripts/release/image-root "$(dpkg --print-architecture)" /root.tar && mkdir /image && tar -C /image -xf /root.tar && rm /root.tar
COPY . .
RUN cargo build --release --locked && cp target/*/release/joinder /image/ && rm -r target

FROM scratch AS local
COPY --from=build /image /
ENV PATH=/usr/local/bin:/usr/bin:/usr/sbin
ENTRYPOINT ["/joinder"]

# For scripts/test. It is last, because without buildx Docker builds all stages before its target.
FROM compiler AS tests
RUN apt-get install --yes --no-install-recommends chromium npm
RUN cargo clippy --version && cargo fmt --version || rustup component add clippy rustfmt
