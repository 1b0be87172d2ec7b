# The base image with programs, and with images that are packed in containerd's own folder, as `kind build node-image` leaves them.
ARG IMAGE
FROM $IMAGE AS imported
ARG STAGE
LABEL io.joinder.stand-in=$STAGE
COPY images /images
COPY import.toml /
RUN containerd --config /import.toml >/log 2>&1 & timeout 60 sh -c 'until ctr version; do sleep 0.2; done' \
    && for archive in /images/*; do ctr --namespace k8s.io images import --local --no-unpack --digests "$archive" || exit; done \
    && suffix=-$(dpkg --print-architecture): \
    && for name in $(ctr --namespace k8s.io images ls -q | grep -e "$suffix"); do \
         ctr --namespace k8s.io images tag "$name" "$(echo "$name" | sed "s/$suffix/:/")" || exit; \
       done \
    && kill $! && wait

FROM $IMAGE
COPY files /
COPY --from=imported /var/lib/containerd /var/lib/containerd
