# shellcheck shell=bash disable=SC2034 # Other parts use what is settled here.
# The command line, and what follows from it.

# Where cross/build puts the daemon.
cross_daemon=target/cross/build/aarch64-unknown-linux-gnu/release/bramble

usage() {
    cat <<'END'
Builds an SD card image, as an ordinary user and without loop devices.

usage: image/build --base raspberrypi|debian|raspios=FILE [options]

  --base raspberrypi    Debian 13's packages with Raspberry Pi's kernel and firmware, for every model
  --base debian         Debian 13's packages and kernel, for QEMU, a Pi 3 or a Pi 4
  --base raspios=FILE   kernel and firmware of an official Raspberry Pi OS Lite 64-bit image
                        (.img or .img.xz) from October 2025 or later
  --daemon PATH         daemon binary to include (default: the output of cross/build)
  --output FOLDER       folder for the image (default: target/image)
  --version NAME        version of the image (default: from Cargo.toml and the commit)
  --bundle              also build a signed bundle for `bramble update`
  --key FILE --cert FILE   key pair that signs the bundle; boards with this image accept no other key
                        (default: a development pair, created in target/keys)
  --mirror URL          mirror of Debian's packages (default: this computer's);
                        a snapshot mirror of a past day reproduces that day's image
  --pi-mirror URL       mirror of Raspberry Pi's packages (default: Raspberry Pi's own archive)
  --pi-key FINGERPRINT  the key that signs them (default: Raspberry Pi's)
  --last-kernel FILE    a release's bramble-VERSION.kernel.tar, whose kernel is kept until Raspberry Pi's
                        newest has been in the archive for three weeks
  --releases URL        where boards look for the bundle of a newer release (default: nowhere)
  --compress xz|zstd|none  format of the finished image (default: xz, which every card writer can read)
  --publish URL         also write bramble.rpi-imager-manifest, with which Raspberry Pi Imager offers the
                        image. Upload both to URL; file:///FOLDER works on this computer only
  --install-tools       install the Debian packages that the build needs (with sudo if you are not root)

Examples:
  cross/build && image/build --base raspberrypi
  image/build --base debian --daemon target/cross/build/aarch64-unknown-linux-gnu/debug/bramble --compress none
  image/build --base raspberrypi --publish https://example.org/bramble
  image/build --base raspios=2025-12-04-raspios-trixie-arm64-lite.img.xz --bundle --key my.key --cert my.pem
END
}

# This machine's Debian mirror, whatever its suite; Debian's default mirror on other distributions.
own_mirror() {
    "$(dirname "${BASH_SOURCE[0]}")/../../cross/debian-archive" mirror
}

read_options() {
    base='' raspios='' daemon='' output=$repository/target/image version='' bundle='' key='' cert=''
    mirror='' compress=xz publish='' install_tools='' releases='' last_kernel=''
    pi_mirror=http://archive.raspberrypi.com/debian pi_key=CF8A1AF502A2AA2D763BAE7E82B129927FA3303E
    while (($#)); do
        case $1 in
        --base | --daemon | --output | --version | --key | --cert | --mirror | --compress | --publish | \
            --releases | --pi-mirror | --pi-key | --last-kernel)
            (($# > 1)) || die "$1 needs a value ($me --help)"
            ;;&
        --base)
            base=$2
            shift
            ;;
        --daemon)
            daemon=$2
            shift
            ;;
        --output)
            output=$2
            shift
            ;;
        --version)
            version=$2
            shift
            ;;
        --key)
            key=$2
            shift
            ;;
        --cert)
            cert=$2
            shift
            ;;
        --mirror)
            mirror=${2%/}
            shift
            ;;
        --compress)
            compress=$2
            shift
            ;;
        --publish)
            publish=$2
            shift
            ;;
        --releases)
            releases=$2
            shift
            ;;
        --pi-mirror)
            pi_mirror=${2%/}
            shift
            ;;
        --pi-key)
            pi_key=$2
            shift
            ;;
        --last-kernel)
            last_kernel=$2
            shift
            ;;
        --bundle) bundle=yes ;;
        --install-tools) install_tools=yes ;;
        --help | -h)
            usage
            exit 0
            ;;
        *) die "unknown option $1 ($me --help)" ;;
        esac
        shift
    done
    [[ -z $publish ]] || check_url
    [[ -z $publish || $compress == xz ]] || die "--publish needs --compress xz, which Imager can read on every system"
    [[ -z $releases || $releases =~ ^https?://[^[:space:]\"@?]+$ ]] || die "--releases $releases: must be an http or https URL without a login or a query"
    [[ $compress =~ ^(xz|zstd|none)$ ]] || die "--compress $compress: must be xz, zstd or none"
    [[ -n $key && -n $cert || -z $key && -z $cert ]] || die "--key and --cert must be given together"
    [[ -z $last_kernel || $base == raspberrypi ]] || die "--last-kernel needs --base raspberrypi"
    check_last_kernel
    log=/dev/null
}

check_last_kernel() { [[ -z $last_kernel || -f $last_kernel ]] || die "--last-kernel $last_kernel: no such file"; }

check_url() {
    publish=${publish%/}
    [[ $publish =~ ^(https?|file)://[^[:space:]\"\\]+$ ]] ||
        die "--publish $publish: must be an address such as https://example.org/bramble or file:///home/me/bramble"
}

cargo_version() { sed -n 's/^version = "\(.*\)"/\1/p' "$repository/Cargo.toml" | head -n 1; }

# check_daemon FILE: the daemon may be for another processor, so its `--version` is read from the file.
check_daemon() {
    [[ -f $1 ]] || die "$1: no such file"
    grep -qaF "$version (node protocol " "$1" || die "$1 is not Bramble $version: build the daemon of this commit"
}

# architecture_of FILE: amd64 or arm64, from the program's ELF header; empty for any other file.
architecture_of() {
    case $(od --address-radix n --format x1 --read-bytes 20 "$1" | tr -d ' \n') in
    7f454c46*3e00) echo amd64 ;;
    7f454c46*b700) echo arm64 ;;
    esac
}

# Which tree the image is made from.
read_base() {
    case $base in
    debian | raspberrypi) ;;
    raspios=*)
        raspios=${base#raspios=}
        base=raspios
        [[ -f $raspios ]] || die "--base raspios=$raspios: no such file"
        raspios=$(realpath "$raspios")
        ;;
    '') [[ -n $install_tools ]] || die "choose --base raspberrypi, --base debian or --base raspios=FILE (see image/build --help)" ;;
    *) die "--base $base: must be raspberrypi, debian or raspios=FILE" ;;
    esac
}

# The later of the commit's time and the daemon's. A new card starts at this time, and a clock that is earlier than the daemon's
# build counts as not set (pki::Clock).
image_time() {
    local committed built
    committed=$(git -C "$repository" log -1 --format=%ct 2>/dev/null) || committed=0
    built=$(stat --dereference --format=%Y "$daemon")
    echo $((built > committed ? built : committed))
}

# Sets the paths, the image's name and its timestamp.
settle_options() {
    local commit
    daemon=${daemon:-$repository/$cross_daemon}
    [[ -f $daemon ]] || die "no daemon at $daemon: run cross/build, or use --daemon PATH"
    grep -q AArch64 <(readelf --file-header "$daemon") || die "$daemon is not an arm64 program"
    commit=$(git -C "$repository" log -1 --format='%cd %h' --date=format:%Y%m%d 2>/dev/null) || commit=
    export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(image_time)}
    if [[ -z $version ]]; then
        version=$(cargo_version)
        version=${version:-0}${commit:+-${commit/ /-}}
    fi
    [[ $version =~ ^[A-Za-z0-9._+-]{1,64}$ ]] || die "--version $version: may only contain letters, digits and ._+-"
    mirror=${mirror:-$(own_mirror)}
    mkdir -p "$output"
    output=$(realpath "$output")
    work=$output/work tree=$output/work/tree cache=$output/cache log=$output/build.log
    name=bramble-$version
    export LC_ALL=C TZ=UTC
    umask 022
}

# Two builds in one folder would interfere. The lock is released when the process exits.
lock_output() {
    exec 8>"$output/.lock"
    flock --nonblock 8 || die "another build is running in $output"
    rm -rf "$work"
    mkdir -p "$work" "$cache"
    : >"$log"
    printf 'image %s from %s, daemon %s\n' "$version" "$base" "$daemon" >&2
}
