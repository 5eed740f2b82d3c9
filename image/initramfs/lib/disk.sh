# shellcheck shell=sh
# Modules, and the disk that the board was started from.

# What the image always needs, then whatever the devices ask for. Called again while disks turn up: buses bring buses.
load_modules() {
    # First what feeds the watchdog: the firmware has left it ticking, with 16 s at most.
    modprobe -q bcm2835_wdt 2>/dev/null
    modprobe -a -q sha256 dm_verity erofs ext4 vfat nls_cp437 nls_ascii overlay 2>/dev/null
    load_drivers
}

load_drivers() {
    find /sys/devices -name modalias -exec cat {} + 2>/dev/null | sort -u | xargs -r modprobe -a -q -b 2>/dev/null
    # Most devices have no driver, which is no failure.
    return 0
}

# id_of DISK: its MBR's id as eight hex digits, as `sfdisk` shows it without 0x.
id_of() { hexdump -s 440 -n 4 -e '1/4 "%08x"' "/dev/$1" 2>/dev/null; }

# part DISK NUMBER: the partition's device name.
part() {
    case $1 in
    *[0-9]) echo "/dev/$1p$2" ;;
    *) echo "/dev/$1$2" ;;
    esac
}

# Disks by how likely the firmware started from them: it tells the way (1 card, 4 USB, 5 USB 2 of a CM4, 6 NVMe), not the disk.
disks() {
    case $boot_mode in
    4 | 5) order="sd mmcblk vd nvme" ;;
    6) order="nvme mmcblk vd sd" ;;
    *) order="mmcblk vd nvme sd" ;;
    esac
    for kind in $order; do
        for path in /sys/block/"$kind"*; do
            case $path in
            *boot[0-9] | *rpmb) continue ;;
            esac
            [ -e "$path" ] && echo "${path##*/}"
        done
    done
}

# label_of DISK: the name of its first partition, a FAT.
label_of() { dd if="$(part "$1" 1)" bs=1 skip=71 count=11 2>/dev/null; }

# is_ours DISK: by its id. Windows gives a disk another one where two have the same (disk management, "Online"), so that after ten
# tries its look will do.
is_ours() {
    [ -e "$(part "$1" 7)" ] || return 1
    [ "$(id_of "$1")" = "$disk_id" ] && return 0
    [ "$tries" -lt 110 ] && [ "$(label_of "$1")" = "BRAMBLE    " ]
}

# Sets `disk`, once it and its seven partitions are there. USB disks may take a while.
find_disk() {
    tries=120
    while [ $tries -gt 0 ]; do
        find_old_disk
        for disk in $(disks); do
            is_ours "$disk" || continue
            is_successor "$disk" && return 0
            # A retired disk starts no other disk than its successor. At USB it may merely be plugged in, beside the disk that has started.
            case $old_disk in
            '' | sd*) settle_usb && old_disk= && return 0 ;;
            esac
        done
        tries=$((tries - 1))
        sleep 0.5
        load_drivers
    done
    [ -z "$old_disk" ] || give_up_on_old_disk 'the new disk is missing' "plug the new disk in, and check its cable and power supply"
    return 1
}

# is_firmwares DISK: whether the firmware may have started from it. A virtual machine's card is a virtio disk.
is_firmwares() {
    case $boot_mode-$1 in
    [45]-sd* | 6-nvme*) return 0 ;;
    [456]-* | 1-sd* | 1-nvme*) return 1 ;;
    esac
}

# Started from USB, with a card of the same image in the slot: the USB disk may only be slower to come. So may any other kind of disk.
settle_usb() { is_firmwares "$disk" || [ "$tries" -lt 80 ]; }
