#!/bin/sh
# The program of the image `gallery`. /data/schema names the release that the data is for.
set -eu
trap 'exit 0' TERM INT
cd /data

case $RELEASE in
1) folder=photos ;;
*) folder=library ;;
esac
[ -f schema ] || echo "$RELEASE" >schema
schema=$(cat schema)
if [ "$schema" -gt "$RELEASE" ]; then
    echo "the data has schema $schema, which release $RELEASE can't read" >&2
    exit 1
fi
mkdir -p "$folder"
if [ "$schema" -lt "$RELEASE" ]; then
    echo "migrating from schema $schema"
    # A test keeps this file for as long as the migration is to last.
    while [ -e hold ]; do sleep 0.2; done
    mv photos/* library/
    rmdir photos
    echo "$RELEASE" >schema
fi
echo "$RELEASE" >"$folder/release"
httpd -f -p 8080 -h "$folder" &
wait $!
