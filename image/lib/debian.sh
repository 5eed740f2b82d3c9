# shellcheck shell=bash
# --base debian: a tree of Debian 13's packages.

debian_tree() {
    local wanted
    mkdir -p "$tree"
    : >"$work/status"
    apt_for "$work/status" trixie
    newer_packages 'rauc rauc-service libnl-* raspi-firmware'
    mapfile -t wanted < <(listed "")
    fetch linux-image-arm64 raspi-firmware "${wanted[@]}"
    unpack "$tree"
    users_of_debian
    # Debian's new kernel layout keeps all files of a kernel in one folder. The boot files move out of the root.
    local kernel
    kernel=$(kernel_version)
    fetch_headers "$kernel"
    mkdir -p "$work/boot"
    mv "$tree/usr/lib/modules/$kernel/vmlinuz" "$work/kernel"
    cp "$tree/usr/lib/modules/$kernel"/dtb/broadcom/bcm2*-rpi-*.dtb "$work/boot/"
    rm -rf "$tree/usr/lib/modules/$kernel/dtb" "$tree/usr/lib/linux-image-$kernel"
    move_firmware
    rm -rf "$work/boot/overlays"
    mkdir "$work/boot/overlays"
    dtc -q -I dts -O dtb -o "$work/boot/overlays/bcm2712d0.dtbo" "$image/boot/bcm2712d0.dts"
    # Compression halves the size; the Pi's firmware detects it by the first bytes.
    gzip --no-name --best <"$work/kernel" >"$work/boot/kernel8.img"
    # The header's UART is clocked by the core clock, which this kernel scales on a Pi 4. That garbles the console unless the clock is fixed
    # (see /etc/default/raspi-firmware in Debian's raspi-firmware).
    printf 'upstream_kernel=1\nkernel=kernel8.img\n[pi4]\ncore_freq=360\n[all]\n' >"$work/config.kernel"
}

# Moves the Pi's firmware from the root to the boot files.
move_firmware() {
    cp -R "$tree"/usr/lib/raspi-firmware/. "$work/boot/"
    # Firmware variants for cameras and for debugging are not needed.
    rm -f "$work"/boot/{start,fixup}*{_x,_db,4x,4db}.*
    rm -rf "$tree/usr/lib/raspi-firmware" "$tree"/etc/{initramfs,kernel,default/raspi-firmware*}
}

# newer_packages NAMES: takes these from Debian's next release, and nothing else.
# RAUC before 1.15.1 does not understand what kernels since 6.19 say of dm-verity, and refuses every bundle
# (github.com/rauc/rauc/issues/1842); its libnl comes with it. Firmware before the middle of 2025 does not know
# kernel_watchdog_timeout.
newer_packages() {
    local debian
    debian=$(head -n 1 "$work/apt/sources.list")
    echo "${debian/ trixie main/ forky main}" >>"$work/apt/sources.list"
    printf '\nPackage: %s\nPin: release n=forky\nPin-Priority: %s\n' '*' 1 "$1" 600 >>"$work/apt/preferences"
}

# What base-passwd's script would do.
users_of_debian() {
    local masters=$tree/usr/share/base-passwd day=$((SOURCE_DATE_EPOCH / 86400))
    sed 's/:\*:/:x:/' "$masters/passwd.master" >"$tree/etc/passwd"
    sed 's/:\*:/:x:/' "$masters/group.master" >"$tree/etc/group"
    sed "s/^\([^:]*\):.*/\1:*:$day:0:99999:7:::/" "$masters/passwd.master" >"$tree/etc/shadow"
    sed 's/^\([^:]*\):.*/\1:*::/' "$masters/group.master" >"$tree/etc/gshadow"
    chmod 640 "$tree/etc/shadow" "$tree/etc/gshadow"
}

# The one kernel of the tree.
kernel_version() {
    local found=("$tree"/usr/lib/modules/*)
    ((${#found[@]} == 1)) || die "expected exactly one kernel in the tree, found: ${found[*]##*/}"
    echo "${found[0]##*/}"
}
