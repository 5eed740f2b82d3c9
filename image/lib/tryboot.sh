# shellcheck shell=bash
# Bramble's only kernel module, which lets Debian's kernel request a trial boot from the Pi's firmware (kernel/bramble_tryboot.c).
#
# It is compiled without Kbuild, whose tools only run on Debian 13. kernel/module.c has what Kbuild would add. image/test compares the
# result with one of the kernel's own modules.

# fetch_headers KERNEL: the headers of exactly the fetched version. apt must already be configured.
fetch_headers() {
    local kernel=$1 version package deb
    version=$(awk -v package="linux-image-$kernel" '$1 == package { print $2 }' "$work/chosen")
    [[ -n $version ]] || die "apt's plan has no linux-image-$kernel"
    mkdir -p "$work/headers"
    for package in "linux-headers-$kernel" "linux-headers-${kernel%-arm64}-common"; do
        (cd "$cache/archives" && apt-get download "$package=$version")
        for deb in "$cache/archives/${package}_${version//:/%3a}"_*.deb; do
            dpkg-deb --extract "$deb" "$work/headers"
        done
    done
}

# make_tryboot_module KERNEL: puts the module into the tree; depmod is to follow.
make_tryboot_module() {
    local kernel=$1 name=bramble_tryboot part own common flags
    own=$work/headers/usr/src/linux-headers-$kernel common=$work/headers/usr/src/linux-headers-${kernel%-arm64}-common
    ! grep -q '^CONFIG_MODVERSIONS=y' "$own/.config" || die "$kernel requires symbol versions (CONFIG_MODVERSIONS), which $name lacks"
    flags=(
        -std=gnu11 -fms-extensions -ffreestanding -nostdinc
        -I"$common/arch/arm64/include" -I"$own/arch/arm64/include/generated" -I"$common/include" -I"$own/include"
        -I"$common/arch/arm64/include/uapi" -I"$own/arch/arm64/include/generated/uapi" -I"$common/include/uapi"
        -I"$own/include/generated/uapi" -include "$common/include/linux/compiler-version.h"
        -include "$common/include/linux/kconfig.h" -include "$common/include/linux/compiler_types.h"
        -D__KERNEL__ -DMODULE -DKBUILD_MODNAME="\"$name\"" -DKBUILD_BASENAME="\"$name\"" -DKBUILD_MODFILE="\"$name\""
        -D__KBUILD_MODNAME="kmod_$name" -DARM64_ASM_ARCH='"armv8.5-a"'
        # As in Kbuild: no floating point, and no position-independent code.
        -O2 -mlittle-endian -mabi=lp64 -mgeneral-regs-only -mbranch-protection=pac-ret+bti -fno-pic -fno-PIE -fno-common
        -fno-strict-aliasing -fno-delete-null-pointer-checks -fshort-wchar -fno-stack-protector
        -fno-asynchronous-unwind-tables -fno-unwind-tables
    )
    for part in "$name" module; do
        aarch64-linux-gnu-gcc "${flags[@]}" -c "$image/kernel/$part.c" -o "$work/$part.o"
    done
    aarch64-linux-gnu-ld -r -EL -maarch64elf --build-id=sha1 -T "$own/arch/arm64/module.lds" "$work/$name.o" "$work/module.o" \
        -o "$work/$name.ko"
    aarch64-linux-gnu-strip --strip-debug "$work/$name.ko"
    install -D -m 644 "$work/$name.ko" "$tree/usr/lib/modules/$kernel/updates/$name.ko"
}
