# shellcheck shell=bash
# root.img: the tree as erofs, with its dm-verity tree behind it. Nothing in it depends on when or where it is made.

# No salt and a fixed id: the hash depends on the contents alone.
make_root() {
    local root=$work/root.img size blocks=()

    # The default is this computer's page size, and the image's kernel can't mount the 16 KiB of a Pi 5.
    # Debian 12's mkfs.erofs lacks the option.
    [[ $(mkfs.erofs --help 2>&1) != *' -b'* ]] || blocks=(-b4096)
    mkfs.erofs --quiet "${blocks[@]}" -zlz4hc -C65536 -T"$SOURCE_DATE_EPOCH" -U"$root_uuid" -x-1 "$root" "$tree"
    (($(erofs_block_size "$root") == 4096)) ||
        die "mkfs.erofs made blocks of $(erofs_block_size "$root") bytes instead of 4096: use Debian 13's erofs-utils"

    size=$(stat --format=%s "$root")
    ((size % 4096 == 0)) || die "root.img is not a whole number of blocks: $size bytes"
    veritysetup format --salt=- --uuid="$verity_uuid" --hash-offset="$size" "$root" "$root" >"$work/verity"
    sed -n 's/^Root hash:[[:space:]]*//p' "$work/verity" >"$work/root.hash"
    echo "$size" >"$work/root.hash-offset"
    (($(stat --format=%s "$root") <= root_mib * 1024 * 1024)) ||
        die "root.img has $(stat --format=%s "$root") bytes: more than a slot's $root_mib MiB"
}

# erofs_block_size FILE: from the superblock's field blkszbits.
erofs_block_size() { echo $((1 << $(od --address-radix n --format u1 --skip-bytes 1036 --read-bytes 1 "$1"))); }
