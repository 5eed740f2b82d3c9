# shellcheck shell=bash
# --discovery and --copy: finds the common mistakes before a card is written. The whole grammar is in daemon/hardware/card/src/discovery.

check_discovery() {
    local one names=' bramble.toml ' name
    for one in ${set_copies[@]+"${set_copies[@]}"}; do
        [ -f "$one" ] && [ -r "$one" ] || die "--copy $one: not a readable file"
        matches "${one##*/}" '[A-Za-z0-9_][A-Za-z0-9_.-]*' || die "--copy $one: the name must consist of letters, digits, '-', '_' and '.'"
        (($(wc -c <"$one") <= 1048576)) || die "--copy $one: the file is larger than 1 MiB"
        # FAT ignores letter case.
        name=$(printf '%s' "${one##*/}" | tr '[:upper:]' '[:lower:]')
        [[ $names != *" $name "* ]] || die "--copy $one: the card already gets a file of this name"
        names="$names$name "
    done
    ((${#set_discovery[@]} <= 8)) || die "--discovery: a card has at most 8 sources"
    for one in ${set_discovery[@]+"${set_discovery[@]}"}; do check_source "$one"; done
}

# check_source URL: messages don't repeat the URL, which may have a password.
check_source() {
    local scheme=nodes rest=$1 place
    plain_text --discovery "$1"
    [[ $1 != *://* ]] || scheme=$(printf '%s' "${1%%://*}" | tr '[:upper:]' '[:lower:]') rest=${1#*://}
    place=${rest%%\?*}
    [ -n "$place" ] || [ "$scheme" = mdns ] || die "--discovery $scheme://: the address or path is missing"
    case $scheme in
    mdns) ;;
    etcd | consul | zk) check_tls_files "$scheme" "&${rest#*\?}" ;;
    file) check_on_card "$place" ;;
    nodes | dns) check_ranges "$place" ;;
    *) die "--discovery: unknown scheme; use mdns, etcd://, consul://, zk://, file://, nodes:// or dns://" ;;
    esac
}

# check_tls_files SCHEME &OPTIONS
check_tls_files() {
    local name file pair=0
    for name in kv.cacertfile kv.certfile kv.keyfile; do
        [[ $2 == *"&$name="* ]] || continue
        file=${2#*"&$name="}
        check_on_card "${file%%&*}"
        [ $name = kv.cacertfile ] || pair=$((pair + 1))
    done
    ((pair != 1)) || die "--discovery $1://: kv.certfile and kv.keyfile must be given together"
}

# check_on_card PATH: the board looks for a relative path beside bramble.toml.
check_on_card() {
    local one
    [[ $1 != /* ]] || return 0
    for one in ${set_copies[@]+"${set_copies[@]}"}; do
        [ "${one##*/}" != "$1" ] || return 0
    done
    die "--discovery names the file \"$1\", which will not be on the card: add it with --copy, and name it without a folder"
}

# check_ranges LIST
check_ranges() {
    local rest=$1 range='\[([0-9]+):([0-9]+)\](.*)' first last
    while [[ $rest =~ $range ]]; do
        first=${BASH_REMATCH[1]} last=${BASH_REMATCH[2]} rest=${BASH_REMATCH[3]}
        ((${#first} < 10 && ${#last} < 10 && 10#$first <= 10#$last && 10#$last - 10#$first < 1024)) ||
            die "--discovery: the range [$first:$last] must ascend, and have at most 1024 addresses"
    done
}
