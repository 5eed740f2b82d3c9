# shellcheck shell=bash
# The kernel's modules: a headless board needs few of them.

# Removes what image/modules.drop names, but not drivers of USB devices and of overlays, and not what a kept module depends on.
slim_modules() {
    local kernel
    kernel=$(kernel_version)
    local modules=$tree/usr/lib/modules/$kernel
    depmod -b "$tree" "$kernel"
    sed 's/ *#.*//; /^$/d' "$image/modules.drop" >"$work/modules.drop"
    # For image/test: the kernel's options, and its device aliases before any module is removed.
    cp "$modules/modules.alias" "$work/modules.alias"
    cat "$tree/boot/config-$kernel" >"$work/kernel.config" 2>/dev/null || cp "$modules/config" "$work/kernel.config"
    (cd "$modules" && find kernel -name '*.ko*' | sort) >"$work/modules.all"
    reads_our_root "$modules"
    grep -v -E -f "$work/modules.drop" "$work/modules.all" >"$work/modules.wanted"
    usb_drivers "$modules" >>"$work/modules.wanted"
    overlay_drivers "$modules" >>"$work/modules.wanted"
    with_dependencies "$modules" <"$work/modules.wanted" >"$work/modules.kept"
    (cd "$modules" && comm -23 "$work/modules.all" "$work/modules.kept" | xargs -r rm -f && find kernel -type d -empty -delete)
    [[ $base != debian ]] || make_tryboot_module "$kernel"
    depmod -b "$tree" "$kernel"
}

# usb_drivers FOLDER: paths of the modules that the kernel loads for a USB device, as anything may be plugged into a board.
usb_drivers() {
    awk 'FILENAME ~ /modules\.alias$/ { if ($2 ~ /^usb:/) usb[$3]; next }
         { name = $0; gsub(/.*\/|\.ko.*/, "", name); gsub(/-/, "_", name); if (name in usb) print }' "$1/modules.alias" "$work/modules.all"
}

# overlay_drivers FOLDER: paths of the modules for the devices that the boot partition's overlays describe, such as a HAT's sensors.
# I2C and SPI also match a `compatible` without its vendor.
overlay_drivers() {
    local overlay
    for overlay in "$work"/boot/overlays/*.dtbo; do
        dtc -q -f -I dtb -O dts "$overlay" | sed -n 's/^\s*compatible = //p'
    done | sed 's/\\0/ /g; s/", "/ /g; s/[";]//g' | tr ' ' '\n' >"$work/overlay.devices"

    awk 'FILENAME ~ /overlay\.devices$/ { named["of:N*T*C" $0]; sub(/^[^,]*,/, ""); named["i2c:" $0]; named["spi:" $0]; next }
         FILENAME ~ /modules\.alias$/ { if ($2 in named) wanted[$3]; next }
         { name = $0; gsub(/.*\/|\.ko.*/, "", name); gsub(/-/, "_", name); if (name in wanted) print }' \
        "$work/overlay.devices" "$1/modules.alias" "$work/modules.all"
}

# reads_our_root FOLDER: checks for erofs and dm-verity, without which the kernel cannot mount the root.
reads_our_root() {
    local name
    for name in erofs dm-verity; do
        grep -q "/$name\.ko" "$work/modules.all" "$1/modules.builtin" ||
            die "the kernel ${1##*/} has no $name, which the root file system needs: use a newer kernel (Raspberry Pi's have had erofs since April 2025)"
    done
}

# with_dependencies FOLDER: reads module paths, and prints them with all their dependencies, sorted. Includes soft dependencies: vc4 waits
# for HDMI audio before it shows a picture. FOLDER has depmod's lists.
with_dependencies() {
    awk 'function name_of(path) { gsub(/.*\/|\.ko.*/, "", path); gsub(/-/, "_", path); return path }
         function need(path) { if (path != "" && !(path in seen)) { seen[path]; queue[++last] = path } }
         FILENAME ~ /modules\.dep$/ { path = $1; sub(/:$/, "", path); $1 = ""; needs[path] = $0; path_of[name_of(path)] = path; next }
         FILENAME ~ /modules\.softdep$/ { if ($1 == "softdep") for (i = 3; i <= NF; i++) asks[name_of($2)] = asks[name_of($2)] " " name_of($i); next }
         { need($1) }
         END {
             while (done < last) {
                 path = queue[++done]
                 print path
                 n = split(needs[path], more, " "); for (i = 1; i <= n; i++) need(more[i])
                 n = split(asks[name_of(path)], more, " "); for (i = 1; i <= n; i++) need(path_of[more[i]])
             }
         }' "$1/modules.dep" "$1/modules.softdep" - | sort -u
}
