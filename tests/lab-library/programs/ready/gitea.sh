#!/bin/sh
# Runs a command with Gitea's settings from GITEA__section__KEY, as its rootless image does.
set -e
mkdir -p "$HOME" "$GITEA_CUSTOM/conf"
settings=$GITEA_CUSTOM/conf/app.ini
if [ ! -e "$settings" ]; then
    printf '[server]\nSTART_SSH_SERVER=true\nSSH_LISTEN_PORT=2222\n[cron.update_checker]\nENABLED=false\n' >"$settings"
    env | sed -n 's/^GITEA__\([a-z]*\)__\(.*\)/[\1]\n\2/p' >>"$settings"
fi
exec "$@"
