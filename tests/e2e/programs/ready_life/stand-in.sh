#!/bin/sh
# Stands in for every program that the catalog's files call, by the name of its link.

# The volumes that hold data. Caches are not backed up, and Paperless's folders for scans and exports are usually empty.
volumes() {
    awk '$4 ~ "/volumes/" && $6 ~ "^rw" && $5 !~ "/(cache|consume|export)$" { print $5 }' /proc/self/mountinfo
}

serve() {
    [ "$RELEASE" != broken ] || exit 1
    trap 'exit 0' TERM INT
    # Mosquitto saves its database at this signal.
    trap 'cd /mosquitto/data && touch new && mv new mosquitto.db' USR1
    # Samba's health check looks for its port.
    [ -z "${ACCOUNT_pi:-}" ] || busybox httpd -p 445
    while :; do
        sleep 9999 &
        wait
    done
}

case "${0##*/} ${1:-}" in
"stand-in release") echo "$RELEASE" ;;
"stand-in write") for volume in $(volumes); do echo "$2" >"$volume/rows" || exit; done ;;
"stand-in read") for volume in $(volumes); do cat "$volume/rows" || echo "$volume is empty"; done | sort -u ;;
"entrypoint.sh sh" | "entrypoint.sh /bin/sh") exec "$@" ;;
entrypoint.sh* | cron.sh* | jellyfin* | python* | "mosquitto -c" | *" web" | *" serve") serve ;;
mosquitto_passwd*) touch passwords ;;
"syncthing generate") mkdir -p "$STHOMEDIR" && cat >/dev/null ;;
curl*) echo Healthy ;;
esac
