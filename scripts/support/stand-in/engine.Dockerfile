# Like docker:dind, of Debian's packages. As on Alpine, the shell and its tools are BusyBox's, and AppArmor's parser is missing.
FROM scratch
ADD debian.tar /
RUN busybox --install -s /usr/local/bin && rm /usr/local/bin/modprobe && groupmod --gid 2375 docker
COPY files /
RUN chmod 755 /usr/local/bin/dockerd-entrypoint.sh /usr/local/bin/dind
ENV DOCKER_TLS_CERTDIR=/certs
VOLUME /var/lib/docker
ENTRYPOINT ["dockerd-entrypoint.sh"]
