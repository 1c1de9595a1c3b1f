# Builds Troupe on Node's official image. Releases use `npm run image`, which needs Debian. See deploy/image/README.md.
ARG NODE_IMAGE=node:24-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
RUN npm ci
COPY . .
RUN node deploy/image/write-program.ts /program

FROM ${NODE_IMAGE} AS runtime
# The speaker does not run as root. It can use a capability only if both the Pod and Node's file permit it.
RUN apt-get update \
  && apt-get install -y --no-install-recommends libcap2-bin \
  && setcap cap_net_bind_service,cap_net_admin,cap_net_raw,cap_sys_nice=p /usr/local/bin/node \
  && ln -s /usr/local/bin/node /bin/node \
  && rm -rf /var/lib/apt/lists/* /opt/yarn* /usr/local/include/node /usr/local/lib/node_modules \
  && find /usr/local/bin -xtype l -delete

# setcap copies Node into a new layer. Flattening the layers leaves one copy.
FROM scratch
COPY --from=runtime / /
COPY --from=build /program /
ENV NODE_ENV=production PATH=/usr/local/bin:/usr/bin:/bin:/
USER 65534:65534
ENTRYPOINT ["/start"]
