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

# give_up PROBLEM [ADVICE]: a trial boot rolls back at once. Otherwise the board retries later, when the missing part may have appeared.
give_up() {
    say "$1"
    if [ "$try" = 1 ]; then
        say "the update failed: rolling back to the old system"
        restart_after 3
    fi
    advice=${2:-write a new card; writing this card again erases its volumes}
    say "$advice"
    show_cannot_start
    on_card write_status 'the kernel has started, but the system has not' "$1" "$advice"
    say "restarting in 60 s"
    restart_after 60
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
}

check_orders() {
    case "$root_hash,$hash_offset,$disk_id" in
    ?*,?*,?*) ;;
    *)
        give_up "the kernel's command line lacks bramble.hash, bramble.hash-offset or bramble.disk" \
            "undo your change of cmdline.txt on the card's partition BOOT, which must be one line"
        ;;
    esac
}
