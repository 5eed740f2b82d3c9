# shellcheck shell=sh
# What the initramfs writes into status.txt. A note that cannot be written is skipped.

pstore=/sys/fs/pstore

# on_card COMMAND…: runs a command while the card's first partition is mounted.
on_card() {
    # Until the card is found, $disk may be a stranger's disk.
    [ -n "$has_card" ] || return 0
    status_folder=/config
    mkdir -p /config
    mount -t vfat -o ro "$(part "$disk" 1)" /config || return 0
    "$@"
    card_result=$?
    umount /config
    return $card_result
}

# Tells of a crash of the kernel, or else of a card's first start. The running system writes the next note.
note_start() {
    if [ -s "$status_run/crash" ]; then
        write_status 'the kernel has started again' 'the kernel crashed in the start before' \
            'check the power supply; if that does not help, report a bug, with this file'
    elif grep -qs "$status_unstarted" "$status_folder/status.txt"; then
        write_status 'the kernel has started, and has mounted the system on the card' \
            'if the board had this card for five minutes, the system hangs while it starts' \
            'give the board five minutes; if this text stays, connect a screen and report a bug, with this file'
    fi
}

# Saves the record of a panic that the kernel left in memory (ramoops), which outlasts a restart but not a power cut. Keeps only the lines that
# name the crash: the others show registers, which may hold anything.
read_crash() {
    modprobe -q ramoops
    mount -t pstore pstore "$pstore" 2>/dev/null || return 0
    cat "$pstore"/dmesg-* 2>/dev/null | grep -E 'Kernel panic|Unable to handle|Internal error|Comm: |\] (pc|lr) : ' >"$status_run/crash"
    rm -f "$pstore"/dmesg-*
    umount "$pstore"
}
