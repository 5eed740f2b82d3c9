# shellcheck shell=sh
# A move to another disk: its last pass and its commit, and the start from a disk that a move has retired.
# image/README.md#moving-to-another-disk has the rules.

# The file on a retired disk's first partition by which its owner asks for the old data. Editors may add an extension.
old_data_file=use-old-data
way_back="if the new disk is lost, create a file named $old_data_file beside this one: the board then starts with the data from before the move"

# Copies the last changes and commits, if the daemon has asked for that. DATA is mounted, and nothing writes to it. Restarts the board after
# the commit; returns if the move has failed before it.
finish_move() {
    move_folder=/new/data/move-system
    move=$(head -n 1 $move_folder/request 2>/dev/null) || return 0
    # One attempt only, so that a disk that hangs the board can't do that at every start.
    tell_move 'the board lost power or hung while it copied the last changes' && rm $move_folder/request && sync || return 0

    if [ "$try" = 1 ]; then
        tell_move 'the board has started another system meanwhile'
    elif ! await_new_disk; then
        tell_move 'the new disk did not appear after the restart: check its cable and power supply'
    elif ! on_card forget_old_data_file || ! copy_last_changes; then
        tell_move "$(sed -n 's/^failed //p' /run/bramble/move | grep . || echo 'copying the last changes took too long')"
    else
        commit_move
    fi
    say "the move to another disk has failed: $(tail -n 1 $move_folder/result)"
}

# tell_move TEXT: the reason that the daemon reports if this disk starts again.
tell_move() { printf '%s\n%s\n' "$move" "$1" >"$move_folder/result" && sync; }

# Sets `new_disk` to the disk that waits for this move.
find_new_disk() {
    for new_disk in $(disks); do
        [ "$(mark_of "$new_disk")" = "bramble waiting $move" ] && return 0
    done
    return 1
}

await_new_disk() {
    tries=120
    until find_new_disk && [ -e "$(part "$new_disk" 1)" ]; do
        tries=$((tries - 1))
        [ $tries -gt 0 ] || return 1
        sleep 0.5
        load_drivers
    done
    return 0
}

# The root has the programs for this.
copy_last_changes() {
    verb=finish
    if [ -n "$forced" ] || grep -q 'recovering journal' /run/bramble/fsck; then
        verb=recheck
    fi
    say "moving to $new_disk: copying the last changes ($verb)"

    for folder in dev proc sys run; do
        mount -o bind "/$folder" "/new/$folder"
    done
    fed chroot /new /usr/bin/timeout 3300 /usr/bin/unshare --mount /usr/lib/bramble/move-system $verb "$move" "$new_disk" >/run/bramble/move
    umount -l /new/dev /new/proc /new/sys /new/run
    [ "$(tail -n 1 /run/bramble/move)" = 'done' ]
}

# Restarts even if a write fails: it may have reached the disk, and the next start goes by what the disks say.
commit_move() {
    tell_move 'the board has started from its old disk again: that disk did not keep the mark of the move, or its old data was asked for'
    umount /new/data
    say "moving to $new_disk: retiring $disk"
    if retire_disk "$disk" "$move"; then
        say "moving to $new_disk: committed"
        activate_disk "$new_disk"
        on_card write_status 'the system and the data have moved from this disk to another one' \
            'this disk is retired, and only starts the system on the new disk' \
            "take this disk out of the board; put it back if the board does not start without it
$way_back"
        say "moving to $new_disk: restarting"
    fi
    restart_after 1
}

# Sets `old_disk` and `move` if the firmware may have started a retired disk. Restarts if it has changed a partition table.
find_old_disk() {
    old_disk=
    for disk in $(disks); do
        is_firmwares "$disk" || continue
        move=$(mark_of "$disk")
        case $move in
        'bramble retired '*) old_disk=$disk move=${move##* } && break ;;
        esac
    done
    [ -n "$old_disk" ] || return 0

    # The file goes first: on a disk that runs, it would take the next move back.
    has_card=yes
    if [ -n "$(on_card find /config -maxdepth 1 -iname "$old_data_file*")" ] && on_card forget_old_data_file; then
        say "$old_data_file: starting with the data from before the move"
        revive_disk "$old_disk" && restart_after 1
    fi
    has_card=

    # The new disk may have been moved in its turn. Its second sector still names the earlier move.
    for _ in 1 2 3; do
        for later in $(disks); do
            [ "$(mark_of "$later" 1)" = "bramble active $move" ] || continue
            mark=$(mark_of "$later")
            [ "${mark% *}" != 'bramble retired' ] || move=${mark##* }
        done
    done

    # The power failed right after the commit.
    if find_new_disk && activate_disk "$new_disk"; then
        say "moving to $new_disk: finished after an interruption"
        restart_after 1
    fi
}

forget_old_data_file() {
    [ -n "$(find /config -maxdepth 1 -iname "$old_data_file*")" ] || return 0
    mount -o remount,rw /config && find /config -maxdepth 1 -iname "$old_data_file*" -exec rm -r {} + && mount -o remount,ro /config
}

# is_successor DISK: of the retired disk.
is_successor() { [ -n "$old_disk" ] && [ "$(mark_of "$1")" = "bramble active $move" ]; }

# give_up_on_old_disk PROBLEM ADVICE: the note goes to the retired disk, which its owner can put into a computer.
give_up_on_old_disk() {
    disk=$old_disk has_card=yes
    give_up "this disk was retired by a move to another disk, and $1" "$2
$way_back"
}

# A retired disk keeps a board alive whose firmware can't start the new disk. But its kernel is never updated, so after an update it would
# roll the board back unasked.
check_old_disk() {
    [ -n "$old_disk" ] && [ "$try" != 1 ] || return 0
    mkdir -p /other
    usual=$(on_card sed -n 's/^boot_partition=\([23]\).*/\1/p' /config/autoboot.txt | head -n 1)
    words=$(slot_words "${usual:-2}")
    [ "${words%% *}" = "$root_hash" ] || give_up_on_old_disk 'the new disk has another system by now' 'take this disk out of the board'

    say "$old_disk is retired: starting the system on $disk"
    echo "$old_disk" >/run/bramble/old-disk
}
