# Builds the files of the release's image, for those who have no Debian. See deploy/image/README.md.

# This stage runs on the builder's own platform, so no other one needs emulation. None of its files reach the image.
# Docker's legacy builder sets neither BUILDPLATFORM nor TARGETARCH.
FROM --platform=${BUILDPLATFORM:-linux} node:26-bookworm-slim AS build
WORKDIR /source
COPY package.json package-lock.json .npmrc ./
RUN npm ci --ignore-scripts
COPY . .
ARG TARGETARCH
RUN npm run image -- --platform "linux/${TARGETARCH:-$(dpkg --print-architecture)}" --unpack /layers

FROM scratch
COPY --from=build /layers/runtime /
COPY --from=build /layers/troupe /
ENV PATH=/bin:/ NODE_ENV=production
WORKDIR /
ENTRYPOINT ["/start"]
