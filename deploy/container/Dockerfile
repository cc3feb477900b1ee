# Build it from the root of a checkout. See docs/operating/install.md#containers.

# Needs Node.js 26.14 or newer, npm and glibc. Nothing of it reaches the final image.
ARG BUILD_IMAGE=docker.io/library/node:26-bookworm-slim
# Needs glibc 2.34 or newer, libstdc++, sh and coreutils.
ARG BASE_IMAGE=docker.io/library/debian:bookworm-slim

FROM ${BUILD_IMAGE} AS build
WORKDIR /build
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
RUN npm run package -- --format directory --arch "$(node -p process.arch)" \
  && mv release/holdfast-*/ /opt/holdfast

# The same files as in the release archive, Node.js included.
FROM ${BASE_IMAGE} AS files
COPY --from=build /opt/holdfast /opt/holdfast
RUN ln -s /opt/holdfast/bin/* /opt/holdfast/runtime/bin/node /usr/local/bin/
LABEL org.opencontainers.image.title="Holdfast" org.opencontainers.image.licenses="Apache-2.0"
EXPOSE 2379 2380 2381
STOPSIGNAL SIGTERM

# Takes the place of etcd's image in kubeadm's static pod, which mounts keys and data that belong
# to root. See docs/operating/kubeadm.md for the name and the tag that kubeadm needs.
FROM files AS kubeadm
USER 0:0
CMD ["etcd"]

# The default, since it comes last.
FROM files AS holdfast
RUN install -d -o 65532 -g 65532 -m 0700 /var/lib/holdfast
USER 65532:65532
WORKDIR /var/lib/holdfast
VOLUME /var/lib/holdfast
# The server becomes PID 1 and handles the signals itself.
ENTRYPOINT ["holdfast"]
