# shellcheck shell=bash
# Device trees and overlays for image/test-raspberrypi and image/test-raspios.
#
# The tables describe raspberrypi/linux at stable_20260609 (6.18.34). Change them only to follow that repository, never to suit the
# build: they exist to disagree with it.

# lookalike_trees DEBIANS FOLDER: every tree that their kernel ships, made from the nearest of Debian's in the folder DEBIANS.
lookalike_trees() {
    local name nearest author mini file
    mkdir -p "$2"
    while read -r name nearest author mini; do
        file=$2/$name.dtb
        cp "$1/$nearest.dtb" "$file"
        # The parameters for `dtparam=`.
        [[ $author == upstream ]] || fdtput --create "$file" /__overrides__
        # The number of the mini UART. A Pi 5 has none, and its plug is serial10 in both kernels.
        [[ $mini != - ]] || continue
        fdtput --type s "$file" /aliases "serial$mini" /soc/serial@7e215040
        fdtput --type s "$file" /aliases "serial$((1 - mini))" /soc/serial@7e201000
    done <<END
bcm2710-rpi-2-b         bcm2837-rpi-2-b       raspberrypi  1
bcm2710-rpi-3-b         bcm2837-rpi-3-b       raspberrypi  0
bcm2710-rpi-3-b-plus    bcm2837-rpi-3-b-plus  raspberrypi  0
bcm2710-rpi-cm0         bcm2837-rpi-zero-2-w  raspberrypi  0
bcm2710-rpi-cm3         bcm2837-rpi-cm3-io3   raspberrypi  1
bcm2710-rpi-zero-2      bcm2837-rpi-zero-2-w  raspberrypi  0
bcm2710-rpi-zero-2-w    bcm2837-rpi-zero-2-w  raspberrypi  0
bcm2711-rpi-4-b         bcm2711-rpi-4-b       raspberrypi  0
bcm2711-rpi-400         bcm2711-rpi-400       raspberrypi  0
bcm2711-rpi-cm4         bcm2711-rpi-cm4-io    raspberrypi  0
bcm2711-rpi-cm4-io      bcm2711-rpi-cm4-io    upstream     1
bcm2711-rpi-cm4s        bcm2711-rpi-cm4-io    raspberrypi  1
bcm2712-d-rpi-5-b       bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712-rpi-5-b         bcm2712-rpi-5-b       raspberrypi  -
bcm2712-rpi-500         bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712-rpi-cm5-cm4io   bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712-rpi-cm5-cm5io   bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712-rpi-cm5l-cm4io  bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712-rpi-cm5l-cm5io  bcm2712-d-rpi-5-b     raspberrypi  -
bcm2712d0-rpi-5-b       bcm2712-d-rpi-5-b     raspberrypi  -
bcm2837-rpi-2-b         bcm2837-rpi-2-b       upstream     1
bcm2837-rpi-3-a-plus    bcm2837-rpi-3-a-plus  upstream     1
bcm2837-rpi-3-b         bcm2837-rpi-3-b       upstream     1
bcm2837-rpi-3-b-plus    bcm2837-rpi-3-b-plus  upstream     1
bcm2837-rpi-cm3-io3     bcm2837-rpi-cm3-io3   upstream     1
bcm2837-rpi-zero-2-w    bcm2837-rpi-zero-2-w  upstream     1
END
}

# lookalike_overlays DEBIANS FOLDER: some of their overlays, with the names of their parameters and no effect.
lookalike_overlays() {
    local name parameters parameter chip target
    local vc4='cma-512 cma-448 cma-384 cma-320 cma-256 cma-192 cma-128 cma-96 cma-64 cma-size cma-default audio noaudio composite nohdmi'
    mkdir -p "$2"
    cp "$1/overlays/bcm2712d0.dtbo" "$2/"
    while read -r name parameters; do
        empty_tree "$2/$name.dtbo"
        for parameter in $parameters; do
            fdtput --auto-path "$2/$name.dtbo" /__overrides__ "$parameter"
        done
    done <<END
dwc2             dr_mode g-np-tx-fifo-size g-rx-fifo-size
ramoops          base-addr total-size record-size console-size
ramoops-pi4      base-addr total-size record-size console-size
vc4-kms-v3d      $vc4
vc4-kms-v3d-pi4  $vc4 audio1 nohdmi0 nohdmi1
vc4-kms-v3d-pi5  $vc4 audio1 nohdmi0 nohdmi1
END
    # A sensor, whose driver image/modules.drop names.
    empty_tree "$2/i2c-sensor.dtbo"
    fdtput --auto-path --type s "$2/i2c-sensor.dtbo" /fragment@0/__dormant__/bme280@76 compatible bosch,bme280
    # The chips that an overlay fits, and the overlay that the firmware loads in its place.
    empty_tree "$2/overlay_map.dtb"
    while read -r name chip target; do
        fdtput --auto-path --type s "$2/overlay_map.dtb" "/$name" "$chip" ${target:+"$target"}
    done <<END
ramoops          bcm2835
ramoops          bcm2711  ramoops-pi4
ramoops          bcm2712  ramoops-pi4
ramoops-pi4      bcm2711
ramoops-pi4      bcm2712
vc4-kms-v3d      bcm2835
vc4-kms-v3d      bcm2711  vc4-kms-v3d-pi4
vc4-kms-v3d      bcm2712  vc4-kms-v3d-pi5
vc4-kms-v3d-pi4  bcm2711
vc4-kms-v3d-pi4  bcm2712  vc4-kms-v3d-pi5
vc4-kms-v3d-pi5  bcm2712
END
}

empty_tree() { dtc -q -I dts -O dtb -o "$1" <<<'/dts-v1/; / { };'; }
