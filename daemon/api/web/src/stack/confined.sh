# shellcheck shell=dash
# Runs the docker command for a file from a stranger: it finds the programs of /usr and its own folder, and no file of the board. Mounts are
# this process's own, and go with it.
# usage: unshare --mount sh -c "$this_file" confined FOLDER USER WORKING_DIRECTORY ARGUMENT...
set -e
folder=$1 user=$2 here=$3
shift 3
docker=$(command -v docker) || exit 127
root=$folder/root
mkdir "$root"
umask 022
mount -t tmpfs -o size=1m,mode=755 none "$root"
mkdir -p "$root/usr" "$root/run" "$root$here"
mount --rbind /usr "$root/usr"
for link in /lib*; do
    [ ! -L "$link" ] || cp -d "$link" "$root"
done
touch "$root/docker"
mount --bind "$docker" "$root/docker"
mount --bind "$folder" "$root/run"
# Kilobytes, and seconds of work. Whatever it takes, the board's own programs come first.
ulimit -d 524288
ulimit -t 30
echo 1000 >/proc/self/oom_score_adj
exec env PWD="$here" unshare --root="$root" --wd="$here" --setgid="$user" --setuid="$user" /docker "$@"
