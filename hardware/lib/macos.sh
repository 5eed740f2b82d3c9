# shellcheck shell=bash
# The macOS implementation: diskutil, BSD dd and dns-sd. debian.sh has the same functions for Linux. Not tested on a Mac: hardware/test runs
# it with fakes of diskutil, mount and dns-sd.

# about KEY TEXT: a line of `diskutil info`.
about() { printf '%s\n' "$2" | sed -n "s|^ *$1: *||p" | head -n 1; }

disk_names() { diskutil list | sed -n 's|^\(/dev/disk[0-9]*\) .*physical.*|\1|p'; }

# The disk below `/`: the volume's, or that of its APFS container's store.
system_disk() {
    local words store
    words=$(diskutil info / 2>/dev/null) || return 0
    store=$(about 'APFS Physical Store' "$words")
    [ -n "$store" ] || store=$(about 'Part of Whole' "$words")
    printf '%s\n' "$store" | sed 's|^\(disk[0-9]*\).*|/dev/\1|'
}

disk_look() {
    local words path
    path=$(printf '%s\n' "$1" | sed 's|^/dev/rdisk|/dev/disk|')
    case $path in
    /dev/disk[0-9]*) ;;
    *) return 1 ;;
    esac
    words=$(diskutil info "$path" 2>/dev/null) || return 1
    disk_path=$path disk_raw=/dev/r${path#/dev/} disk_whole=1 disk_parent=
    if [ "$(about Whole "$words")" = No ]; then
        disk_whole=0
        disk_parent=/dev/$(about 'Part of Whole' "$words")
    fi
    disk_size=$(about 'Disk Size' "$words" | sed 's/.*(\([0-9]*\) Bytes).*/\1/')
    case $disk_size in
    '' | *[!0-9]*) disk_size=0 ;;
    esac
    disk_bus=$(about Protocol "$words") disk_model=$(about 'Device / Media Name' "$words" | harmless)
    disk_readonly=0 disk_removable=0
    [ "$(about 'Media Read-Only' "$words")" != Yes ] || disk_readonly=1
    case "$(about 'Removable Media' "$words")/$(about 'Device Location' "$words")" in
    Removable/* | Yes/* | */External) disk_removable=1 ;;
    esac
    [ "$disk_bus" != 'Secure Digital' ] || disk_bus=sd disk_removable=1
    disk_use "$path"
}

disk_use() {
    local listed disks place
    disk_mounts='' disk_holds='' disk_system=0
    [ "$(system_disk)" != "$1" ] || disk_system=1
    listed=$(diskutil list "$1" 2>/dev/null) || listed=
    disk_holds=$(printf '%s\n' "$listed" | awk '$1 ~ /^[1-9][0-9]*:$/ && $3 !~ /^[*+0-9]/ { printf "%s%s", sep, $3; sep = ", " }' | harmless)
    # APFS volumes are mounted from a disk of their own, made from a container on this one.
    disks="${1#/dev/} $(printf '%s\n' "$listed" | sed -n 's/.*Container \(disk[0-9]*\).*/\1/p')"
    for place in $disks; do
        disk_mounts="$disk_mounts$(mount | sed -n "s|^/dev/${place}s[0-9s]* on \(.*\) (.*|\1, |p" | tr -d '\n')"
    done
    disk_mounts=${disk_mounts%, }
}

disk_unmount_words() { printf 'diskutil unmountDisk %s' "$1"; }
disk_unmount() { diskutil unmountDisk "$1" >/dev/null; }

# Read and write permissions on a raw disk go together, so a read tests both.
disk_writable() { if [ "$target_kind" = disk ]; then dd if="$1" of=/dev/null bs=512 count=1 2>/dev/null; else [ -w "$1" ]; fi; }

# Even root is denied until the terminal app has disk access (github.com/raspberrypi/rpi-imager/issues/99).
disk_refused_words() {
    if [ "$(id -u)" = 0 ]; then
        printf '%s' "macOS denies this terminal access to disks. In System Settings, Privacy & Security, Full Disk Access (or Files and" \
            " Folders, Removable Volumes), enable your terminal app, and then restart it"
    else
        printf "root privileges are required; run the command again with sudo"
    fi
}

# macOS has no flock, so the lock is a temporary folder with the owner's process ID.
target_lock() {
    disk_writable "$1" || return 1
    lock_folder=${TMPDIR:-/tmp}/bramble-flash.$(printf '%s' "$1" | tr -c 'A-Za-z0-9' '_')
    folder_lock "$lock_folder" 0 || return 2
    [ "$target_kind" != disk ] || disk_hold "$1"
}
target_unlock() {
    disk_let_go
    folder_unlock "$lock_folder"
}

# disk_hold PATH: an idle dd keeps the disk open. Once no process has it open for writing, macOS mounts it and writes to it, and a good card
# would fail verification (seen with another program: github.com/balena-io/etcher/issues/4422). The dd waits on an empty pipe, and exits
# with this script.
disk_holder=
disk_hold() {
    rm -f "$scratch/hold"
    mkfifo "$scratch/hold"
    dd of="$1" conv=notrunc <"$scratch/hold" 2>/dev/null &
    disk_holder=$!
    exec 9>"$scratch/hold"
}
disk_let_go() {
    [ -n "$disk_holder" ] || return 0
    exec 9>&-
    kill "$disk_holder" 2>/dev/null || true
    wait "$disk_holder" 2>/dev/null || true
    disk_holder=
}

# Opening the raw disk fails anyway while it is mounted.
disk_busy() { return 1; }
target_settle() { sync; }
disk_finish() { diskutil eject "$1" >/dev/null 2>&1 || true; }
disk_finish_words() { printf 'it is ejected: take it out'; }

dd_write() { dd ibs=65536 obs="$2" conv=notrunc of="$1"; }
dd_read() { dd bs="$2" count="$3" if="$1"; }
dd_put() { dd bs=4096 count=1 seek="$2" conv=notrunc if="$3" of="$1"; }
dd_get() { dd bs=4096 count=1 skip="$2" if="$1"; }
dd_spoil() { dd if=/dev/zero of="$1" bs=512 count=1 conv=notrunc 2>/dev/null; }
# dd_poke GROUP: BSD dd reports its progress on SIGINFO.
dd_poke() { kill -INFO -- "-$1" 2>/dev/null || true; }

file_size() { stat -f %z "$1"; }
file_in_use() { hdiutil info 2>/dev/null | grep -F -- "$1" || true; }
sum256() { shasum -a 256 | cut -d ' ' -f 1; }
home_of() { dscl . -read "/Users/$1" NFSHomeDirectory | sed 's/^[^ ]* //'; }

fat_tools_words() { printf 'mtools is needed to put bramble.toml into a file: brew install mtools'; }
# A disk's FAT is mounted, which macOS does by itself; mtools is for files.
fat_mounts() { [ "$target_kind" = disk ]; }

# fat_mount DISK NUMBER: mounts the partition, and sets fat_place. Partitions appear shortly after the disk is released.
fat_mount() {
    local part=$1s$2 tries=20
    disk_let_go
    while ((tries > 0)); do
        fat_place=$(about 'Mount Point' "$(diskutil info "$part" 2>/dev/null)")
        [ -z "$fat_place" ] || return 0
        diskutil mount "$part" >/dev/null 2>&1 || pause 0.5
        tries=$((tries - 1))
    done
    return 1
}
fat_unmount() { diskutil unmountDisk "$1" >/dev/null; }

# dns-sd never exits on its own, so it is stopped after the given time.
browse() {
    local listener words address
    words=$(mktemp "${TMPDIR:-/tmp}/bramble-browse.XXXXXX") || return 1
    dns-sd -Z _bramble._tcp local. >"$words" 2>/dev/null &
    listener=$!
    sleep "$1"
    kill "$listener" 2>/dev/null || true
    wait "$listener" 2>/dev/null || true
    # NAME._bramble._tcp SRV 0 0 PORT HOST. ; NAME._bramble._tcp TXT "…" "…"
    awk '
        $2 == "SRV" { host[$1] = $6; order[++n] = $1 }
        $2 == "TXT" { text = $0; sub(/^[^"]*/, "", text); texts[$1] = text }
        END {
            for (i = 1; i <= n; i++) {
                name = order[i]; sub(/\._bramble\._tcp.*/, "", name)
                printf "%s\t%s\t%s\n", name, host[order[i]], texts[order[i]]
            }
        }' "$words" | while IFS="$(printf '\t')" read -r name host texts; do
        host=${host%.}
        address=$(dscacheutil -q host -a name "$host" | sed -n 's/^ip_address: //p' | head -n 1)
        printf '%s\t%s\t%s\t%s\n' "$name" "$host" "${address:--}" "$texts"
    done
    rm -f "$words"
}
browse_words() { printf 'dns-sd'; }
