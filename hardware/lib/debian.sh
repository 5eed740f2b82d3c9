# shellcheck shell=bash
# The Linux implementation: lsblk, dd and avahi. macos.sh has the same functions for macOS.

# pair KEY LINE: a value of lsblk's --pairs.
pair() {
    local rest=${2#*"$1=\""}
    [ "$rest" != "$2" ] || return 0
    printf '%b' "${rest%%\"*}" | sed 's/^ *//; s/ *$//'
}

# The paths of all non-empty disks, one per line.
disk_names() {
    local line name
    lsblk --bytes --nodeps --pairs --paths --output NAME,TYPE,SIZE 2>/dev/null | while IFS= read -r line; do
        name=$(pair NAME "$line")
        case $name in
        /dev/zram* | /dev/ram* | /dev/fd*) continue ;;
        esac
        [ "$(pair TYPE "$line")" != disk ] || [ "$(pair SIZE "$line")" = 0 ] || printf '%s\n' "$name"
    done
}

# disk_look PATH: sets the disk_* variables. False if PATH is not a disk.
disk_look() {
    local line
    line=$(lsblk --bytes --nodeps --pairs --paths --output NAME,TYPE,SIZE,RM,HOTPLUG,RO,TRAN,VENDOR,MODEL -- "$1" 2>/dev/null) || return 1
    [ -n "$line" ] || return 1
    disk_path=$1 disk_raw=$1 disk_whole=1 disk_parent=
    case $(pair TYPE " $line") in
    disk | loop) ;;
    *)
        disk_whole=0
        disk_parent=$(lsblk --nodeps --noheadings --paths --output PKNAME -- "$1" 2>/dev/null | head -n 1)
        ;;
    esac
    disk_size=$(pair SIZE " $line") disk_bus=$(pair TRAN " $line")
    disk_model=$(printf '%s %s' "$(pair VENDOR " $line")" "$(pair MODEL " $line")" | sed 's/^ *//; s/ *$//' | harmless)
    disk_readonly=0 disk_removable=0
    [ "$(pair RO " $line")" != 1 ] || disk_readonly=1
    [ "$(pair RM " $line")" != 1 ] && [ "$(pair HOTPLUG " $line")" != 1 ] && [ "$disk_bus" != usb ] || disk_removable=1
    case $1 in
    /dev/mmcblk*)
        disk_bus=sd
        # lsblk reports soldered eMMC as a card.
        if [ "$(cat "/sys/block/${1##*/}/device/type" 2>/dev/null)" = MMC ]; then disk_bus=emmc disk_removable=0; fi
        ;;
    esac
    disk_use "$1"
}

# The disk's contents, its mount points, and whether it holds this machine's system.
disk_use() {
    local line place label what
    disk_mounts='' disk_holds='' disk_system=0
    while IFS= read -r line; do
        place=$(pair MOUNTPOINT " $line") label=$(pair LABEL " $line" | harmless) what=$(pair FSTYPE " $line")
        case $(pair TYPE " $line") in
        disk | part | loop) ;;
        # Volumes that the system has opened on it (LVM, LUKS, RAID) are in use even where nothing is mounted.
        *) [ -n "$place" ] || place="$(pair NAME " $line") (opened)" ;;
        esac
        [ -z "$what" ] || disk_holds="$disk_holds${disk_holds:+, }${label:-$what}"
        [ -n "$place" ] || continue
        disk_mounts="$disk_mounts${disk_mounts:+, }$place"
        case $place in
        / | /boot | /boot/* | /usr | /var | /var/* | /home | /opt | /srv | /etc | /nix | '[SWAP]') disk_system=1 ;;
        esac
    done <<LINES
$(lsblk --pairs --paths --output NAME,TYPE,FSTYPE,LABEL,MOUNTPOINT -- "$1" 2>/dev/null)
LINES
}

# The command with which the user can unmount the disk.
disk_unmount_words() { printf 'umount %s?*' "$1"; }

# Unmounts all of it.
disk_unmount() {
    local line place
    lsblk --pairs --paths --output NAME,TYPE,MOUNTPOINT -- "$1" | while IFS= read -r line; do
        place=$(pair MOUNTPOINT " $line")
        [ -z "$place" ] || umount -- "$place" || return 1
    done
}

# disk_writable PATH: whether this user may write there.
disk_writable() { [ -w "$1" ]; }
disk_refused_words() { printf "root privileges are required; run the command again with sudo"; }

# target_lock PATH: locks the target until this script exits. udev honours the lock, so no desktop mounts a half-written card.
target_lock() {
    exec 9<>"$1" || return 1
    flock --exclusive --nonblock 9 || return 2
}
target_unlock() { exec 9>&-; }

# disk_busy PATH: asks the kernel, which knows of users that lsblk does not show (other namespaces, ZFS, multi-disk btrfs).
disk_busy() {
    local words
    words=$(blockdev --rereadpt "$1" 2>&1) || true
    case $words in
    *busy*) return 0 ;;
    esac
    return 1
}

# Flushes writes to the card and drops the cache, so that the next read comes from the card.
target_settle() {
    sync
    if [ "$target_kind" = disk ]; then blockdev --flushbufs "$1"; fi
}

disk_finish() { :; }
disk_finish_words() { printf 'take it out'; }

# past_cache oflag|iflag WORD...: runs GNU dd, with direct I/O if the target is a disk. Ubuntu's dd since 25.10 fails with direct I/O
# (github.com/uutils/coreutils/issues/9003 and 12085); GNU's is called gnudd there. Without GNU dd, the cache is flushed before reading.
past_cache() {
    local flag=$1 program
    shift
    if [ "$target_kind" != disk ]; then
        dd "$@"
        return
    fi
    for program in gnudd dd; do
        case $("$program" --version 2>/dev/null || true) in
        *GNU*)
            "$program" "$flag=direct" "$@"
            return
            ;;
        esac
    done
    [ "$flag" = oflag ] || blockdev --flushbufs "$target"
    dd "$@"
}

# dd_write TARGET BLOCK: writes standard input to the target, with direct I/O so that the progress is the card's. nocreat: an unplugged disk
# must not become a file in /dev.
dd_write() { past_cache oflag ibs=65536 obs="$2" conv=nocreat,notrunc,fsync status=progress of="$1"; }

# dd_read TARGET BLOCK COUNT: also with direct I/O, so that the card is verified and not the cache.
dd_read() { past_cache iflag bs="$2" count="$3" status=progress if="$1"; }

# dd_put TARGET PLACE FILE, dd_get TARGET PLACE: one block of 4096 bytes.
dd_put() { past_cache oflag bs=4096 count=1 seek="$2" conv=nocreat,notrunc,fsync status=none if="$3" of="$1"; }
dd_get() { past_cache iflag bs=4096 count=1 skip="$2" status=none if="$1"; }

# dd_spoil TARGET: clears the first sector.
dd_spoil() { dd if=/dev/zero of="$1" bs=512 count=1 conv=nocreat,notrunc,fsync status=none 2>/dev/null; }

# GNU dd reports its progress unasked (status=progress).
dd_poke() { :; }

file_size() { stat --format=%s -- "$1"; }
# file_in_use FILE: the loop devices backed by the file.
file_in_use() { losetup --noheadings --output NAME --associated "$1" 2>/dev/null || true; }
sum256() { sha256sum | cut -d ' ' -f 1; }
home_of() { getent passwd "$1" | cut -d : -f 6; }

# install_words DEBIAN FEDORA: the command that installs these packages here, by the system's own names for them.
install_words() {
    if ! command -v apt-get >/dev/null && command -v dnf >/dev/null; then
        printf 'dnf install %s' "$2"
    else
        printf 'apt-get install %s' "$1"
    fi
}

fat_tools_words() { printf 'mtools is needed to put bramble.toml onto the card: %s' "$(install_words mtools mtools)"; }
# fat_mounts: whether FAT is accessed by mounting. Linux uses mtools, which needs no privileges.
fat_mounts() { return 1; }

# browse SECONDS: every board's record as `name TAB host TAB address TAB texts`, texts as in DNS: "key=value" "key=value".
browse() {
    command -v avahi-browse >/dev/null || die "avahi-browse is needed to discover boards: $(install_words 'avahi-utils avahi-daemon' 'avahi-tools avahi')"
    local words
    words=$(avahi-browse --resolve --parsable --terminate --no-db-lookup _bramble._tcp 2>&1) ||
        die "avahi-browse: $(printf '%s' "$words" | head -n 1) (is avahi-daemon running?)"
    # =;interface;protocol;name;type;domain;host;address;port;texts. Texts may hold ';' themselves.
    printf '%s\n' "$words" | awk -F ';' '
        $1 == "=" {
            texts = $10
            for (i = 11; i <= NF; i++) texts = texts ";" $i
            printf "%s\t%s\t%s\t%s\n", $4, $7, $8, texts
        }'
}
browse_words() { printf 'avahi-browse'; }
