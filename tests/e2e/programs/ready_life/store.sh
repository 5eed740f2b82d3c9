#!/bin/sh
# Makes the root of the stand-in images, and a store with the catalog's apps. The store's files take their images from the lab's registry, and
# watch an update for seconds.
#
# usage: store.sh FOLDER CATALOG STAND-IN REGISTRY
set -eu
cd "$1"
mkdir root store

cp "$2"/*.yaml "$2"/*.toml store
sed -Ei -e "s#^( +image: (&image )?)((ghcr|lscr)\\.io/)?([a-z])#\\1$4/\\5#" \
    -e 's#^( +)bramble.update: notify#&\n\1bramble.update.healthy_time: 3s#' store/*.yaml
tar -czf store.tar.gz store

container=$(docker create --quiet busybox true)
docker export "$container" | tar -x -C root
docker rm "$container"
cd root
mkdir -p app/bin usr/bin jellyfin docker-entrypoint-hooks.d/before-starting
printf '%s\n' "$3" >bin/stand-in
chmod 755 bin/stand-in
for program in cloudflared curl entrypoint.sh gitea mariadb-admin mariadb-dump mosquitto mosquitto_passwd mosquitto_sub nc ntfy \
    pg_dumpall pg_isready syncthing valkey-cli wget ../app/bin/python ../cron.sh ../entrypoint.sh ../jellyfin/jellyfin ../usr/bin/miniflux; do
    ln -sf /bin/stand-in "bin/$program"
done
echo 'mosquitto:x:1883:1883::/:' >>etc/passwd
echo 'mosquitto:x:1883:' >>etc/group

# The folders of images that don't run as root.
install -d -o 1000 -g 1000 var/lib/gitea etc/gitea var/lib/radicale
install -d -o 472 var/lib/grafana
tar -cf ../root.tar .
