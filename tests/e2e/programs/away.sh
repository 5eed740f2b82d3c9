#!/bin/sh
# Puts a phone behind a router of its own, and makes the lab's switch the home's router, which forwards the VPN's port.
#
# usage: away.sh PHONES-NAMESPACE SWITCHS-NAMESPACE FLOATING-ADDRESS ADDRESS-OF-A-NAS
phone=$1 router=$1-router switch=$2
: >"/etc/netns/$phone/resolv.conf"
ip netns add "$phone"
ip netns add "$router"
ip -n "$router" link add wan type veth peer name wan netns "$switch"
ip -n "$router" link add lan type veth peer name wifi netns "$phone"
set_up() {
    ip -n "$1" address add "$3" dev "$2"
    ip -n "$1" link set "$2" up
}
set_up "$switch" wan 203.0.113.1/24
set_up "$switch" br0 "$4/24"
set_up "$router" wan 203.0.113.2/24
set_up "$router" lan 10.9.0.1/24
set_up "$phone" wifi 10.9.0.200/24
ip -n "$phone" route add default via 10.9.0.1
for namespace in "$router" "$switch"; do
    ip netns exec "$namespace" sysctl -qw net.ipv4.ip_forward=1
done
ip netns exec "$router" nft 'table ip cafe { chain leaving { type nat hook postrouting priority srcnat; oifname wan masquerade; }; }'
ip netns exec "$switch" nft "table ip home { chain forwarded { type nat hook prerouting priority dstnat; iifname wan udp dport 51820 dnat to $3; }; }"
