# Like kindest/base: Debian's container image with kind's list of packages. Only the binaries come from one of joinder's node images.
ARG IMAGE
FROM $IMAGE AS node

FROM scratch AS installed
ARG STAGE
LABEL io.joinder.stand-in=$STAGE
ADD debian.tar /
RUN printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod 755 /usr/sbin/policy-rc.d \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
         ca-certificates conntrack curl e2fsprogs ethtool fuse-overlayfs iproute2 iptables jq kmod libseccomp2 nfs-common nftables \
         open-iscsi pigz procps systemd \
    && apt-get clean && rm -r /var/lib/apt/lists/* /var/log/* /usr/share/doc/* /usr/share/man/*

# Of the units that Debian enables, only the early ones stay.
RUN cd /usr/lib/systemd/system \
    && rm -f basic.target.wants/* local-fs.target.wants/* multi-user.target.wants/* /etc/systemd/system/*.wants/* \
         sockets.target.wants/*initctl* sockets.target.wants/*udev* sysinit.target.wants/systemd-tmpfiles-setup.service \
    && systemctl mask systemd-binfmt.service \
    && echo ReadKMsg=no >>/etc/systemd/journald.conf \
    && ln -s /usr/lib/systemd/systemd /sbin/init

COPY --from=node /usr/bin/containerd /usr/bin/containerd-shim-runc-v2 /usr/bin/ctr /usr/bin/crictl /usr/local/bin/
COPY --from=node /usr/sbin/runc /usr/local/sbin/
COPY --from=node /opt/cni/bin/host-local /opt/cni/bin/loopback /opt/cni/bin/portmap /opt/cni/bin/ptp /opt/cni/bin/
COPY files /
RUN chmod 755 /usr/local/bin/* /kind/bin/* \
    && update-ca-certificates \
    && mkdir -p /etc/kubernetes/manifests \
    && systemctl enable containerd.service kubelet.service undo-mount-hacks.service \
    && ctr oci spec | jq 'del(.process.rlimits) | .hooks.createContainer = [{path: "/kind/bin/mount-product-files.sh"}]' \
         >/etc/containerd/cri-base.json

# squashed, so that neither labels nor what was removed come along
FROM scratch
COPY --from=installed / /
ENV container=docker
STOPSIGNAL SIGRTMIN+3
ENTRYPOINT ["/usr/local/bin/entrypoint", "/sbin/init"]
