# shellcheck shell=sh
# How a board without a screen reports: status.txt on the card's first partition, and the LED. The initramfs and the running system
# both use this file, so it works without the daemon and in busybox's shell. image/README.md#the-status-file has the rules.

status_title='Bramble: the status of this board'
status_unstarted='no board has started from this card yet'
# The file never changes its length, so a note allocates nothing on the partition that has autoboot.txt.
status_bytes=4096
# Limits the writes of a board whose failure comes and goes.
status_writes_a_day=12
status_folder=/boot/firmware
status_run=/run/bramble

# status_summary PROGRESS PROBLEM ADVICE: the part of a note that tells one failure from another.
status_summary() {
    printf '%s\n\n' "$status_title"
    status_field 'Progress:  ' "$1"
    status_field 'Problem:   ' "$2"
    status_field 'What to do:' "$3"
}

status_field() { printf '%s %s\n' "$1" "$2" | sed '2,$s/^/            /'; }

# status_page: pads its input to the file's length, or cuts it after a whole line.
status_page() {
    status_text=$({ cat && echo; } | tr -d '\000-\011\013-\037' | head -c $((status_bytes - 1)) | sed '$d')
    { printf "%s\n%${status_bytes}s" "$status_text" '' | head -c $((status_bytes - 1)); } 2>/dev/null
    echo
}

# status_of_new_card: the file as image/build writes it.
status_of_new_card() {
    status_summary "$status_unstarted" \
        'if a board had this card for five minutes, its firmware or the kernel did not start' \
        'check the power supply, reseat the card, or write the card again; the LED may flash a code of the firmware' | status_page
}

# status_details: what helps with a bug report. Each line is cut short, and none has a secret.
status_details() {
    printf '\nThe board rewrites this file only when the lines above change. The details are from that moment.\n\n'
    {
        echo "Time:   $(date -u '+%F %R') UTC by the board's clock, $(cut -d . -f 1 /proc/uptime) s after the start"
        echo "Board:  $(tr -d '\000' </proc/device-tree/model)$(status_eeprom)"
        echo "System: $(sed -n 's/^VERSION=\(.*\)/Bramble \1, /p' /etc/bramble/release /new/etc/bramble/release)Linux $(uname -r)"
        if [ -d /run/systemd/system ]; then
            echo "Name:   $(uname -n).local"
            for status_link in /sys/class/net/*/device; do
                status_link=${status_link%/device}
                ip -brief address show dev "${status_link##*/}" | tr -s ' '
            done | status_section Interfaces 4
            timeout 10 systemctl --failed --plain --no-legend | cut -d ' ' -f 1 | status_section 'Failed units' 5
        fi
        status_section "The daemon's last errors" 3 <"$status_run/daemon-errors"
        status_section 'The crash before this start' 6 <"$status_run/crash"
        # The initramfs leaves the watchdog running on purpose.
        dmesg -r | sed -n '/watchdog did not stop/d; s/^<\([0-4]\|[89]\|1[0-2]\)>//p' | status_section "The kernel's last warnings" 10
    } 2>/dev/null | cut -c 1-200
}

status_eeprom() {
    status_built=$(cell /proc/device-tree/chosen/bootloader/build-timestamp)
    [ -z "$status_built" ] || echo ", boot EEPROM of $(date -u -d "@$status_built" +%F)"
}

# status_section TITLE LINES: the last lines of its input under a title; nothing if there are none.
status_section() { tail -n "$2" | sed "s/^/  /; 1s/^/\n$1:\n/"; }

# write_status PROGRESS PROBLEM ADVICE: writes a note, unless the file has the same one. Callers ignore a failure, or retry later.
write_status() {
    status_file=$status_folder/status.txt
    status_new=$(status_summary "$@")
    [ "$(sed -n '/^ *$/{2!q}; p' "$status_file" 2>/dev/null)" != "$status_new" ] || return 0
    # On a damaged FAT, two files can share their sectors.
    if [ -s "$status_file" ] && ! head -n 1 "$status_file" | grep -qF "$status_title"; then
        echo "$status_file has foreign content: delete that file" >&2
        return 1
    fi
    status_count || return 1
    { echo "$status_new" && status_details; } | status_page >"$status_run/status.txt" || return 1
    status_was=$(grep " $status_folder vfat ro," /proc/mounts)
    [ -z "$status_was" ] || mount -o remount,rw "$status_folder" || return 1
    dd if="$status_run/status.txt" of="$status_file" bs=$status_bytes conv=notrunc,fsync status=none
    status_result=$?
    [ -z "$status_was" ] || mount -o remount,ro "$status_folder"
    return $status_result
}

# Counts an attempt to write; fails if this day of the board's uptime has had enough.
status_count() {
    status_day=$(($(cut -d . -f 1 /proc/uptime) / 86400))
    status_writes=$(sed -n "s/^$status_day //p" "$status_run/status-writes" 2>/dev/null)
    if [ "${status_writes:-0}" -ge $status_writes_a_day ]; then
        echo "status.txt has changed $status_writes_a_day times today" >&2
        return 1
    fi
    echo "$status_day $((${status_writes:-0} + 1))" >"$status_run/status-writes"
}

# The LED's pattern for a board that cannot start. daemon/hardware/appliance/src/board/led.rs has the others.
show_cannot_start() {
    modprobe -q ledtrig_timer
    for led in ACT led0 PWR led1; do
        led=/sys/class/leds/$led
        [ -e $led/trigger ] || continue
        # Choosing the trigger again would restart the pattern.
        [ -e $led/delay_on ] || echo timer >$led/trigger
        echo 3000 >$led/delay_on
        echo 500 >$led/delay_off
        return
    done
}

# cell FILE: a big-endian 32-bit number from the device tree; empty if the file does not exist.
cell() {
    [ -e "$1" ] || return 0
    # shellcheck disable=SC2046 # Four words.
    set -- $(od -A n -N 4 -t u1 "$1")
    echo $(($1 * 16777216 + $2 * 65536 + $3 * 256 + $4))
}
