# shellcheck shell=sh
# On a board: what the image and its kernel are to be. Each check says `ok NAME: what it saw` or `FAILED NAME: …`.
check() {
    name=$1
    shift
    if said=$("$@" 2>&1); then word=ok; else word=FAILED; fi
    echo "$word $name: $(echo "$said" | tr '\n' ' ')"
}
root_is_erofs() { findmnt -n -o FSTYPE,OPTIONS / && findmnt -n -o FSTYPE / | grep -qx erofs; }
root_cannot_be_written() { ! touch /usr/written && ! touch /etc/written; }
root_is_verified() { dmsetup status bramble-root && dmsetup status bramble-root | grep -q ' verity V'; }
data_has_grown() { df -h --output=size,pcent /data | tail -n 1 && [ "$(df -m --output=size /data | tail -n 1)" -gt 5000 ]; }
data_grows_before_udev() { unshare --mount sh -c 'mount -t tmpfs none /dev/disk && /usr/lib/bramble/grow'; }
data_is_whole() { ! [ -e /run/bramble/data-trouble ] && findmnt -n -o FSTYPE,OPTIONS /data | grep '^ext4'; }
journal_in_memory() { [ -d /run/log/journal ] && ! [ -d /var/log/journal ] && journalctl --disk-usage; }
swap_in_zram() { swapon --noheadings --show=NAME,SIZE && swapon --noheadings --show=NAME | grep -q zram; }
no_failed_units() {
    failed=$(systemctl --failed --no-legend --plain) || return 1
    for unit in $(echo "$failed" | cut -d ' ' -f 1); do echo "$unit:" && journalctl --unit "$unit" --lines 5 --output cat; done
    [ -z "$failed" ]
}
own_machine_id() { grep -xE '[0-9a-f]{32}' /etc/machine-id && busybox cmp /etc/machine-id /data/machine-id; }
cgroup_v2() { for one in cpu memory pids; do grep -qw $one /sys/fs/cgroup/cgroup.controllers || return 1; done; cat /sys/fs/cgroup/cgroup.controllers; }
link_of() { ip link add lab-link type "$@" && ip -d link show lab-link | sed -n 3p && ip link del lab-link; }
watchdog_is_fed() { cat /sys/class/watchdog/watchdog0/identity && [ "$(cat /sys/class/watchdog/watchdog0/state)" = active ]; }
own_addresses_only() { for one in /proc/sys/net/ipv4/conf/e*; do echo "${one##*/}" && [ "$(cat "$one/arp_ignore") $(cat "$one/arp_announce")" = "1 2" ] || return 1; done; }
connections() { cat /proc/sys/net/netfilter/nf_conntrack_max && [ "$(cat /proc/sys/net/netfilter/nf_conntrack_max)" -ge 65536 ]; }
nobody_logs_in() { ! systemctl list-units --no-legend 'getty@*' 'serial-getty@*' | grep .; }
backup_disk_is_mounted() {
    truncate -s 16M /tmp/disk && mke2fs -q -t ext4 -L BACKUP /tmp/disk && loop=$(losetup --find --show /tmp/disk) || return 1
    # The unit fails if its mount is gone before systemd has seen the mount command end.
    timeout 20 sh -c 'until systemctl --quiet is-active mnt-usb.mount; do sleep 0.2; done' &&
        findmnt -n -o SOURCE,FSTYPE /mnt/usb && systemctl stop mnt-usb.mount
    mounted=$?
    losetup --detach "$loop" && rm /tmp/disk && return $mounted
}
replicated_volumes() { timeout 60 sh -c 'until docker info --format "{{.Plugins.Volume}}" | grep -w replicated; do sleep 1; done'; }
home_lasts() { echo kept >/root/note && grep kept /data/root/note && rm /root/note && stat -c %a /root | grep -x 700; }
own_name_resolves() { getent hosts "$(hostname).local" && resolvectl mdns | grep -E '^Link.*\(e.*: resolve'; }
memory_maps() { sysctl -n vm.max_map_count | grep -x 1048576; }
drivers() { modinfo --field name snd-usb-audio uvcvideo dvb-usb-rtl28xxu rtl2832 btusb hci_uart ahci r8169 igc xfs; }
interface_names() { ip link show eth0 | grep 'altname en' && ip -o link show "$(ip link show eth0 | sed -n 's/.*altname //p' | head -n 1)" | grep -o eth0; }
port_53_is_free() { ! ss -Hlntu 'sport = :53' | grep . && grep -x 'nameserver 127.0.0.53' /etc/resolv.conf && getent -s dns hosts localhost; }
memory_is_reserved() { grep -vx max /sys/fs/cgroup/bramble/memory.max && grep -vx 0 /sys/fs/cgroup/system.slice/bramble.service/memory.min; }
bluez_waits() { busctl list --activatable --no-legend | grep -o org.bluez && ! systemctl is-active bluetooth; }
tables() { nft list tables | grep .; }
slot() { cat /run/bramble/boot; }
memory() { free -m | busybox awk '/Mem:/ { print "used " $3 " of " $2 " MB" }'; }
clock() { systemd-analyze time | head -n 1; }

check root-erofs root_is_erofs
check root-read-only root_cannot_be_written
check root-verified root_is_verified
check data-grown data_has_grown
check data-grows-before-udev data_grows_before_udev
check data-whole data_is_whole
check journal-in-memory journal_in_memory
check zram swap_in_zram
check machine-id own_machine_id
check cgroups cgroup_v2
check wireguard link_of wireguard
check vxlan link_of vxlan id 42 dstport 4789 local 127.0.0.1
check bridge link_of bridge
check nftables tables
check arp own_addresses_only
check watchdog watchdog_is_fed
check no-login nobody_logs_in
check backup-disk backup_disk_is_mounted
check replicated-volumes replicated_volumes
check connections connections
check home home_lasts
check compose docker compose version
check mdns own_name_resolves
check memory-maps memory_maps
check drivers drivers
check interface-names interface_names
check port-53 port_53_is_free
check reserve memory_is_reserved
check bluez bluez_waits
check slot slot
check memory memory
check boot clock
check no-failed-units no_failed_units
echo end
