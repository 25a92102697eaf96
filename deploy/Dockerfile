# From the top of the checkout:
#   docker build -f deploy/Dockerfile -t troupe .                           the image
#   docker build -f deploy/Dockerfile --target=packages --output=dist .     all packages
# Nothing here names an architecture, so the result is for the builder's own, or for --platform.

# The packages are built on the oldest Debian that they support. The image uses the current one, for security fixes.
FROM docker.io/library/debian:12 AS source
WORKDIR /src
COPY . .

FROM source AS build-with-sdks
# With --quick, the node is compiled once instead of three times, and needs more CPU time.
ARG PACKAGE_FLAGS=
RUN --mount=type=cache,target=/root/.cache/troupe ./run package --yes $PACKAGE_FLAGS

FROM scratch AS packages
COPY --from=build-with-sdks /src/dist /

# The image has no SDK, so it needs neither PyPI nor npm's registry.
FROM source AS build
ARG PACKAGE_FLAGS=
RUN --mount=type=cache,target=/root/.cache/troupe ./run package --yes --no-sdks $PACKAGE_FLAGS

FROM docker.io/library/debian:13-slim
# A fixed ID, because volumes outlive images. A new named volume takes the owner of the directory that it covers.
RUN groupadd --gid=10001 troupe && \
    useradd --uid=10001 --gid=troupe --home-dir=/var/lib/troupe --shell=/usr/sbin/nologin troupe && \
    install -d -o troupe -g troupe /var/lib/troupe /etc/troupe/tls
RUN --mount=type=bind,from=build,source=/src/dist,target=/dist \
    apt-get update && \
    apt-get install --yes --no-install-recommends /dist/troupe_*.deb rclone && \
    rm -rf /var/lib/apt/lists/*
USER 10001:10001
WORKDIR /var/lib/troupe
ENV TROUPE_DATA_DIR=/var/lib/troupe
EXPOSE 7101
ENTRYPOINT ["troupe-node"]
