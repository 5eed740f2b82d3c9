# shellcheck shell=dash
# Runs Compose on files from a stranger. Compose sees the programs of /usr and a copy of these files, but no other file of the board, and no
# network. The mounts belong to this process, and end with it.
# usage: unshare --mount --net sh -c "$this_file" confined FOLDER USER PROGRAM WORKING_DIRECTORY ARGUMENT...
# USER is empty in a user namespace, which has no second user.
set -e
folder=$1 user=$2 program=$3 here=$4
shift 4
root=$folder/root
mkdir "$root"
umask 022
mount -t tmpfs -o size=32m,mode=755 none "$root"
mkdir "$root/usr" "$root/.app"
cp -R "$folder/work" "$root/.app"
chmod -R a+rX "$root/.app"
mount --rbind /usr "$root/usr"
for link in /lib*; do
    [ ! -L "$link" ] || cp -d "$link" "$root"
done
touch "$root/docker-compose"
mount --bind "$program" "$root/docker-compose"
# Kilobytes, and seconds of work. Whatever it takes, the board's own programs come first.
ulimit -d 524288
ulimit -t 30
echo 1000 >/proc/self/oom_score_adj
exec env PWD="$here" unshare --root="$root" --wd="$here" ${user:+"--setgid=$user" "--setuid=$user"} /docker-compose "$@"
