# shellcheck shell=bash
# The boot EEPROM of a Pi 4, 400, CM4, 5 or 500, over SSH. Not tested on a real board: hardware/test uses a fake ssh.

# order_of WORDS: a boot order in the EEPROM's format: digits are read from the right, and f restarts the sequence.
order_of() {
    local word order='' digit
    for word in $(printf '%s' "$1" | tr ',' ' '); do
        case $word in
        sd) digit=1 ;;
        network) digit=2 ;;
        usb) digit=4 ;;
        nvme) digit=6 ;;
        *) return 1 ;;
        esac
        case $order in
        *$digit*) return 1 ;;
        esac
        order=$digit$order
    done
    [ -n "$order" ] || return 1
    printf '0xf%s\n' "$order"
}

# words_of ORDER: the reverse, for the digits that have names.
words_of() {
    local order=${1#0x} digit words=''
    while [ -n "$order" ]; do
        digit=${order#"${order%?}"} order=${order%?}
        case $digit in
        1) digit=sd ;;
        2) digit=network ;;
        3) digit=rpiboot ;;
        4) digit=usb ;;
        5) digit='usb 2' ;;
        6) digit=nvme ;;
        7) digit=http ;;
        [eE]) digit=stop ;;
        [fF]) digit='again' ;;
        esac
        words="$words${words:+, }$digit"
    done
    printf '%s\n' "$words"
}

# Runs on the board, and prints KEY VALUE lines. The firmware puts everything in the device tree, except the config, which the kernel
# exposes as an nvmem file: Raspberry Pi's kernel on all models, Debian's not on a Pi 5.
# shellcheck disable=SC2016 # The board's shell reads these names.
eeprom_reader='
tree=/proc/device-tree
memory=/sys/bus/nvmem/devices
say() { printf "%s %s\n" "$1" "$2"; }
text() { tr -d "\000" 2>/dev/null <"$1"; }
say model "$(text "$tree/model")"
boot="$tree/chosen/bootloader"
if [ -e "$boot/build-timestamp" ]; then
    say built "$((0x$(od -An -v -tx1 "$boot/build-timestamp" | tr -d " \n")))"
fi
say version "$(text "$boot/version")"
for config in "$memory"/*; do
    if grep -qs raspberrypi,bootloader-config "$config/of_node/compatible"; then
        text "$config/nvmem" | sed "s/^/config /"
    fi
done
if command -v rpi-eeprom-config >/dev/null; then say tool yes; fi'

# Runs on the board as root, and writes ORDER into the existing config. Configs from 2019 and 2020 end in [none], which disables the lines
# below it. Must contain no single quote, because it is passed in single quotes.
# shellcheck disable=SC2016
eeprom_writer='
new=$(mktemp) && config=$(rpi-eeprom-config) || exit 1
trap "rm -f \"\$new\"" EXIT
section=$(printf "%s\n" "$config" | grep "^\[" | tail -n 1)
{
    printf "%s\n" "$config" | grep -v "^BOOT_ORDER="
    [ "${section:-[all]}" = "[all]" ] || echo "[all]"
    echo "BOOT_ORDER=$1"
} >"$new"
words=$(rpi-eeprom-config --apply "$new" 2>&1) || { printf "%s\n" "$words" | tail -n 1; exit 1; }'

# on_board HOST COMMAND: ssh and sudo may prompt for passwords, except with --yes. The command only gets a terminal (-t) if it reads this
# script's standard input.
on_board() {
    local asks=-t
    [ -z "$opt_yes" ] || asks=-oBatchMode=yes
    ssh "$asks" -o LogLevel=ERROR -o ConnectTimeout=10 -l "$ssh_user" -- "$@"
}

# fact KEY FACTS
fact() { printf '%s\n' "$2" | sed -n "s/^$1 //p" | head -n 1 | harmless; }

# order_of_config MODEL FACTS: the boot order from the config lines that apply to this model.
order_of_config() {
    local names=''
    case $1 in
    *'Pi 400'*) names='pi4 pi400' ;;
    *'Pi 4 '*) names=pi4 ;;
    *'Compute Module 4'*) names='pi4 cm4' ;;
    *'Pi 500'*) names='pi5 pi500' ;;
    *'Pi 5 '*) names=pi5 ;;
    *'Compute Module 5'*) names='pi5 cm5' ;;
    esac
    printf '%s\n' "$2" | sed -n 's/^config //p' | awk -v names=" all $names " '
        BEGIN { counts = 1 }
        /^\[/ { gsub(/[][ \t\r]/, ""); counts = index(names, " " $0 " "); next }
        counts && sub(/^BOOT_ORDER=/, "") { order = $0 }
        END { print order }' | harmless
}

# eeprom_board HOST ORDER: reads the EEPROM, and sets the order if given. On failure, prints the reason and returns false.
eeprom_board() {
    local facts model order tool built wanted=$2
    case $1 in
    -* | *[!A-Za-z0-9._:%-]*) die "$1 is not a valid host name or address" ;;
    esac
    say "$1"
    if ! facts=$(on_board "$1" sh -s <<<"$eeprom_reader" 2>"$scratch/words"); then
        say "  cannot connect: $(head -n 1 "$scratch/words" | harmless) (Bramble's card needs to be written with your --ssh-key; Raspberry Pi OS needs --ssh-user)"
        return 1
    fi
    model=$(fact model "$facts") order=$(order_of_config "$model" "$facts") tool=$(fact tool "$facts")
    say "  model     ${model:-unknown}"
    case $model in
    *'Pi 4 '* | *'Pi 400'* | *'Pi 5'* | *'Compute Module 4'* | *'Compute Module 5'*) ;;
    *)
        say "  this model has no boot EEPROM: its boot order is fixed"
        [ -z "$wanted" ]
        return
        ;;
    esac
    built=$(fact built "$facts")
    say "  EEPROM    $(built "$built")${facts:+, version $(fact version "$facts" | cut -c 1-8)}"
    # 2022-10-18: the first build that supports [tryboot] in autoboot.txt.
    if is_number "$built" && ((built < 1666051200)); then
        say "  TROUBLE   too old for Bramble's updates, which would all roll back: update the EEPROM with Raspberry Pi Imager"
        say "            (Misc utility images, Bootloader)"
    fi
    if [ -n "$order" ]; then
        say "  order     $order ($(words_of "$order"))"
    elif grep -q '^config ' <<<"$facts"; then
        say "  order     the EEPROM's default"
    else
        say "  order     unknown (Debian's kernel only reports it on a Pi 4, 400 and CM4)"
    fi
    [ -n "$wanted" ] || return 0
    case $model in
    *'Compute Module 4'*)
        # On a CM4, rpi-eeprom-update prints a note, does nothing, and reports success.
        say "  cannot be set from here: Raspberry Pi's tools do not write the EEPROM of a running Compute Module 4. Write it over USB with"
        say "  rpiboot (Raspberry Pi's documentation, \"Flash Compute Module bootloader EEPROM\")"
        return 1
        ;;
    esac
    eeprom_set "$1" "$order" "$wanted" "$tool"
}

built() { if is_number "$1"; then printf 'built %s' "$(date -u -d "@$1" +%Y-%m-%d 2>/dev/null || date -u -r "$1" +%Y-%m-%d)"; else printf 'build date unknown'; fi; }

# eeprom_set HOST ORDER WANTED TOOL
eeprom_set() {
    local sudo=''
    if [ "$2" = "$3" ]; then
        say "  nothing to do"
        return 0
    fi
    if [ -z "$4" ]; then
        say "  cannot be set: this needs rpi-eeprom-config, which only Raspberry Pi OS has"
        say "  Boot the board once from a card with Raspberry Pi OS, and run this command again with --ssh-user NAME"
        return 1
    fi
    if [ -z "$opt_yes" ]; then
        ask "  Set it to $3 ($(words_of "$3"))? A power cut during the next reboot can leave the board without a bootloader. Type yes:"
        [ "$answer" = yes ] || { say "  unchanged" && return 1; }
    fi
    [ "$ssh_user" = root ] || sudo=sudo
    on_board "$1" $sudo sh -c "'$eeprom_writer'" sh "$3" || { say "  not set" && return 1; }
    say "  $3 is staged on this card: it is written to the EEPROM when the board restarts from it"
}
