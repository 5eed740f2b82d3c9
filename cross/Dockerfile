# The container that `cross` builds and tests in; Cargo.toml names this file. cross mounts a Rust toolchain for amd64, on any machine.
FROM --platform=linux/amd64 debian:12-slim
# The packages that cross/setup installs, and then the programs that tests run.
RUN apt-get update \
    && apt-get install --yes --no-install-recommends \
        gcc libc6-dev gcc-aarch64-linux-gnu libc6-dev-arm64-cross protobuf-compiler libprotobuf-dev \
        bzip2 ca-certificates git openssh-client openssh-sftp-server procps restic xz-utils \
    && rm -rf /var/lib/apt/lists/*
COPY debian-archive fetch-qemu /usr/local/bin/
RUN fetch-qemu /usr/local/bin/qemu-aarch64-static
# The entrypoint adds the caller's account. Without setuid programs, write access to the accounts doesn't lead to root.
RUN chmod a+w /etc/passwd && find /usr -type f -perm /6000 -exec chmod a-s {} +
COPY entrypoint runner /usr/local/bin/
ENTRYPOINT ["entrypoint"]
ENV HOME=/tmp
# Otherwise this cargo and the machine's own would keep rebuilding each other's build scripts in target/debug.
ENV CARGO_BUILD_BUILD_DIR=/target/container
# The tests then build faster and take less room. A panic still names its line.
ENV CARGO_PROFILE_DEV_DEBUG=false CARGO_INCREMENTAL=0
ENV CC_aarch64_unknown_linux_gnu=aarch64-linux-gnu-gcc AR_aarch64_unknown_linux_gnu=aarch64-linux-gnu-ar
ENV CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=aarch64-linux-gnu-gcc
ENV CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUNNER=/usr/local/bin/runner
# cross/static.sh explains these flags.
ENV CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS="-Ctarget-feature=+crt-static -Crelocation-model=static -Cforce-unwind-tables=no"
ENV CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTDOCFLAGS="-Ctarget-feature=+crt-static -Crelocation-model=static"
