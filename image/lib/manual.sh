# shellcheck shell=bash
# The manual, for images and packages. BRAMBLE_MANUAL may name a folder that image/manual has filled.

# Without the book, the web page's links to it lead to an explanation. image/test fails on such an image.
can_add_manual() {
    [[ -n ${BRAMBLE_MANUAL:-} || $(mdbook --version 2>/dev/null) == 'mdbook v0.5.'* ]] || command -v micromamba >/dev/null || {
        note "warning: the manual is left out; it needs micromamba, or mdbook 0.5"
        return 1
    }
}

add_manual() {
    local folder=$tree/usr/share/bramble/manual
    if [[ -n ${BRAMBLE_MANUAL:-} ]]; then
        mkdir -p "$folder"
        cp -R --no-preserve=mode,ownership "$BRAMBLE_MANUAL/." "$folder/"
    else
        # micromamba has no use for fakeroot's library.
        LD_PRELOAD='' "$image/manual" --output "$folder" >/dev/null
    fi
}
