# A node image for installers: docs/guides/installers.md
#   docker build --build-arg BASE=IMAGE --tag joinder/node:installer images/installer
ARG BASE
FROM $BASE

RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends python3 sudo \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt

COPY guards /kind/guards
RUN /kind/guards/install
