# Stand-ins for the images that most conformance tests use. Each target has the name of its image.
FROM scratch AS debian
ARG STAGE
LABEL io.joinder.stand-in=$STAGE
ADD debian.tar /
# The real images are Alpine's, so tests expect BusyBox's tools as well.
RUN for tool in $(busybox --list); do command -v "$tool" >/dev/null || ln -s /usr/bin/busybox "/usr/local/bin/$tool"; done \
    && mkdir -p /busybox/bin /busybox/etc /busybox/root /busybox/tmp && chmod 1777 /busybox/tmp \
    && cp /usr/bin/busybox /busybox/bin/ && chroot /busybox /bin/busybox --install -s /bin \
    && cp /etc/passwd /etc/group /busybox/etc/
# Unlike the shell of the real image, that of Debian's BusyBox drops variables with names such as `data-1`.
RUN ln -f /usr/bin/bash-static /busybox/bin/sh

FROM scratch AS busybox
COPY --from=debian /busybox /
CMD ["sh"]

FROM debian AS glibc-dns-testing
CMD ["bash"]

FROM debian AS nginx
STOPSIGNAL SIGQUIT
CMD ["nginx", "-g", "daemon off;"]

FROM debian AS nonewprivs
COPY bin/nonewprivs /usr/local/bin/nnp
RUN chmod ug+s /usr/local/bin/nnp
CMD ["nnp"]

FROM debian AS agnhost
COPY bin/agnhost localhost.crt localhost.key /
RUN ln -s agnhost /agnhost-2 && mkdir /uploads \
    && groupadd --gid 50000 group-defined-in-image && useradd --uid 1000 --groups 50000 user-defined-in-image
ENTRYPOINT ["/agnhost"]
CMD ["pause"]
