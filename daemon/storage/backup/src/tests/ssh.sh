#!/bin/sh
# Stands in for ssh, and connects to this machine's own sftp-server: for a client that has the cluster's key and knows the server's. The second
# line of the server's key names a folder. If that is there, the connection breaks in the midst of the work, and the folder goes.
refuse() {
    echo "$1" >&2
    exit 255
}
for word; do
    file=${word#*=}
    case $word in
    StrictHostKeyChecking=accept-new) is_new=yes ;;
    UserKnownHostsFile=*)
        if [ "$is_new" ]; then
            echo 'bramble-backup ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g' >>"$file"
            refuse 'me@nas: Permission denied (publickey).'
        fi
        grep -q 'the server' "$file" || refuse 'Host key verification failed.'
        breaks=$(sed -n 2p "$file")
        ;;
    IdentityFile=*) grep -q 'the cluster' "$file" || refuse 'me@nas: Permission denied (publickey).' ;;
    esac
done
if rmdir "$breaks" 2>/dev/null; then
    dd bs=65536 count=50 2>/dev/null | /usr/lib/openssh/sftp-server
    exit
fi
exec /usr/lib/openssh/sftp-server
