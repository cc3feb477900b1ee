# docker build -f deploy/container/Dockerfile -t holdfast:0.3.0 .        (in the root of a checkout)
#
# The first stage makes the package as `npm pack` does, the second installs it without what only
# its making needs. No shell script, no root, one process that is process 1 and takes the signals.
FROM node:24-bookworm-slim AS build
WORKDIR /build
COPY package.json package-lock.json ./
COPY tools tools
RUN npm ci --no-audit --no-fund
COPY . .
RUN npm pack --pack-destination /tmp --loglevel=error \
  && npm install --prefix /opt/holdfast --omit=dev --no-audit --no-fund /tmp/holdfast-*.tgz

FROM node:24-bookworm-slim
COPY --from=build /opt/holdfast /opt/holdfast
RUN ln -s /opt/holdfast/node_modules/.bin/holdfast /usr/local/bin/holdfast \
  && ln -s holdfast /usr/local/bin/etcd \
  && ln -s holdfast /usr/local/bin/etcdctl \
  && ln -s holdfast /usr/local/bin/etcdutl \
  && install -d -o 65532 -g 65532 -m 0700 /var/lib/holdfast
USER 65532:65532
WORKDIR /var/lib/holdfast
VOLUME /var/lib/holdfast
EXPOSE 2379 2380 2381
STOPSIGNAL SIGTERM
ENTRYPOINT ["holdfast"]
