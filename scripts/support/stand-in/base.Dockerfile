# One of joinder's node images without what kindest/base lacks, and with programs where kind has them.
ARG IMAGE
FROM $IMAGE AS stripped
ARG STAGE
LABEL io.joinder.stand-in=$STAGE
RUN rm -rf /kind/* /kinder /etc/sysctl.d/10-joinder.conf /etc/systemd/system/pod-network.service /etc/systemd/system/*/pod-network.service \
      /etc/systemd/system/kubelet.service.d/20-kind.conf \
    && mkdir /kind/bin \
    && cd /usr/bin && rm -f kubeadm kubelet kubectl etcdctl etcdutl socat \
    && mv containerd containerd-shim-runc-v2 ctr crictl /usr/local/bin/ \
    && sed -i 's|/usr/bin/containerd|/usr/local/bin/containerd|' /etc/systemd/system/containerd.service \
    && cd /opt/cni/bin && find . -type f ! -name ptp ! -name host-local ! -name portmap ! -name loopback -delete
COPY files /
RUN chmod 755 /usr/local/bin/* && chmod -R 755 /kind/bin

# squashed, so that neither labels nor what was removed come along
FROM scratch
COPY --from=stripped / /
ENV container=docker
STOPSIGNAL SIGRTMIN+3
ENTRYPOINT ["/usr/local/bin/entrypoint", "/sbin/init"]
