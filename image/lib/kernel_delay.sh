# shellcheck shell=bash
# Keeps a young kernel of Raspberry Pi's out of unattended rebuilds. QEMU lacks a board's Ethernet and USB
# controllers, so faults of their drivers are found by Raspberry Pi's users, who need time for that.
#
# The archive need not keep a kernel that it has replaced, so each release publishes its kernel's packages.

kernel_delay_days=21
# A kernel's package at the start of a line of $work/chosen, or at the end of a path in $work/debs.
kernel_packages='(^|/)linux-[^/ _]*-rpi-v8[ _][^/]*$'

# Runs between fetch and unpack. Leaves the packages of the chosen kernel in $work/kernel.tar.
choose_kernel() {
    local folder=$work/kernel-packages days
    mkdir "$folder"
    days=$(kernel_age_days)

    if [[ -n $last_kernel ]] && ((days < kernel_delay_days)); then
        note "keeping the kernel of $last_kernel: the archive's is $days days old, and needs $kernel_delay_days"
        use_last_kernel "$folder"
    else
        grep -E "$kernel_packages" "$work/debs" | xargs --delimiter='\n' cp --target-directory="$folder"
    fi

    tar --create --file "$work/kernel.tar" --directory "$folder" \
        --sort=name --owner=0 --group=0 --mtime="@$SOURCE_DATE_EPOCH" .
}

# apt gives a download the time that the file has in the archive.
kernel_age_days() {
    local package uploaded
    package=$(grep /linux-image-rpi-v8_ "$work/debs")
    uploaded=$(stat --format=%Y "$package") || return
    echo $(((EPOCHSECONDS - uploaded) / 86400))
}

# use_last_kernel FOLDER: unpacks $last_kernel there, and puts its packages in place of those that fetch chose.
use_last_kernel() {
    local package
    grep -q /linux-image-rpi-v8_ <(tar --list --file "$last_kernel") ||
        die "$last_kernel has no package linux-image-rpi-v8: give a release's bramble-VERSION.kernel.tar"
    tar --extract --file "$last_kernel" --directory "$1"

    sed -E -i "\#$kernel_packages#d" "$work/chosen" "$work/debs"
    for package in "$1"/*.deb; do
        # shellcheck disable=SC2016 # dpkg's own variables.
        dpkg-deb --show --showformat='${Package} ${Version} ${Architecture}\n' "$package" >>"$work/chosen"
        echo "$package" >>"$work/debs"
    done
    sort --output="$work/chosen" "$work/chosen"
}
