# shellcheck shell=sh disable=SC2154 # boot_disks.rs sets the variables.
# On a board: the system is on $disk, whose partitions' names begin with $partition.

# expect NAME WANTED SEEN
expect() {
    if [ "$3" = "$2" ]; then echo "ok $1: $3"; else echo "FAILED $1: '$3' instead of '$2'"; fi
}

expect root "${partition}5" "$(ls "/sys/dev/block/$(mountpoint --fs-devno /)/slaves")"
expect data "/dev/${partition}7" "$(findmnt --noheadings --output SOURCE /data)"
expect "growing the data partition" active "$(systemctl is-active bramble-grow)"
expect "RAUC's slots" "/dev/${partition}5 /dev/${partition}2 /dev/${partition}6 /dev/${partition}3" \
    "$(sed -n 's/^device=//p' /etc/rauc/system.conf | xargs readlink -e | xargs)"

if [ "$disk" = sda ]; then
    expect scheduler bfq "$(sed 's/.*\[\(.*\)\].*/\1/' "/sys/block/$disk/queue/scheduler")"
fi
echo end
