# shellcheck shell=bash
# boot.vfat: what the Pi's firmware reads of a slot.

make_boot() {
    local header words
    cp "$image/boot/config.txt" "$work/boot/config.txt"
    cat "$work/config.kernel" >>"$work/boot/config.txt"
    # An update tells the owner's lines from ours by this copy (bundle-hook).
    cp "$work/boot/config.txt" "$work/boot/config.default"
    header=$(mini_uart "$work"/boot/*-rpi-3-b.dtb)
    words=$(grep -v '^#' "$image/boot/cmdline.txt" | tr -s '\n' ' ')
    echo "console=$header,115200 ${words}bramble.disk=$disk_id bramble.hash=$(<"$work/root.hash")" \
        "bramble.hash-offset=$(<"$work/root.hash-offset")" >"$work/boot/cmdline.txt"
    # Read from the card's first partition and nowhere else.
    mv "$work/boot/bootcode.bin" "$work/bootcode.bin"
    make_fat "$work/boot.vfat" "$boot_mib" BOOT "$boot_fat_id" "$work/boot"
}

# mini_uart TREE: the kernel's name for the UART at the header of all boards but the Pi 5. Raspberry Pi's trees count it first,
# Debian's second.
mini_uart() { dtc -q -I dtb -O dts "$1" | sed -n 's/^\t\tserial\([0-9]*\) = ".*\/serial@7e215040";/ttyS\1/p'; }

# make_fat FILE MIB LABEL ID FOLDER: a FAT with the folder's files and times that do not depend on today.
make_fat() {
    local file=$1 mib=$2 label=$3 id=$4 folder=$5 entries
    rm -f "$file"
    truncate --size="${mib}M" "$file"
    mkfs.vfat -F 32 -s "$((mib > 128 ? 2 : 1))" -n "$label" -i "$id" --invariant "$file" >/dev/null
    find "$folder" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
    mapfile -t entries < <(find "$folder" -mindepth 1 -maxdepth 1 | sort)
    MTOOLS_SKIP_CHECK=1 mcopy -s -m -Q -i "$file" "${entries[@]}" ::/
}
