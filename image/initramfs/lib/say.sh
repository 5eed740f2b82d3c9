# shellcheck shell=sh
# Console messages, giving up, and the boot parameters.

# say TEXT: on all consoles, even with `quiet`.
say() { echo "<3>bramble: $*" >/dev/kmsg; }

# note TEXT: in the kernel's log only.
note() { echo "<6>bramble: $*" >/dev/kmsg; }

# restart_after SECONDS: waits so that the message can be read, then reboots. Never opens a shell: that would give root to anyone with
# physical access.
restart_after() {
    sync
    sleep "$1"
    reboot -f
    sleep 1000
}

# give_up TEXT: a trial boot rolls back at once. Otherwise the board retries later, when the missing part may have appeared.
give_up() {
    say "$*"
    if [ "$try" = 1 ]; then
        say "the update failed: rolling back to the old system"
        restart_after 3
    fi
    say "restarting in 60 s"
    restart_after 60
}

# cell FILE: a big-endian 32-bit number from the device tree; empty if the file does not exist.
cell() {
    [ -e "$1" ] || return 0
    # shellcheck disable=SC2046 # Four words.
    set -- $(hexdump -n 4 -e '4/1 "%u "' "$1")
    echo $(($1 * 16777216 + $2 * 65536 + $3 * 256 + $4))
}

# Reads the kernel command line and the firmware's values. bramble.hash, bramble.hash-offset: see the README. bramble.disk: the MBR's ID.
read_orders() {
    root_hash='' hash_offset='' disk_id=''
    # shellcheck disable=SC2013 # Words, not lines.
    for word in $(cat /proc/cmdline); do
        case $word in
        bramble.hash=*) root_hash=${word#*=} ;;
        bramble.hash-offset=*) hash_offset=${word#*=} ;;
        bramble.disk=*) disk_id=${word#*=} ;;
        esac
    done
    chosen=/proc/device-tree/chosen/bootloader
    try=$(cell $chosen/tryboot)
    try=${try:-0}
    # A Pi 5's boot EEPROM from before May 2024 always reports partition 0, which counts as unknown.
    told_partition=$(cell $chosen/partition)
    case $told_partition in
    2 | 3) ;;
    *) told_partition='' ;;
    esac
    boot_mode=$(cell $chosen/boot-mode)
    case "$root_hash,$hash_offset,$disk_id" in
    ?*,?*,?*) ;;
    *) give_up "the kernel's command line lacks bramble.hash, bramble.hash-offset or bramble.disk" ;;
    esac
}
