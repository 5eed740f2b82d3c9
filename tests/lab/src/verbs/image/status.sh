# shellcheck shell=sh
# On a board: what a note does to the first partition. Each check says `ok NAME` or `FAILED NAME: …`.
card=/boot/firmware
device=$(findmnt -no SOURCE $card)

check() {
    rm -f /run/bramble/status-writes
    if said=$("$1" 2>&1) && findmnt -no OPTIONS $card | grep -q '^ro,'; then echo "ok $1"; else echo "FAILED $1: $said"; fi
}
note() { /usr/lib/bramble/write-status test "$1" nothing; }
edit() { mount -o remount,rw $card && sh -c "cd $card && $1" && mount -o remount,ro $card; }
copy() { dd if="$device" of="/tmp/$1" bs=1M count=8 iflag=direct status=none; }

# The allocation tables end where the root folder begins. That folder's entry of status.txt gets a new time.
a_note_allocates_nothing() {
    copy before && note one && copy after || return 1
    folder=$(($(od -A n -t u2 -j 14 -N 2 /tmp/before) + 2 * $(od -A n -t u4 -j 36 -N 4 /tmp/before)))
    busybox cmp -l /tmp/before /tmp/after | busybox awk -v folder=$folder '
        { sector = int(($1 - 1) / 512) }
        sector < folder { print "sector " sector " has changed"; bad = 1 }
        sector == folder { entries[int(($1 - 1) / 32)] }
        END { exit bad || length(entries) > 1 || NR == 0 }'
}
a_read_only_partition_costs_the_note() {
    blockdev --setro "$device"
    note two
    result=$?
    blockdev --setrw "$device" && [ $result != 0 ] && grep -w one $card/status.txt
}
a_full_partition_costs_the_note_if_the_file_is_gone() {
    edit 'rm status.txt && ! cat /dev/zero >filler' && ! note three && edit 'rm filler'
}
a_missing_file_is_created() { edit 'rm -f status.txt' && note four && grep -w four $card/status.txt; }
foreign_content_is_not_overwritten() {
    edit 'cp autoboot.txt status.txt' && ! note five && busybox cmp $card/autoboot.txt $card/status.txt && edit 'rm status.txt'
}
the_partition_is_clean() { fsck.vfat -n "$device"; }

systemctl stop bramble
check a_note_allocates_nothing
check a_read_only_partition_costs_the_note
check a_full_partition_costs_the_note_if_the_file_is_gone
check a_missing_file_is_created
check foreign_content_is_not_overwritten
check the_partition_is_clean
systemctl start bramble
echo end
