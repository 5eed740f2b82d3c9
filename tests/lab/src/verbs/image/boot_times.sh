# shellcheck shell=sh
# On a board: where this boot has spent its time until the service web ran, in seconds since the kernel's start.
set -e
row() { busybox awk -v from="$1" -v to="$2" -v what="$3" 'BEGIN { printf "%5.1f to %5.1f s  %s\n", from / 1e6, to / 1e6, what }'; }
time_of() { systemctl show --value --property "$1TimestampMonotonic" ${2:+"$2"}; }

init=$(dmesg | busybox awk -F '[][]' '/Run \/init as init/ { print $2 * 1e6 }')
systemd=$(time_of Userspace)
row 0 "$init" kernel
row "$init" "$systemd" initramfs
row "$systemd" "$(time_of UnitsLoadFinish)" "systemd loads its units"
for unit in systemd-udev-trigger systemd-tmpfiles-setup bramble-setup bramble-grow systemd-resolved systemd-networkd dbus containerd; do
    row "$(time_of InactiveExit $unit.service)" "$(time_of ActiveEnter $unit.service)" $unit
done | sort -n

# The 22nd field is the process's start, in hundredths of a second.
task=$(docker inspect --format '{{.State.Pid}}' "$(docker ps --quiet --filter name=web | head -n 1)")
row "$(time_of ExecMainStart bramble.service)" "$(busybox awk '{ print $22 * 1e4 }' "/proc/$task/stat")" "the daemon, until the task runs"
