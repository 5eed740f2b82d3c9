# shellcheck shell=bash
# The programs that building needs, by the Debian package that has them.

# package:program
tools=(
    apt:apt-get dpkg:dpkg-deb fakeroot:fakeroot systemd:systemctl kmod:depmod erofs-utils:mkfs.erofs
    cryptsetup-bin:veritysetup mtools:mcopy dosfstools:mkfs.vfat e2fsprogs:mke2fs fdisk:sfdisk xz-utils:xz zstd:zstd
    cpio:cpio binutils:readelf rauc:rauc openssl:openssl squashfs-tools:mksquashfs gzip:gzip git:git gpg:gpg gpg-agent:gpg-agent busybox:busybox
    device-tree-compiler:dtc python3:python3 debian-archive-keyring:/usr/share/keyrings/debian-archive-trixie-stable.gpg
)

# Reports missing packages, or installs them with --install-tools.
need_tools() {
    local entry lacking=() PATH=$PATH:/usr/sbin:/sbin
    # For our kernel module (tryboot.sh).
    [[ $base == rasp* ]] || tools+=(gcc-aarch64-linux-gnu:aarch64-linux-gnu-gcc)
    for entry in "${tools[@]}"; do
        command -v "${entry#*:}" >/dev/null || [[ -e ${entry#*:} ]] || lacking+=("${entry%%:*}")
    done
    if ((${#lacking[@]})); then
        [[ -n $install_tools ]] ||
            die "these Debian packages are missing: ${lacking[*]}. Install them with apt, or run image/build --install-tools"
        local root=()
        ((EUID == 0)) || root=(sudo)
        "${root[@]}" apt-get update
        "${root[@]}" apt-get install --yes --no-install-recommends "${lacking[@]}"
    fi
    if [[ -n $install_tools && -z $base ]]; then
        echo "all tools are installed" >&2
        exit 0
    fi
}
# An ordinary user's path often lacks these.
export PATH=$PATH:/usr/sbin:/sbin
