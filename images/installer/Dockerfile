# The node image of `forInstaller`: docs/guides/installers.md. joinder builds it when it is needed. To publish one:
#   docker build --build-arg BASE=NODE_IMAGE --tag NAME images/installer
ARG BASE
FROM $BASE
LABEL io.joinder.installer=true

# The package lists stay, because installers expect those of a machine. Each node creates its own host key.
RUN apt-get update --error-on=any --option Acquire::Languages=none \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
      apt-transport-https dbus gnupg jq lsb-release openssh-server python3 python3-apt python3-debian python3-openssl python3-yaml \
      rsync sudo wget \
 && apt-get clean \
 && rm /etc/ssh/ssh_host_*

COPY guards /kind/guards
COPY machine /kind/machine
RUN /kind/guards/install && /kind/machine/install
