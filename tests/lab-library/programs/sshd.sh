# shellcheck shell=sh
# Runs Debian's sshd for a test, with settings, users and keys of its own: $1 is the program, $2 a folder for all of these, $3 a port on
# loopback. Called in a mount namespace of its own, as the users are bound over the machine's.
set -e
program=$1 folder=$2 port=$3
ssh-keygen -q -t ed25519 -N '' -f "$folder/host_key"
cp /etc/passwd "$folder/passwd"
{
    echo "sshd:*:64999:65534::/run/sshd:/usr/sbin/nologin"
    echo "me:*:65000:65534::$folder/home:/bin/sh"
} >>"$folder/passwd"
mount --bind "$folder/passwd" /etc/passwd
mkdir -p /run/sshd "$folder/home/.ssh"
chown -R 65000 "$folder/home"
chmod 755 "$folder"
set -- -D -e -f /dev/null -h "$folder/host_key" -p "$port" -o ListenAddress=127.0.0.1 -o PidFile=none -o StrictModes=no \
    -o Subsystem="sftp /usr/lib/openssh/sftp-server"
# If it was only unpacked, its libraries and, in newer releases, parts of it are not in their usual places.
libraries=${program%/sbin/sshd}/lib
for part in Session Auth; do
    file=$libraries/openssh/sshd-$(echo $part | tr SA sa)
    if [ -e "$file" ]; then set -- "$@" -o "Sshd${part}Path=$file"; fi
done
exec env LD_LIBRARY_PATH="$libraries/$(uname -m)-linux-gnu" "$program" "$@"
