#!/bin/sh
# Runs a command as Syncthing's image does. Syncthing is set to look for no server outside the lab.
set -e
syncthing generate
sed -i -E 's/<(globalAnnounce|localAnnounce|relays|nat|crashReporting)Enabled>true/<\1Enabled>false/' "$STHOMEDIR/config.xml"
exec "$@"
