# shellcheck shell=bash
# Puts bramble.toml and the files of --copy onto the card's first FAT partition, and reads them back.

# card_tools: checks for the required tools before anything is written.
card_tools() {
    fat_mounts || command -v mcopy >/dev/null || die "$(fat_tools_words)"
    command -v iconv >/dev/null || die "iconv is needed to validate the card's settings"
}

put_settings() {
    local text=$scratch/bramble.toml file names=
    (umask 077 && card_text "$card_number" >"$text")
    set -- "$text" ${set_copies[@]+"${set_copies[@]}"}
    if fat_mounts; then put_by_mount "$@"; else put_by_mtools "$@"; fi || return 1
    for file in "$@"; do names=$names${names:+, }${file##*/}; done
    say "  settings  $names"
}

# put_by_mtools FILE...: uses a link, because mtools interprets '@@' in a path.
put_by_mtools() {
    local place="$scratch/card@@$image_fat_at" file name
    ln -sf "$target" "$scratch/card"
    for file in "$@"; do
        name=${file##*/}
        if ! MTOOLS_SKIP_CHECK=1 mcopy -D o -o -i "$place" "$file" "::/$name" 2>"$scratch/words"; then
            trouble="$name could not be written: $(head -n 1 "$scratch/words" | harmless)"
            return 1
        fi
        target_settle "$target" || true
        if ! MTOOLS_SKIP_CHECK=1 mtype -i "$place" "::/$name" 2>/dev/null | cmp -s - "$file"; then
            trouble="$name failed verification: the card is worn out or counterfeit; do not use it"
            return 1
        fi
    done
}

# put_by_mount FILE...
put_by_mount() {
    local place file name
    if ! fat_mount "$target_disk" "$image_fat_number"; then
        trouble="cannot mount the first partition to write bramble.toml"
        return 1
    fi
    place=$fat_place
    for file in "$@"; do
        name=${file##*/}
        if ! cat "$file" >"$place/$name" || ! sync || ! cmp -s "$file" "$place/$name"; then
            trouble="$name could not be written to $place"
            return 1
        fi
    done
    fat_unmount "$target_disk" || { trouble="$place could not be unmounted" && return 1; }
}
