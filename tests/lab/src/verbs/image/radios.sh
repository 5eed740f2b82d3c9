# shellcheck shell=sh
# On a board: adds the board's radio wlan0, and the radio wlan1 of an access point, in the namespace `ap` with a DHCP server.
set -e
# The image would start a supplicant for the access point's radio too.
systemctl mask --runtime wpa_supplicant@wlan1
modprobe mac80211_hwsim radios=2
udevadm settle
ip netns add ap
iw phy "$(cat /sys/class/net/wlan1/phy80211/name)" set netns name ap
ip -netns ap address add 192.168.77.1/24 dev wlan1
ip -netns ap link set wlan1 up
printf '%s\n' 'interface wlan1' 'start 192.168.77.10' 'end 192.168.77.20' 'option subnet 255.255.255.0' 'lease_file /run/udhcpd.leases' \
    'pidfile /run/udhcpd.pid' >/run/udhcpd.conf
systemd-run --unit udhcpd ip netns exec ap busybox udhcpd -f /run/udhcpd.conf
