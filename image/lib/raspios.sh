# shellcheck shell=bash
# --base raspios=FILE: the root tree, kernel and firmware of an official Raspberry Pi OS image. Packages that image/packages does not need
# are removed, and missing packages come from the Debian release that the image is based on.

raspios_tree() {
    local card=$raspios
    if [[ $raspios == *.xz ]]; then
        card=$work/raspios.img
        xz --decompress --threads=0 --stdout "$raspios" | dd of="$card" bs=1M conv=sparse iflag=fullblock status=none
    fi
    raspios_partitions "$card"
    [[ -e $tree/var/lib/dpkg/status && -e $work/boot/kernel8.img ]] ||
        die "$raspios is not a 64-bit Raspberry Pi OS image: it lacks dpkg's status file or kernel8.img"
    rm -f "$work/raspios.img"
    raspios_release
    raspios_boot
    raspios_additions
    raspios_unneeded
    unpack "$tree"
    raspios_users
    raspios_radios
}

# All official images have a FAT partition followed by a Linux partition.
raspios_partitions() {
    local card=$1 fat root
    fat=$(sfdisk --dump "$card" | sed -n 's/.*start= *\([0-9]*\),.*type=\(c\|b\|e\)\b.*/\1/p' | head -n 1)
    root=$(sfdisk --dump "$card" | sed -n 's/.*start= *\([0-9]*\),.*type=83\b.*/\1/p' | head -n 1)
    [[ -n $fat && -n $root ]] || die "$raspios has no FAT and Linux partitions"
    mkdir -p "$work/boot" "$tree"
    MTOOLS_SKIP_CHECK=1 mcopy -s -n -Q -m -i "$card@@$((fat * 512))" ::/ "$work/boot"
    debugfs -R "rdump / \"$tree\"" "$card?offset=$((root * 512))"
    rmdir "$tree/lost+found" 2>/dev/null || true
    chmod 755 "$tree"
}

# One kernel for all boards: the build with 4 KiB pages, which also runs on a Pi 5. Its version string selects the modules.
raspios_boot() {
    local modules=$tree/usr/lib/modules kernel release
    { gzip --decompress --stdout "$work/boot/kernel8.img" 2>/dev/null || cat "$work/boot/kernel8.img"; } >"$work/kernel"
    release=$(grep --text --only-matching --max-count=1 'Linux version [^ ]*' "$work/kernel" | head -n 1)
    release=${release##* }
    [[ -n $release && -d $modules/$release ]] || die "kernel8.img is ${release:-no kernel}, whose modules are not in $raspios"
    echo "$release" >"$work/kernel.release"
    for kernel in "$modules"/*; do
        [[ ${kernel##*/} == "$release" ]] || rm -rf "$kernel"
    done
    rm -f "$work"/boot/{kernel_2712.img,kernel.img,kernel7*.img,initramfs*,config.txt,cmdline.txt,issue.txt,ssh*,userconf*}
    rm -f "$work"/boot/{start,fixup}*{_x,_db,4x,4db}.* "$work"/boot/{user-data,meta-data,network-config}
    # Boards of 32 bits.
    rm -f "$work"/boot/bcm270[89]-*.dtb
    drop_upstream_trees
    raspberrypi_config
}

# Debian 12 has no docker-cli, nor a kernel that can read our root.
raspios_release() {
    local release
    release=$(sed -n 's/^VERSION_CODENAME=//p' "$tree/etc/os-release")
    [[ $release == trixie ]] || die "$raspios is based on Debian ${release:-unnamed release}: take an image with trixie in its name," \
        "from October 2025 or later"
}

# Fetches the missing packages from Debian, in versions that fit the installed packages.
raspios_additions() {
    local wanted
    cp "$tree/var/lib/dpkg/status" "$work/status.theirs"
    apt_for "$work/status.theirs" trixie
    # Their kernel is newer than Debian 13's, and the next one may be one that an older RAUC does not understand.
    newer_packages 'rauc rauc-service libnl-*'
    mapfile -t wanted < <(listed '')
    fetch --allow-downgrades "${wanted[@]}"
}

# Removes the files and dpkg entries of installed packages that are not needed.
raspios_unneeded() {
    local status=$tree/var/lib/dpkg/status info=$tree/var/lib/dpkg/info package deb
    local release
    release=$(<"$work/kernel.release")
    {
        listed ''
        printf '%s\n' raspberrypi-kernel raspi-firmware linux-{image,modules}-"$release"
    } >"$work/roots"
    listed '!' >"$work/not-followed"
    {
        cat "$status"
        while read -r deb; do
            echo
            dpkg-deb --field "$deb"
        done <"$work/debs"
    } >"$work/status.both"
    needed_packages "$work/roots" "$work/not-followed" <"$work/status.both" | sort >"$work/needed"
    sed -n 's/^Package: //p' "$status" | sort | comm -23 - "$work/needed" >"$work/unneeded"
    while read -r package; do
        cat "$info/$package.list" "$info/$package:arm64.list" 2>/dev/null || true
    done <"$work/needed" | sort -u >"$work/kept-files"
    while read -r package; do
        cat "$info/$package.list" "$info/$package:arm64.list" 2>/dev/null || true
    done <"$work/unneeded" | sort -u | comm -23 - "$work/kept-files" |
        # Modules, firmware and licences are looked at by other steps.
        grep -v -E '^(/usr)?/lib/(modules|firmware)/' | while read -r path; do
        [[ -d $tree$path && ! -L $tree$path ]] || rm -f "$tree$path"
    done
    awk 'BEGIN { RS = ""; ORS = "\n\n" } NR == FNR { n = split($0, names, "\n"); for (i = 1; i <= n; i++) wanted[names[i]]; next }
         { match($0, /Package: [^\n]*/); if (substr($0, RSTART + 9, RLENGTH - 9) in wanted) print }' \
        "$work/needed" "$status" >"$work/status"
}

# needed_packages ROOTS NOT-FOLLOWED <STATUS: the installed packages that are essential, or that the roots need directly or indirectly.
needed_packages() {
    awk -v roots="$1" -v leaves="$2" '
        function need(name) { if (name in installed && !(name in seen)) { seen[name]; queue[++last] = name } }
        BEGIN {
            while ((getline name < leaves) > 0) leave[name]
            RS = ""; FS = "\n"
        }
        {
            name = ""
            for (i = 1; i <= NF; i++) {
                if ($i ~ /^Package: /) name = substr($i, 10)
                if ($i ~ /^Status: / && $i !~ / installed$/) next
            }
            installed[name]
            for (i = 1; i <= NF; i++) {
                if ($i ~ /^(Pre-)?Depends: /) { sub(/^[^:]*: /, "", $i); depends[name] = depends[name] ", " $i }
                if ($i ~ /^Provides: /) {
                    sub(/^[^:]*: /, "", $i); gsub(/ *\([^)]*\)/, "", $i)
                    n = split($i, given, / *, */)
                    for (k = 1; k <= n; k++) provider[given[k]] = provider[given[k]] " " name
                }
                if ($i == "Essential: yes") essential[name]
            }
        }
        END {
            RS = "\n"
            while ((getline name < roots) > 0) need(name)
            for (name in essential) need(name)
            while (done < last) {
                name = queue[++done]
                if (name in leave) continue
                text = depends[name]; gsub(/ *\([^)]*\)|:any/, "", text)
                n = split(text, any, / *[,|] */)
                for (i = 1; i <= n; i++) {
                    need(any[i])
                    m = split(provider[any[i]], by, " ")
                    for (k = 1; k <= m; k++) need(by[k])
                }
            }
            for (name in seen) if (!(name in leave)) print name
        }'
}

# Raspberry Pi OS blocks the radios until a country is set, through systemd's saved rfkill state and the module's options.
raspios_radios() { rm -rf "$tree/var/lib/systemd/rfkill" "$tree"/etc/modprobe.d/rfkill*; }

# Boards have no user logins: remove the image's default user, and the services that prompt for one.
raspios_users() {
    local file
    for file in passwd shadow group gshadow; do
        [[ -e $tree/etc/$file ]] || continue
        awk -F: -v passwd="$tree/etc/passwd" 'BEGIN { while ((getline line < passwd) > 0) { split(line, part, ":");
                if (part[3] >= 1000 && part[3] < 60000) person[part[1]] } }
             !($1 in person)' "$tree/etc/$file" >"$work/users"
        cat "$work/users" >"$work/users.$file"
    done
    for file in passwd shadow group gshadow; do
        [[ ! -e $work/users.$file ]] || cat "$work/users.$file" >"$tree/etc/$file"
    done
    sed -i 's/^root:[^:]*:/root:*:/' "$tree/etc/shadow"
    rm -rf "${tree:?}"/home/* "$tree"/etc/{systemd/system/{*.wants,*.requires,*.service.d},sudoers*,wpa_supplicant/*.conf,ssh/ssh_host_*}
}

installed_of_raspios() {
    {
        awk 'BEGIN { RS = ""; FS = "\n" }
             { p = v = a = ""; for (i = 1; i <= NF; i++) { if ($i ~ /^Package: /) p = substr($i, 10)
               if ($i ~ /^Version: /) v = substr($i, 10); if ($i ~ /^Architecture: /) a = substr($i, 15) } print p, v, a }' "$work/status"
        cat "$work/chosen"
    } | sort -k 1,1 | awk '{ last[$1] = $0 } END { for (p in last) print last[p] }' | sort
}
