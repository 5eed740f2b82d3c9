# shellcheck shell=bash
# Terminal input and output: errors, prompts, sizes and tables. $me is the script's name.

# die TEXT...: prints an error and exits.
die() {
    printf '%s: %s\n' "$me" "$*" >&2
    exit 1
}

say() { printf '%s\n' "$*"; }

# note TEXT...: prints a warning.
note() { printf '  note: %s\n' "$*"; }

# Whether the user can be prompted.
can_ask() { [ -t 0 ]; }

# ask QUESTION: reads the answer into $answer. Exits if there is no terminal.
ask() {
    can_ask || die "there is no terminal to ask this question: $1"
    printf '%s ' "$1"
    answer=
    read -r answer || die "no answer"
}

# ask_secret WHAT: reads a secret into $answer, without echo and twice to catch typos. Echo is disabled before the prompt, so that early
# input is hidden too.
ask_secret() {
    local first
    can_ask || die "$1 must be typed, but there is no terminal"
    terminal_was=$(stty -g)
    stty -echo
    while :; do
        printf '%s (not shown): ' "$1"
        IFS= read -r first || die "no answer"
        printf '\nonce more: '
        IFS= read -r answer || die "no answer"
        printf '\n'
        [ "$answer" != "$first" ] || break
        say "the two entries do not match"
    done
    show_again
}

# show_again: restores echo, also after an interruption.
terminal_was=
show_again() {
    [ -z "$terminal_was" ] || stty "$terminal_was"
    terminal_was=
}

# human BYTES: a size in powers of ten, as on a card's packaging.
human() {
    local bytes=$1 unit=1 name=B
    if ((bytes >= 1000000000000)); then
        unit=1000000000000 name=TB
    elif ((bytes >= 1000000000)); then
        unit=1000000000 name=GB
    elif ((bytes >= 1000000)); then
        unit=1000000 name=MB
    elif ((bytes >= 1000)); then
        unit=1000 name=kB
    fi
    if ((unit == 1 || bytes / unit >= 100)); then
        printf '%d %s' $((bytes / unit)) $name
    else
        printf '%d.%d %s' $((bytes / unit)) $((bytes % unit * 10 / unit)) $name
    fi
}

# clock SECONDS: 0:07, 12:34, 1:02:03.
clock() {
    local all=$1
    if ((all >= 3600)); then
        printf '%d:%02d:%02d' $((all / 3600)) $((all / 60 % 60)) $((all % 60))
    else
        printf '%d:%02d' $((all / 60)) $((all % 60))
    fi
}

# Formats tab-separated lines as an aligned table. The last column is not padded.
table() {
    awk -F '\t' '
        { for (i = 1; i <= NF; i++) { cell[NR, i] = $i; if (length($i) > width[i]) width[i] = length($i) }; fields[NR] = NF }
        END {
            for (row = 1; row <= NR; row++) {
                line = ""
                for (i = 1; i <= fields[row]; i++)
                    line = line (i < fields[row] ? sprintf("%-" width[i] "s  ", cell[row, i]) : cell[row, i])
                sub(/ +$/, "", line)
                print line
            }
        }'
}

# Replaces ASCII and C1 control characters in untrusted text. Invalid UTF-8 keeps only its ASCII, because a terminal may interpret the other
# bytes as commands.
harmless() {
    local text
    text=$(tr '\000-\010\013-\037\177' '?' | sed $'s/\302[\200-\237]/?/g')
    if ! printf '%s' "$text" | iconv -f UTF-8 -t UTF-8 >/dev/null 2>&1; then text=$(printf '%s' "$text" | tr '\200-\377' '?'); fi
    printf '%s' "$text"
}

# has_control TEXT: true if the text contains a control character.
has_control() {
    case $1 in
    *[[:cntrl:]]*) return 0 ;;
    esac
    return 1
}

# absolute PATH: resolves links in the last component, so that aliases of a disk are recognized.
absolute() {
    local path=$1 target hops=0
    while [ -L "$path" ]; do
        hops=$((hops + 1))
        ((hops < 20)) || return 1
        target=$(readlink "$path") || return 1
        case $target in
        /*) path=$target ;;
        *) path=$(dirname "$path")/$target ;;
        esac
    done
    printf '%s/%s\n' "$(cd "$(dirname "$path")" 2>/dev/null && pwd -P)" "$(basename "$path")"
}

# pause SECONDS: an interruptible sleep. bash would lose a Ctrl-C that arrives just as a foreground command exits.
pause() {
    sleep "$1" >/dev/null 2>&1 &
    wait $! || true
}
