# shellcheck shell=bash
# The update: boot.vfat and root.img of this build, signed, for `bramble update --bundle`.

make_bundle() {
    local folder=$work/bundle bundle=$output/$name.raucb protocol kernel
    # The daemon may be for another processor, so its `--version` is read from the file. Daemons before protocol 2 have none.
    protocol=$(grep -aoE '\(node protocol [0-9]+\)' "$tree/usr/bin/bramble" | sed -n '1s/[^0-9]//gp') || true
    rm -f "$bundle"
    mkdir -p "$folder"
    ln "$work/boot.vfat" "$work/root.img" "$folder/"
    grep -q '^upstream_kernel=1' "$work/config.kernel" && kernel=debian || kernel=raspberrypi
    sed "s/^kernel=.*/kernel=$kernel/" "$image/bundle-hook" >"$folder/hook"
    chmod 755 "$folder/hook"
    cat >"$folder/manifest.raucm" <<END
[update]
compatible=bramble-arm64
version=$version
${protocol:+build=protocol-$protocol}

[bundle]
format=verity

[hooks]
filename=hook
hooks=install-check

[image.rootfs]
filename=root.img

[image.boot]
filename=boot.vfat
hooks=post-install
END
    rauc bundle --cert="${cert:-$keys/update.pem}" --key="${key:-$keys/update.key}" \
        --keyring="${cert:-$keys/update.pem}" "$folder" "$bundle"
}
