# shellcheck shell=bash
# The licence notices and the SBOM of the daemon, for images and packages. BRAMBLE_NOTICES may name a folder that image/notices has filled.

# A machine without Rust can still build from a downloaded daemon, for its owner's use. image/test fails on such an image.
can_add_notices() {
    [[ -n ${BRAMBLE_NOTICES:-} ]] || { command -v cargo && command -v python3; } >/dev/null || {
        note "warning: the daemon's licence notices are left out, so don't pass the result on; they need cargo and python3"
        return 1
    }
}

add_notices() {
    if [[ -n ${BRAMBLE_NOTICES:-} ]]; then
        install -D --mode 644 --target-directory "$tree/usr/share/bramble" "$BRAMBLE_NOTICES"/{NOTICES.txt,sbom.cdx.json}
    else
        # Cargo has no use for fakeroot's library.
        LD_PRELOAD='' "$image/notices" "$tree/usr/bin/bramble" "$tree/usr/share/bramble"
    fi
}
