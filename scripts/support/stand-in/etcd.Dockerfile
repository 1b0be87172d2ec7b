# etcd's own image: the programs, without joinder's labels.
ARG IMAGE
FROM $IMAGE AS built

FROM scratch
COPY --from=built /usr/local/bin /usr/local/bin
CMD ["/usr/local/bin/etcd"]
