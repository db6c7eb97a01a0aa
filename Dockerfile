# keelson in a container: docs/containers.md. Docker needs BuildKit (buildx) for the compiler cache.
#   docker build -t keelson .
ARG BASE=docker.io/library/debian:13-slim
ARG GCC_IMAGE=docker.io/library/gcc:16-trixie
ARG NODE_IMAGE=docker.io/library/node:26-trixie-slim

FROM $GCC_IMAGE AS gcc
FROM $NODE_IMAGE AS node

# GCC's image is no base for this stage. It replaces Debian's libstdc++, which the final image has.
FROM $BASE AS toolchain
COPY --from=gcc /usr/local /usr/local
RUN ln -sf gcc /usr/local/bin/cc && rm -f /usr/local/bin/go /usr/local/bin/gofmt
WORKDIR /keelson
COPY tools/deps.sh tools/deps_apt.sh tools/
RUN tools/deps.sh run && tools/deps_apt.sh ccache && apt-get clean

# `make test` on other systems mounts the checkout at /keelson.
FROM toolchain AS test
COPY --from=node /usr/local /usr/local
# The sanitizers' libraries must match the compiler.
RUN echo /usr/local/lib64 >/etc/ld.so.conf.d/000-local-lib.conf && ldconfig
RUN tools/deps.sh packages && apt-get clean && git config --system safe.directory '*'
CMD ["make", "test"]

# `make images` on other systems imports this archive.
FROM toolchain AS postgres
COPY tools/images.sh tools/images_postgres.sh tools/target.bash tools/
COPY tools/demo tools/demo
COPY nodeagent/pause nodeagent/pause
RUN tools/deps_apt.sh && tools/images.sh images && tools/images_postgres.sh images
CMD ["tar", "-C", "images", "-c", "oci-layout", "index.json", "blobs"]

FROM toolchain AS build
# A release's image has `optimized`, which takes several times as long to build.
ARG CONFIG=release
RUN if [ "$CONFIG" = optimized ]; then tools/deps.sh optimized; fi
COPY . .
RUN --mount=type=cache,id=keelson-ccache,target=/root/.cache/ccache make -j"$(nproc)" EXTRA_CFLAGS=-g0 runnable manual
# Not empty: add the image that `keelson up --static-masters` runs.
ARG STATIC=
RUN if [ -n "$STATIC" ]; then tools/images_master.sh "build/$CONFIG/bin" build/images; fi && \
    STRIP=1 tools/install.sh "build/$CONFIG/bin" build/images /usr/local /installed

FROM $BASE
RUN apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -q -y --no-install-recommends install \
    libarchive13t64 libcurl4t64 libisal2 libjemalloc2 libldns3t64 libllhttp9.2 libmicrohttpd12t64 libmsgpack-c2 \
    libnetfilter-conntrack3 libraft0 libre2-11 libsodium23 libsystemd0 libuv1t64 libyaml-0-2 libyyjson0 \
    ca-certificates containernetworking-plugins crun curl dnsmasq-base e2fsprogs haproxy iproute2 iptables jq kmod \
    kubernetes-client nftables procps socat strace tzdata zstd && \
    apt-get clean && rm -rf /var/lib/apt/lists/*
COPY --from=build /installed /
COPY tools/container/entrypoint tools/container/await-ready /usr/local/bin/
WORKDIR /root
# This also fails if a program needs a newer libstdc++ than Debian's.
RUN ln -s /usr/local/share/doc/keelson/examples . && ! ldd /usr/local/lib/keelson/* 2>&1 | grep 'not found'
ENV KUBECONFIG=/var/lib/keelson/admin.kubeconfig
VOLUME /var/lib/keelson
# There is no EXPOSE, because `docker run -P` would publish the port on every address.
HEALTHCHECK --interval=3s --start-period=3m CMD ["test", "-e", "/dev/shm/keelson-ready"]
ENTRYPOINT ["entrypoint"]
CMD ["up"]
