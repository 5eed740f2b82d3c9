# shellcheck shell=bash
# The command line of hardware/flash.

usage() {
    cat <<'END'
Writes Bramble's image, and the settings of a board, to SD cards.

usage: hardware/flash IMAGE DISK|FILE [options]
       hardware/flash IMAGE [DISK|FILE] --series N [options]    several cards; %n in FILE is the card's number
       hardware/flash --list                                    lists the disks of this computer

IMAGE is an .img, .img.xz or .img.zst file, as built by image/build. A FILE is written like a card.

The cluster
  --cluster NAME        cluster to create or join; without one, the board waits for docker swarm init or join
  --boards N            number of boards that create it together (default: as on its first card, or --series)
  --join-key-file FILE  join key of a cluster whose first card was written elsewhere (default: generated)
  --number N            number of a card to rewrite (default: the next number)
  --discovery URL       where to look for other boards, if multicast does not reach them: mdns, nodes://,
                        dns://, file://, etcd://, consul:// or zk://; can be repeated (default: mdns)
  --copy FILE           file to put beside bramble.toml, such as a list of boards or a certificate for
                        --discovery; can be repeated

The board
  --hostname PATTERN    host name; %n is the card's number, {serial} the end of the board's serial number
                        (default: bramble-{serial})
  --label KEY=VALUE     label for constraints; can be repeated
  --timezone ZONE       time zone (default: this computer's)
  --ssh-key FILE        public key that may log in as root; can be repeated (default: asks)
  --no-ssh              disable SSH

The network
  --ssid NAME           Wi-Fi; needs --country, and a passphrase or --open
  --passphrase-file FILE  file with the Wi-Fi passphrase (default: asks)
  --passphrase TEXT     the same on the command line, where other users of this computer can see it
  --open                the Wi-Fi network has no passphrase
  --country CC          country code, such as DE, which determines which channels are allowed
  --hidden              the Wi-Fi network does not announce its name
  --address A/PREFIX    static address, with %n as above (default: DHCP)
  --gateway A           router, for a static address
  --dns A               name server; can be repeated
  --interface NAME      interface for the address (default: the wired interface)

Writing
  --series N            number of cards, one after another
  --unmount             unmount a removable disk first, in case a desktop has mounted it
  --fixed-disk          allow a disk that is not removable
  --yes                 never prompt; for scripts, with files and removable disks only

Examples:
  hardware/flash --list
  sudo hardware/flash bramble.img.xz --series 3 --unmount --cluster home --hostname home-%n
  sudo hardware/flash bramble.img.xz /dev/sdb --unmount --cluster home --hostname home-%n
  sudo hardware/flash bramble.img.xz --series 3 --unmount --cluster home --ssid Attic --country DE
  sudo hardware/flash bramble.img.xz --series 3 --unmount --cluster home --discovery 'nodes://10.0.[1:3].5'
END
}

# first_line FILE OPTION: a secret from a file.
first_line() {
    [ -f "$1" ] && [ -r "$1" ] || die "$2 $1: not a readable file"
    head -n 1 -- "$1" | tr -d '\r'
}

options() {
    local name value
    opt_image='' opt_target='' opt_series='' opt_unmount='' opt_fixed_disk='' opt_yes='' opt_no_ssh='' opt_list=''
    set_cluster='' set_join_key='' set_boards='' set_number='' set_hostname='' set_timezone=''
    set_ssid='' set_passphrase='' set_country='' set_hidden='' set_open='' set_address='' set_gateway='' set_interface=''
    set_labels=() set_ssh_keys=() set_dns=() set_discovery=() set_copies=()
    while (($#)); do
        case $1 in
        --help | -h)
            usage
            exit 0
            ;;
        --list) opt_list=1 ;;
        --unmount) opt_unmount=1 ;;
        --fixed-disk) opt_fixed_disk=1 ;;
        --yes) opt_yes=1 ;;
        --no-ssh) opt_no_ssh=1 ;;
        --hidden) set_hidden=1 ;;
        --open) set_open=1 ;;
        --*=*)
            name=${1%%=*} value=${1#*=}
            shift
            set -- "$name" "$value" "$@"
            continue
            ;;
        --*)
            (($# >= 2)) && [ -n "$2" ] || die "$1 needs a value (hardware/flash --help)"
            option "$1" "$2"
            shift
            ;;
        -*) die "unknown option $1 (hardware/flash --help)" ;;
        *)
            if [ -z "$opt_image" ]; then
                opt_image=$1
            elif [ -z "$opt_target" ]; then
                opt_target=$1
            else
                die "unexpected argument \"$1\": expected one image and one disk or file"
            fi
            ;;
        esac
        shift
    done
}

# option NAME VALUE
option() {
    case $1 in
    --cluster) set_cluster=$2 ;;
    --join-key-file) set_join_key=$(first_line "$2" "$1") ;;
    --boards) set_boards=$2 ;;
    --number) set_number=$2 ;;
    --discovery) set_discovery[${#set_discovery[@]}]=$2 ;;
    --copy) set_copies[${#set_copies[@]}]=$2 ;;
    --hostname) set_hostname=$2 ;;
    --label) set_labels[${#set_labels[@]}]=$2 ;;
    --timezone) set_timezone=$2 ;;
    --ssh-key) read_ssh_keys "$2" ;;
    --ssid) set_ssid=$2 ;;
    --passphrase) set_passphrase=$2 ;;
    --passphrase-file) set_passphrase=$(first_line "$2" "$1") ;;
    --country) set_country=$2 ;;
    --address) set_address=$2 ;;
    --gateway) set_gateway=$2 ;;
    --dns) set_dns[${#set_dns[@]}]=$2 ;;
    --interface) set_interface=$2 ;;
    --series) opt_series=$2 ;;
    *) die "unknown option $1 (hardware/flash --help)" ;;
    esac
}

# whole_number OPTION VALUE: without leading zeros.
whole_number() {
    is_number "$2" && ((10#$2 >= 1 && 10#$2 <= 1000)) || die "$1 $2: must be a whole number from 1 to 1000"
    printf '%d\n' $((10#$2))
}

# Prompts for missing options, and derives defaults from the others.
complete_options() {
    local key keys=()
    [ -n "$set_timezone" ] || set_timezone=$(own_timezone)
    [ -z "$opt_series" ] || opt_series=$(whole_number --series "$opt_series")
    [ -z "$set_number" ] || set_number=$(whole_number --number "$set_number")
    [ -z "$set_boards" ] || set_boards=$(whole_number --boards "$set_boards")
    [ -z "$set_number" ] || ((${opt_series:-1} == 1)) || die "--number cannot be used with a --series of several cards"
    # The next disk that is plugged in might be a backup disk.
    [ -z "$opt_yes" ] || [ -z "$opt_series" ] || [ -n "$opt_target" ] || die "--yes with --series needs the disk's name: otherwise it would overwrite any disk that is plugged in"
    if [ -n "$set_ssid" ] && [ -z "$set_passphrase$set_open" ]; then
        [ -z "$opt_yes" ] && can_ask || die "--ssid needs --passphrase-file, or --open for a network without a passphrase"
        ask_secret "the passphrase of $set_ssid"
        set_passphrase=$answer
    fi
    [ -z "$opt_no_ssh" ] || ((${#set_ssh_keys[@]} == 0)) || die "--no-ssh and --ssh-key cannot be used together"
    if [ -z "$opt_no_ssh$opt_yes" ] && ((${#set_ssh_keys[@]} == 0)) && can_ask; then
        for key in "$(person_home)"/.ssh/*.pub; do
            [ ! -f "$key" ] || keys[${#keys[@]}]=$key
        done
        ((${#keys[@]} == 0)) || choose_ssh_key "${keys[@]}"
    fi
}

choose_ssh_key() {
    local number=0 key
    say "Which SSH key may log in to the board?"
    for key in "$@"; do
        number=$((number + 1))
        printf '  %d  %s\n' $number "$key"
    done
    while :; do
        ask "Enter a number, or 0 for nobody:"
        if is_number "$answer" && ((10#$answer <= number)); then break; fi
    done
    number=$((10#$answer))
    ((number == 0)) || read_ssh_keys "${!number}"
}
