# The image in which ./run builds on other systems than Debian; see docs/internals/container.md. The context is tools/.

# This stage keeps an edit of packages.sh from reinstalling everything, unless these lists have changed.
FROM docker.io/library/debian:12 AS lists
COPY packages.sh /
RUN bash -ec 'source /packages.sh; echo "${for_build[@]}" "${for_quick[@]}" "${for_test[@]}" >/packages'

FROM docker.io/library/debian:12 AS toolchain
ARG DEBIAN_FRONTEND=noninteractive
COPY --from=lists /packages /etc/troupe-packages
# apt's lists stay, because ./run looks up optional packages in them.
RUN apt-get update && \
    xargs apt-get install --yes --no-install-recommends ca-certificates python3-venv tini tzdata </etc/troupe-packages && \
    apt-get clean
ENV LANG=C.UTF-8
# The guides run these.
RUN apt-get update && apt-get install --yes --no-install-recommends cmake etcd-client make && apt-get clean

FROM toolchain AS devcontainer
RUN apt-get update && apt-get install --yes --no-install-recommends less openssh-client sudo && apt-get clean && \
    useradd --create-home --shell=/bin/bash developer && \
    echo 'developer ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/developer

FROM toolchain AS run
ARG DEBIAN_FRONTEND=noninteractive
ARG MORE_PACKAGES=
RUN [ -z "$MORE_PACKAGES" ] || \
    { apt-get update && apt-get install --yes --no-install-recommends $MORE_PACKAGES && apt-get clean; }
ARG USER_ID=0
RUN useradd --non-unique --uid="$USER_ID" --no-log-init --create-home developer
# It reaps orphans, and sends signals to the whole process group, as a terminal does.
ENTRYPOINT ["tini", "-g", "--"]
