# shellcheck shell=bash disable=SC2034 # What sources it uses these names.
# Shared by cross/build and cross/test: chooses how to build aarch64 programs on this machine.

target=aarch64-unknown-linux-gnu
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/..")
# A different rustc builds its own build scripts, so it must not share the host's target directory.
export CARGO_TARGET_DIR=$repository/target/cross/build

# The debug daemon is built with the tokio feature that the crates' tests need. Otherwise tokio and all its dependents would be built twice.
quick_daemon=(--package bramble --features tokio/test-util)
# Cargo.toml has these optimized for large stores, backups and simulations, which takes minutes.
if [[ -z ${CARGO_PROFILE_DEV_OPT_LEVEL:-} ]]; then
    for library in redb rustic_core zstd-sys bramble-{plan,state}; do
        quick_daemon+=(--config "profile.dev.package.$library.opt-level=0")
    done
fi

fail() {
    echo "$*" >&2
    exit 1
}

engine_answers() { { docker info || podman info; } >/dev/null 2>&1; }

# Sets `cargo` to what builds for the boards: plain cargo on a board, `cross` where it and a container engine are
# installed, and cargo with the toolchain of cross/setup anywhere else. CROSS_WAY=plain|cross|setup chooses.
choose_cargo() {
    local way=${CROSS_WAY:-}
    if [[ -z $way ]]; then
        if [[ $(uname -m) == aarch64 ]]; then
            way=plain
        elif command -v cross >/dev/null && engine_answers; then
            way=cross
        else
            way=setup
        fi
    fi
    [[ $way == cross ]] || command -v cargo >/dev/null || fail "cargo not found: install Rust (see https://rustup.rs)"
    case $way in
    plain)
        # shellcheck source=cross/static.sh
        . "$repository/cross/static.sh"
        cargo=(cargo)
        ;;
    cross)
        command -v cross >/dev/null || fail "cross not found: run 'cargo install cross --locked'"
        engine_answers || fail "no container engine answers: install Docker or Podman, or run 'cargo lab cross --exec $0'"
        cargo=(cross)
        ;;
    setup)
        "$repository/cross/setup"
        # shellcheck disable=SC1091 # cross/setup makes it.
        . "$repository/target/cross/toolchain/env"
        cargo=(cargo)
        ;;
    *)
        echo "CROSS_WAY must be plain, cross or setup, not $way" >&2
        exit 2
        ;;
    esac
    cd "$repository" || exit
}

# A board's C library may be a different version, so the program must be static.
check_static() {
    local program=$1 segments
    command -v readelf >/dev/null || { echo "readelf not found: cannot check that $program is static" >&2 && return; }
    segments=$(readelf --program-headers --wide "$program")
    if grep -Eq '^ *(INTERP|DYNAMIC) ' <<<"$segments"; then
        echo "$program is linked dynamically" >&2
        return 1
    fi
    grep -q 'AArch64' <<<"$(readelf --file-header "$program")"
}

# Runs an aarch64 program, with the emulator on other architectures. With `cross`, the emulator may exist only in its container: the program
# is then not run.
on_board() {
    if [[ $(uname -m) == aarch64 && $(uname -s) == Linux ]]; then
        "$@"
    elif command -v qemu-aarch64-static >/dev/null; then
        qemu-aarch64-static "$@"
    else
        echo "qemu-aarch64-static not found: $1 was not run" >&2
    fi
}
