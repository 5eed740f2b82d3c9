# shellcheck shell=bash
# --base raspberrypi: Debian 13's packages, with the kernel and the firmware from Raspberry Pi's archive.

raspberrypi_tree() {
    local wanted
    mkdir -p "$tree"
    : >"$work/status"
    apt_for "$work/status" trixie
    newer_packages 'rauc rauc-service libnl-*'
    raspberrypi_archive 'linux-*-rpi* raspi-firmware firmware-brcm80211 bluez-firmware'
    choose_rauc
    mapfile -t wanted < <(listed "")
    # The build with 4 KiB pages runs on every model, a Pi 5 too.
    fetch linux-image-rpi-v8 raspi-firmware "${wanted[@]}"
    choose_kernel
    unpack "$tree"
    users_of_debian
    raspberrypi_boot "$(kernel_version)"
    # What the package's script does for the radio of the 3B+, 4 and 5.
    local cypress=$tree/usr/lib/firmware/cypress
    [[ ! -e $cypress/cyfmac43455-sdio-standard.bin ]] || ln -sfn cyfmac43455-sdio-standard.bin "$cypress/cyfmac43455-sdio.bin"
}

# raspberrypi_archive NAMES: takes these from Raspberry Pi's archive, and nothing else. Only the key with the known fingerprint counts.
raspberrypi_archive() {
    local keyring=$work/apt/raspberrypi.gpg home=$work/gnupg
    mkdir -m 700 "$home"
    /usr/lib/apt/apt-helper download-file "$pi_mirror/raspberrypi.gpg.key" "$home/key" ||
        die "Raspberry Pi's archive at $pi_mirror can't be reached: try again later, or name a mirror with --pi-mirror URL"
    gpg --homedir "$home" --batch --no-autostart --import "$home/key" || true
    # Debian 12 and mirrors with another key do without it.
    import_keyring_package "$home" || note "no keys from raspberrypi-archive-keyring at $pi_mirror: Debian 13's apt may refuse the archive"
    gpg --homedir "$home" --batch --no-autostart --export "$pi_key" >"$keyring"
    [[ -s $keyring ]] || die "$pi_mirror has no key with the fingerprint $pi_key: if Raspberry Pi has a new key, name it with --pi-key"
    echo "deb [arch=arm64 signed-by=$keyring] $pi_mirror trixie main" >>"$work/apt/sources.list"
    printf '\nPackage: %s\nPin: release o=Raspberry Pi Foundation\nPin-Priority: %s\n' '*' -1 "$1" 700 >>"$work/apt/preferences"
}

# import_keyring_package GNUPGHOME: raspberrypi.gpg.key has SHA-1 self-signatures, which Debian 13's apt refuses. The keyring package has
# the same key, signed again. Neither download is authenticated yet, so nothing of them is unpacked, and the caller checks the fingerprint.
import_keyring_package() {
    local home=$1 file
    /usr/lib/apt/apt-helper download-file "$pi_mirror/dists/trixie/main/binary-arm64/Packages.gz" "$home/Packages.gz" || return
    file=$(gzip --decompress --stdout "$home/Packages.gz" |
        sed -n 's|^Filename: \(.*/raspberrypi-archive-keyring_[^/]*\.deb\)$|\1|p' | sort --version-sort | tail -n 1)
    [[ -n $file ]] && /usr/lib/apt/apt-helper download-file "$pi_mirror/$file" "$home/keyring.deb" || return
    dpkg-deb --fsys-tarfile "$home/keyring.deb" | tar --extract --to-stdout --wildcards './usr/share/keyrings/*' |
        gpg --homedir "$home" --batch --no-autostart --import
}

# The tests install their updates with the RAUC of Debian's next release, so that one is preferred. Once it needs libraries that
# Debian 13 lacks, Debian 13's RAUC will do for a kernel before 6.19 (newer_packages).
choose_rauc() {
    local kernel
    apt-get update
    ! apt-get install --simulate rauc rauc-service >/dev/null || return 0
    kernel=$(apt-cache show --no-all-versions linux-image-rpi-v8 | sed -n 's/^Version: \([0-9]*:\)\?//p')
    dpkg --compare-versions "$kernel" lt 6.19 ||
        die "the RAUC of Debian's next release can't be installed, and Debian 13's refuses every bundle under the kernel $kernel:" \
            "name a snapshot of an earlier day with --mirror URL"
    note "the RAUC of Debian's next release can't be installed: using Debian 13's"
    sed -i '/ forky main/d' "$work/apt/sources.list"
}

# raspberrypi_boot KERNEL: moves the boot files out of the root. Packages since 6.18 have the device trees beside the modules.
raspberrypi_boot() {
    local trees=$tree/usr/lib/modules/$1/dtb
    [[ -d $trees ]] || trees=$tree/usr/lib/linux-image-$1
    mkdir -p "$work/boot"
    gzip --decompress --stdout --force <"$tree/boot/vmlinuz-$1" | gzip --no-name --best >"$work/boot/kernel8.img"
    cp "$trees"/broadcom/bcm2*.dtb "$work/boot/"
    drop_upstream_trees
    cp -R "$trees/overlays" "$work/boot/"
    rm -rf "$tree/usr/lib/modules/$1"/{dtb,vmlinuz} "$tree/usr/lib/linux-image-$1"
    move_firmware
    raspberrypi_config
}

# Raspberry Pi ships upstream's device trees too. The firmware does not load them, and they number the UARTs differently. The name does
# not tell them apart (bcm2711-rpi-cm4-io.dtb is upstream's), but only Raspberry Pi's trees have parameters for `dtparam=`.
drop_upstream_trees() {
    local file
    for file in "$work"/boot/*.dtb; do
        fdtget --properties "$file" /__overrides__ >/dev/null 2>&1 || rm "$file"
    done
}

# The lines of config.txt for Raspberry Pi's kernel. The firmware picks each model's variant of an overlay by overlays/overlay_map.dtb.
raspberrypi_config() {
    cat >"$work/config.kernel" <<END
kernel=kernel8.img
# 64 MB of contiguous memory are enough for a console. The default is 256 MB on a Zero 2 W or Pi 3, and 508 MB on a Pi 4.
dtoverlay=vc4-kms-v3d,cma-64
# Keeps the kernel's log of a panic in memory across the restart, for /sys/fs/pstore.
dtoverlay=ramoops
END
}
