# shellcheck shell=sh
# Persistent data: /data, and the bind mounts from it.

# Checks and mounts DATA. Never blocks the boot, so that the board can report the problem.
mount_data() {
    data=$(part "$disk" 7)
    forced=
    fed e2fsck -p "$data" >/run/bramble/fsck 2>&1
    if [ $? -ge 4 ]; then
        say "repairing the data partition"
        fed e2fsck -f -y "$data" >/run/bramble/fsck 2>&1
        forced=yes
    fi
    if ! try_data && ! has_superblock; then
        # No trace of a file system: the card was not written completely, so nothing can be lost.
        say "the data partition is empty: creating its file system"
        mke2fs -q -F -t ext4 -L DATA -E lazy_itable_init=1 "$data" >/run/bramble/fsck 2>&1
        forced=
        try_data
    fi
    if ! grep -q " /new/data " /proc/mounts; then
        say "the data partition cannot be repaired: leaving it untouched and running from memory"
        echo "$data: its file system cannot be repaired; this board runs from memory" >/run/bramble/data-trouble
        mount -t tmpfs -o mode=755,size=40% data /new/data
    elif [ -n "$forced" ]; then
        count_repair
    fi
}

# A repair resets the file system's own count of errors, so the daemon warns by this count.
count_repair() {
    before=$(grep -xE -m 1 '[1-9][0-9]{0,5}' /new/data/forced-repairs 2>/dev/null)
    echo $((${before:-0} + 1)) >/new/data/forced-repairs
    sync
}

try_data() { mount -t ext4 -o noatime,nodev,errors=remount-ro "$data" /new/data 2>/dev/null; }

# ext4's magic number, in the first superblock or in the first two copies.
has_superblock() {
    for at in 1024 134217728 402653184; do
        magic=$(hexdump -s $((at + 56)) -n 2 -e '1/2 "%04x"' "$data" 2>/dev/null)
        [ "$magic" = ef53 ] && return 0
    done
    return 1
}

# Folders, identity, mounts: README's "What lasts".
last_things() {
    mkdir -p /new/data/bluetooth /new/data/bramble /new/data/containerd /new/data/rauc /new/data/timesync /new/data/setup /new/data/update /new/data/root
    chmod 700 /new/data/bramble /new/data/setup /new/data/root
    identity
    # Anything that is not bind-mounted below is lost at the next boot. The overlay hides the tmpfs.
    mkdir -p /memory
    mount -t tmpfs -o mode=755,size=25% var /memory
    mkdir -p /memory/upper /memory/work
    mount -t overlay -o lowerdir=/new/var,upperdir=/memory/upper,workdir=/memory/work var /new/var
    umount -l /memory
    # systemd would mount /tmp only after udev has found the swap device, and containerd would wait for that.
    mount -t tmpfs -o mode=1777,nosuid,nodev,size=50%,nr_inodes=1m tmp /new/tmp
    mount -o bind /new/data/bramble /new/var/lib/bramble
    mount -o bind /new/data/containerd /new/var/lib/containerd
    mount -o bind /new/data/bluetooth /new/var/lib/bluetooth
    mount -o bind /new/data/rauc /new/var/lib/rauc
    mount -o bind /new/data/timesync /new/var/lib/systemd/timesync
    # The docker command saves its logins there.
    mount -o bind /new/data/root /new/root
    mount -o bind /new/data/machine-id /new/etc/machine-id
    # It holds secrets until they are used: for root only.
    mount -t vfat -o ro,nodev,nosuid,noexec,umask=0077 "$(part "$disk" 1)" /new/boot/firmware ||
        say "cannot read the card's BRAMBLE partition"
    name_partitions
}

# Generates the machine ID once, and again if a power cut truncated it.
identity() {
    file=/new/data/machine-id
    if ! grep -qE '^[0-9a-f]{32}$' $file 2>/dev/null; then
        tr -d - </proc/sys/kernel/random/uuid >$file.new
        sync
        mv $file.new $file
        sync
    fi
}

# Binds /dev/disk/bramble/* to this disk, in case another disk with the same ID is plugged in.
name_partitions() {
    for entry in 1:config 2:boot-a 3:boot-b 5:root-a 6:root-b 7:data; do
        device=$(part "$disk" "${entry%%:*}")
        echo "SUBSYSTEM==\"block\", KERNEL==\"${device#/dev/}\", SYMLINK+=\"disk/bramble/${entry#*:}\""
    done >/run/udev/rules.d/60-bramble-disk.rules
    printf 'SLOT=%s\nTRY=%s\nDISK=/dev/%s\nROOT=%s\n' "$slot" "$try" "$disk" "$root_hash" >/run/bramble/boot
}

say_start() {
    version=$(sed -n 's/^VERSION=//p' /new/etc/bramble/release)
    [ "$try" = 1 ] && say "trying version $version in slot $slot" && return
    say "version $version, slot $slot"
}
