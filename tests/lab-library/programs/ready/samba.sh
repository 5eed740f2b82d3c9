#!/bin/sh
# Starts Samba with the variables of the image servercontainers/samba.
# shellcheck disable=SC2154
set -e
mkdir -p /etc/samba /run/samba /var/lib/samba/private /var/cache/samba /var/log/samba
printf '[global]\nload printers = no\n%s\n' "$SAMBA_VOLUME_CONFIG_files" | tr ';' '\n' >/etc/samba/smb.conf
echo "pi:x:$UID_pi:$UID_pi::/:/bin/false" >>/etc/passwd
printf '%s\n' "$ACCOUNT_pi" "$ACCOUNT_pi" | smbpasswd -s -a pi
exec smbd --foreground --no-process-group --debug-stdout
