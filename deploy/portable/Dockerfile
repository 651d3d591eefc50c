# Builds the portable archive on a host that is not Debian. From the project's root:
#   docker build -f deploy/portable/Dockerfile --output build .
# The first steps and the arguments are those of deploy/Dockerfile, so the two share their cache.
# That file compiles in other defaults.
FROM debian:trixie-slim AS build
ARG DEBIAN_MIRROR=
RUN if [ -n "$DEBIAN_MIRROR" ]; then \
        rm -f /etc/apt/sources.list.d/debian.sources; \
        echo "deb $DEBIAN_MIRROR trixie main" > /etc/apt/sources.list; \
    fi
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY deploy/deps deploy/toolchain /src/deploy/
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates \
    && /src/deploy/toolchain && /src/deploy/deps --build --package && rm -rf /var/lib/apt/lists/*
# The archive also carries libraries of the base image.
RUN apt-get update && DEBIAN_FRONTEND=noninteractive apt-get upgrade -y
COPY . /src
ARG DEB_BUILD_OPTIONS=
RUN DEB_CFLAGS_APPEND=-g0 KV_CMAKE_OPTIONS=-DCMAKE_C_FLAGS_RELWITHDEBINFO=-DNDEBUG \
    /src/deploy/package --no-install --portable --output /packages

FROM scratch
COPY --from=build /packages/*.tar.gz /
