# shellcheck shell=bash
# A cluster's saved state for its next card: the join key, the next card number, and the names of finished cards. Each cluster has one
# private file in the user's config folder, which is replaced atomically.

# The invoking user's home directory, also under sudo.
person_home() {
    if [ "$(id -u)" = 0 ] && [ -n "${SUDO_USER:-}" ] && [ "$SUDO_USER" != root ]; then home_of "$SUDO_USER"; else printf '%s\n' "$HOME"; fi
}

# Under sudo, gives files to the invoking user.
own() {
    [ "$(id -u)" != 0 ] || [ -z "${SUDO_UID:-}" ] || chown "$SUDO_UID:${SUDO_GID:-$SUDO_UID}" "$@"
}

cluster_path() { printf '%s/%s.conf\n' "$(cluster_folder)" "$set_cluster"; }
cluster_folder() { printf '%s/bramble\n' "${XDG_CONFIG_HOME:-$(person_home)/.config}"; }

# kept KEY: a line's value.
kept() { sed -n "s/^$1 = //p" "$cluster_file" 2>/dev/null | head -n 1 || true; }
# kept_name NUMBER: the name of a card that is done.
kept_name() { sed -n "s/^card = $1 //p" "$cluster_file" 2>/dev/null | tail -n 1 || true; }

# cluster_begin: sets the file's path, and locks it.
cluster_begin() {
    local folder one
    folder=$(cluster_folder)
    cluster_file=$(cluster_path) cluster_lock=$folder/$set_cluster.lock
    # Also the parent folder: a new account has no ~/.config, and one owned by root would be unusable for the user's other programs.
    for one in "$(dirname "$folder")" "$folder"; do
        [ ! -d "$one" ] || continue
        (umask 077 && mkdir -p "$one" 2>/dev/null) || die "cannot create $folder to save the join key"
        own "$one"
    done
    chmod 700 "$folder" 2>/dev/null || true
    folder_lock "$cluster_lock" 100 || die "another hardware/flash is using $cluster_file; if none is running, remove $cluster_lock and $cluster_lock.break"
}
cluster_end() { folder_unlock "$cluster_lock"; }

# cluster_write KEY BOARDS NEXT CARDS: rewrites the file.
cluster_write() {
    local fresh
    fresh=$(mktemp "$(dirname "$cluster_file")/.flash.XXXXXX") || { cluster_end && die "cannot write to $(dirname "$cluster_file"), where the join key is kept"; }
    if ! {
        printf '# What hardware/flash needs for the next card of this cluster. Keep it: boards take the join key off their cards.\n'
        printf 'join-key = %s\n' "$1"
        [ -z "$2" ] || printf 'boards = %s\n' "$2"
        printf 'next = %s\n' "$3"
        [ -z "$4" ] || printf '%s\n' "$4"
    } >"$fresh" 2>/dev/null || ! chmod 600 "$fresh" || ! own "$fresh" || ! mv -f "$fresh" "$cluster_file"; then
        rm -f "$fresh"
        cluster_end
        die "cannot write $cluster_file, where the join key is kept: is the disk full?"
    fi
}

# cluster_take: sets set_join_key, set_boards and card_number for the next card. The first card generates the key.
cluster_take() {
    local next key
    cluster_begin
    key=$(kept join-key) next=$(kept next)
    if [ -n "$key" ] && [ -n "$set_join_key" ] && [ "$key" != "$set_join_key" ]; then
        cluster_end
        die "$cluster_file has a different join key for $set_cluster: omit --join-key-file, put the new key in that file if it was rotated, or remove the file if that cluster is gone"
    fi
    set_join_key=${key:-${set_join_key:-$(new_join_key)}}
    is_number "$next" || next=1
    [ -n "$set_boards" ] || set_boards=$(kept boards)
    # A board with boards = 1 creates its cluster before it sees any other board. So only the first card may have that setting, even while
    # it is still being written.
    [ "$set_boards" != 1 ] || ((next == 1)) || set_boards=''
    card_number=${set_number:-$next}
    ((next > card_number)) || next=$((card_number + 1))
    cluster_write "$set_join_key" "$set_boards" "$next" "$(kept_cards)"
    cluster_end
}

kept_cards() { sed -n '/^card = /p' "$cluster_file" 2>/dev/null || true; }

# cluster_give_back NUMBER: releases the number of a failed card, unless a later card was started.
cluster_give_back() {
    cluster_begin
    if [ "$(kept next)" = $(($1 + 1)) ] && [ -z "$(kept_name "$1")" ]; then
        cluster_write "$(kept join-key)" "$(kept boards)" "$1" "$(kept_cards)"
    fi
    cluster_end
}

# cluster_done NUMBER NAME: a board whose card has no name calls itself by its serial number.
cluster_done() {
    local cards name=$2
    [ -n "$name" ] || name='bramble-{serial}'
    cluster_begin
    cards=$(kept_cards | sed "/^card = $1 /d")
    cluster_write "$(kept join-key)" "$(kept boards)" "$(kept next)" "$cards${cards:+
}card = $1 $name"
    cluster_end
}

# cluster_name_taken NAME NUMBER: the number of another card with this name.
cluster_name_taken() {
    case $1 in
    '' | *'{serial}'*) return 0 ;;
    esac
    sed -n "s/^card = \([0-9]*\) $1\$/\1/p" "$cluster_file" 2>/dev/null | grep -vx "$2" | head -n 1 || true
}

# A new key: 30 characters from 32 unambiguous letters and digits, 150 bits.
new_join_key() {
    local letters=abcdefghijkmnpqrstuvwxyz23456789 byte key='' count=0
    for byte in $(od -An -v -tu1 -N 30 /dev/urandom); do
        ((count == 0 || count % 5)) || key=$key-
        key=$key${letters:byte % 32:1}
        count=$((count + 1))
    done
    ((count == 30)) || die "short read from /dev/urandom"
    printf '%s\n' "$key"
}

# first_password KEY: the web page's initial password for this join key. The daemon derives the same password
# (daemon/clients/web/src/password.rs).
first_password() {
    local letters=abcdefghijkmnpqrstuvwxyz23456789 sum text='' count byte
    sum=$(printf 'bramble web password %s' "$1" | sum256)
    for ((count = 0; count < 12; count++)); do
        ((count == 0 || count % 4)) || text=$text-
        # A separate statement: within the next line, macOS's bash 3.2 would take this colon for the one before the length.
        byte=$((16#${sum:count * 2:2}))
        text=$text${letters:byte % 32:1}
    done
    printf '%s\n' "$text"
}

# page_addresses CLUSTER: the web page's URLs: by the cluster's name, if that is a valid host name
# (`label` in daemon/network/discovery/src/host.rs), and by each board's name.
page_addresses() {
    local name=${1%%.*}
    ! matches "$name" '[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?' ||
        printf 'http://%s.local:2378 or ' "$(printf %s "$name" | tr '[:upper:]' '[:lower:]')"
    printf 'http://BOARD.local:2378\n'
}
