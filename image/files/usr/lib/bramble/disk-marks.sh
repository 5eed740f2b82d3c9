# shellcheck shell=sh
# The marks of a move to another disk. The initramfs and move-system both use this file, so it works in busybox's shell.
# image/README.md#moving-to-another-disk has the rules.
#
# A mark is text in the unused boot code of the partition table's sector. So one write of one sector changes a disk's mark and its partitions.

mark_offset=256 mark_bytes=48
# The type of the fourth partition.
extended_type_offset=498

# sector_of DISK [NUMBER]: a sector, by default the partition table.
sector_of() { dd if="/dev/$1" bs=512 skip="${2:-0}" count=1 2>/dev/null; }

# mark_of DISK [SECTOR]: `bramble STATE MOVE` on a disk that has taken part in a move.
mark_of() { sector_of "$@" | tail -c +$((mark_offset + 1)) | head -c $mark_bytes | tr -cd 'a-z0-9 '; }

# set_mark FILE MARK: changes the mark in a copy of the table.
set_mark() {
    { printf %s "$2" && head -c $((mark_bytes - ${#2})) /dev/zero; } | dd of="$1" bs=1 seek=$mark_offset conv=notrunc 2>/dev/null
}

# put_table DISK FILE: writes the table, and reads it back from the disk itself.
put_table() {
    [ "$(tail -c 2 "$2" | od -A n -t x1)" = ' 55 aa' ] &&
        dd if="$2" of="/dev/$1" bs=512 count=1 conv=notrunc,fsync 2>/dev/null &&
        blockdev --flushbufs "/dev/$1" &&
        [ "$(sector_of "$1" | sha256sum)" = "$(sha256sum <"$2")" ]
}

# change_table DISK MARK TYPE: sets the mark, and the fourth partition's type (in octal).
change_table() {
    table=${marks_run:-/run/bramble}/table
    sector_of "$1" >"$table" &&
        set_mark "$table" "$2" &&
        printf %b "\\0$3" | dd of="$table" bs=1 seek=$extended_type_offset conv=notrunc 2>/dev/null &&
        put_table "$1" "$table"
}

# retire_disk DISK MOVE: the commit. With the type 0xda ("no file system"), no kernel finds the roots and DATA in the extended partition, so
# the systems of earlier releases can't start from this disk either.
retire_disk() { change_table "$1" "bramble retired $2" 332; }

# revive_disk DISK: takes that back.
revive_disk() { change_table "$1" '' 017; }

# activate_disk DISK: gives a waiting disk its real table, which move-system has left in the second sector.
activate_disk() {
    table=${marks_run:-/run/bramble}/table
    sector_of "$1" 1 >"$table" && put_table "$1" "$table"
}
