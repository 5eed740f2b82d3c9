# shellcheck shell=bash
# What Raspberry Pi Imager takes: the packed card, and a list of operating systems that names it (its os-list-schema.json).

# The boards of this image, with the tags that Imager filters by: NAME|WHICH|TAG
boards=(
    'Raspberry Pi 5|Models 5, 500 and Compute Module 5|pi5-64bit'
    'Raspberry Pi 4|Models 4 B, 400 and Compute Module 4|pi4-64bit'
    'Raspberry Pi 3|Models 3 A+, 3 B, 3 B+ and Compute Module 3|pi3-64bit'
    'Raspberry Pi Zero 2 W|The Zero with 64 bits|pi3-64bit'
)

publish_card() {
    cd "$output" || return
    cp "$image/bramble.svg" bramble.svg
    manifest >bramble.rpi-imager-manifest
}

# The list, whose addresses begin with $publish. Imager asks for name, ssh, Wi-Fi, locale and time zone where a system has an
# init_format; rpi-preseed is one file on the first partition, which `bramble setup` reads.
manifest() {
    local board name_of which tag comma='' packed=$name.img.xz tags='"pi4-64bit", "pi3-64bit"'
    # Debian's kernel can't boot a 500 or CM5, and leaves a 5 without its fan.
    [[ $base == debian ]] || tags='"pi5-64bit", '$tags
    printf '{\n  "imager": {\n    "devices": ['
    for board in "${boards[@]}"; do
        IFS='|' read -r name_of which tag <<<"$board"
        [[ $tags == *$tag* ]] || continue
        printf '%s\n      {"name": "%s", "description": "%s", "tags": ["%s"], "matching_type": "exclusive", "architecture": "armv8"}' \
            "$comma" "$name_of" "$which" "$tag"
        comma=,
    done
    cat <<END

    ]
  },
  "os_list": [
    {
      "name": "Bramble $version",
      "description": "Several boards, used as one computer with the docker command",
      "icon": "$publish/bramble.svg",
      "url": "$publish/$packed",
      "extract_size": $(stat --format=%s "$name.img"),
      "extract_sha256": "$(sha256sum <"$name.img" | cut -d ' ' -f 1)",
      "image_download_size": $(stat --format=%s "$packed"),
      "image_download_sha256": "$(sha256sum <"$packed" | cut -d ' ' -f 1)",
      "release_date": "$(date --utc --date="@$SOURCE_DATE_EPOCH" +%F)",
      "devices": [$tags],
      "architecture": "armv8",
      "init_format": "rpi-preseed"
    }
  ]
}
END
}
