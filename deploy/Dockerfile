# Build from the project's root: docker build -f deploy/Dockerfile -t kvd .
# DEBIAN_MIRROR: a mirror to use in place of the base image's own.
FROM debian:trixie-slim AS base
ARG DEBIAN_MIRROR=
RUN if [ -n "$DEBIAN_MIRROR" ]; then \
        rm -f /etc/apt/sources.list.d/debian.sources; \
        echo "deb $DEBIAN_MIRROR trixie main" > /etc/apt/sources.list; \
    fi

FROM base AS packages
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY deploy/deps deploy/toolchain /src/deploy/
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates \
    && /src/deploy/toolchain && /src/deploy/deps --build --package && rm -rf /var/lib/apt/lists/*
COPY . /src
# As for deploy/package.
ARG DEB_BUILD_OPTIONS=
# Two defaults suit a container. They are compiled in, so that flags, KVD_* and a file all beat them.
# The packages are stripped, and -g0 saves the time for debug information.
RUN DEB_CFLAGS_APPEND=-g0 KV_CMAKE_OPTIONS="-DKV_DATA_DIR_DEFAULT=/var/lib/kvd -DKV_LISTEN_HOST_DEFAULT=[::] \
        -DCMAKE_C_FLAGS_RELWITHDEBINFO=-DNDEBUG" /src/deploy/package --no-install --output /packages \
    && rm /packages/libkv-dev_*.deb

FROM base
COPY --from=packages /packages /tmp/packages
# The user comes first: the package would choose any free id, and volumes outlive images.
RUN groupadd --gid 10001 kvd \
    && useradd --uid 10001 --gid kvd --no-create-home --home-dir /var/lib/kvd --shell /usr/sbin/nologin kvd \
    && apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends /tmp/packages/*.deb \
        age ca-certificates rclone \
    && apt-get clean && rm -rf /tmp/packages /var/lib/apt/lists/*
COPY deploy/healthy deploy/certs /usr/local/lib/kvd/
# A number, so that Kubernetes can check runAsNonRoot.
USER 10001:10001
VOLUME /var/lib/kvd
# client, peer, http, redis
EXPOSE 4700 4701 4702 4703
# kvd hands over its leadership and finishes the requests in progress.
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=5s --timeout=3s --start-period=30s --retries=3 CMD ["/usr/local/lib/kvd/healthy"]
ENTRYPOINT ["kvd"]
