# shellcheck shell=bash
# --base raspberrypi: Debian 13's packages, with the kernel and the firmware from Raspberry Pi's archive.

raspberrypi_tree() {
    local wanted
    mkdir -p "$tree"
    : >"$work/status"
    apt_for "$work/status" trixie
    newer_packages 'rauc rauc-service libnl-*'
    raspberrypi_archive 'linux-*-rpi* raspi-firmware firmware-brcm80211 bluez-firmware'
    mapfile -t wanted < <(listed "")
    # The build with 4 KiB pages runs on every model, a Pi 5 too.
    fetch linux-image-rpi-v8 raspi-firmware "${wanted[@]}"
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
    gpg --homedir "$home" --batch --no-autostart --export "$pi_key" >"$keyring"
    [[ -s $keyring ]] || die "$pi_mirror has no key with the fingerprint $pi_key: if Raspberry Pi has a new key, name it with --pi-key"
    echo "deb [arch=arm64 signed-by=$keyring] $pi_mirror trixie main" >>"$work/apt/sources.list"
    printf '\nPackage: %s\nPin: release o=Raspberry Pi Foundation\nPin-Priority: %s\n' '*' -1 "$1" 700 >>"$work/apt/preferences"
}

# raspberrypi_boot KERNEL: moves the boot files out of the root. Packages since 6.18 have the device trees beside the modules.
raspberrypi_boot() {
    local trees=$tree/usr/lib/modules/$1/dtb
    [[ -d $trees ]] || trees=$tree/usr/lib/linux-image-$1
    mkdir -p "$work/boot"
    gzip --decompress --stdout --force <"$tree/boot/vmlinuz-$1" | gzip --no-name --best >"$work/boot/kernel8.img"
    # The firmware loads these names; the package has upstream's trees too.
    cp "$trees"/broadcom/bcm271[012]*.dtb "$work/boot/"
    cp -R "$trees/overlays" "$work/boot/"
    rm -rf "$tree/usr/lib/modules/$1"/{dtb,vmlinuz} "$tree/usr/lib/linux-image-$1"
    move_firmware
    printf 'kernel=kernel8.img\ndtoverlay=vc4-kms-v3d\n' >"$work/config.kernel"
}
