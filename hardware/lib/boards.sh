# shellcheck shell=bash
# The boards on the LAN and their states, from their mDNS records (see daemon/network/discovery/src/announcement.rs).

# one_text KEY TEXTS: a value from a record's quoted TXT strings: "v=1" "role=new". avahi escapes quotes with a backslash (since 0.8), and
# writes non-ASCII bytes as decimal numbers: \194\176 is a degree sign.
one_text() {
    local rest=${2#*"\"$1="} text='' one escape='^([^\]*)\\([12][0-9][0-9]|.)(.*)$'
    [ "$rest" != "$2" ] || return 0
    rest=${rest%\"}
    rest=${rest%%'" "'*}
    while [[ $rest =~ $escape ]]; do
        one=${BASH_REMATCH[2]}
        [ ${#one} = 1 ] || printf -v one %b "\\0$(printf %o "$one")"
        text=$text${BASH_REMATCH[1]}$one rest=${BASH_REMATCH[3]}
    done
    printf '%s' "$text$rest" | harmless
}

# boards SECONDS: one line per board, even if it is seen on two interfaces: name, address, cluster, state, trouble, board's key.
boards() {
    local host address texts name
    browse "$1" | while IFS="$(printf '\t')" read -r _ host address texts; do
        [ "$(one_text v "$texts")" = 1 ] || continue
        name=$(one_text name "$texts")
        # An empty field would shift the following fields, so '-' is the placeholder.
        printf '%s\t%s\t%s\t%s\t%s\t%s\n' "${name:-${host%.local}}" "${address:--}" "$(one_text cluster "$texts" | sed 's/^$/-/')" \
            "$(one_text role "$texts")" "$(one_text trouble "$texts")" "$(one_text board "$texts")"
    done | awk -F '\t' '
        # A board is identified by its key. Prefer its IPv4 address.
        $6 == "" { next }
        !($6 in line) { order[++n] = $6 }
        !($6 in line) || ($2 ~ /\./ && !($6 in four)) { line[$6] = $1 "\t" $2 "\t" ($3 == "" ? "-" : $3) "\t" $4 "\t" ($5 == "" ? "-" : $5) }
        $2 ~ /\./ { four[$6] = 1 }
        END { for (i = 1; i <= n; i++) print line[order[i]] }' | sort
}

# list_boards LINES CLUSTER: the table.
list_boards() {
    {
        printf 'NAME\tADDRESS\tCLUSTER\tSTATE\tTROUBLE\n'
        printf '%s\n' "$1" | awk -F '\t' -v wanted="$2" '$1 != "" && (wanted == "" || $3 == wanted)'
    } | table
}

# members LINES CLUSTER: the names of the cluster's members.
members() { printf '%s\n' "$1" | awk -F '\t' -v wanted="$2" '$3 == wanted && ($4 == "worker" || $4 == "manager") { print $1 }'; }

# missing LINES: the cards written for $set_cluster whose boards have not joined yet. Boards named by serial number can only be counted.
missing() {
    local in name number unnamed=0 others known=''
    in=$(members "$1" "$set_cluster")
    while read -r _ _ number name; do
        case $name in
        '') continue ;;
        *'{serial}'*) unnamed=$((unnamed + 1)) ;;
        *)
            known="$known$name
"
            grep -qxF -- "$name" <<<"$in" || printf 'card %s, %s\n' "$number" "$name"
            ;;
        esac
    done <<CARDS
$(kept_cards)
CARDS
    others=$(printf '%s\n' "$in" | while IFS= read -r name; do
        [ -z "$name" ] || grep -qxF -- "$name" <<<"$known" || printf 'x\n'
    done | wc -l)
    ((unnamed <= others)) || printf '%d of the boards named by serial number\n' $((unnamed - others))
}
