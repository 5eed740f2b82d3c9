# shellcheck shell=bash
# Writes the image, verifies it, detects cards with a fake capacity, and invalidates unfinished cards.

# start_job COMMAND...: runs in the background, in its own process group, so that a whole pipeline can be stopped at once.
start_job() {
    rm -f "$scratch/state" "$scratch/dd"
    : >"$scratch/dd"
    set -m
    "$@" </dev/null >"$scratch/out" 2>"$scratch/words" &
    job=$!
    set +m
}

# end_job: for an interruption.
end_job() {
    [ -n "${job:-}" ] || return 0
    kill -TERM -- "-$job" 2>/dev/null || true
    wait "$job" 2>/dev/null || true
    job=
}

# The byte count that dd last reported.
dd_bytes() { tr '\r' '\n' <"$scratch/dd" | awk '/^[0-9]+ bytes/ { bytes = $1 } END { print bytes + 0 }'; }

# dd's last error message.
dd_complaint() { tr '\r' '\n' <"$scratch/dd" | grep '^dd: ' | tail -n 1 | sed 's/^dd: //' | harmless; }

# follow_job WORD: shows the job's progress until it exits; false if it failed.
follow_job() {
    local began now bytes passed rate left state=0
    began=$(date +%s)
    while kill -0 "$job" 2>/dev/null; do
        dd_poke "$job"
        pause 0.5
        [ -t 1 ] || continue
        bytes=$(dd_bytes) now=$(date +%s)
        passed=$((now - began))
        ((bytes > 0 && passed > 0)) || continue
        rate=$((bytes / passed))
        left=$(((image_size - bytes) / (rate > 0 ? rate : 1)))
        printf '\r\033[K  %-9s %s of %s, %s/s, %s left' "$1" "$(human "$bytes")" "$(human "$image_size")" "$(human "$rate")" "$(clock "$left")"
    done
    wait "$job" 2>/dev/null || state=$?
    job=
    now=$(date +%s)
    passed=$((now - began))
    [ ! -t 1 ] || printf '\r\033[K'
    ((state == 0)) || return 1
    printf '  %-9s %s in %s, %s/s\n' "$1" "$(human "$image_size")" "$(clock "$passed")" "$(human $((image_size / (passed > 0 ? passed : 1))))"
}

# The largest block that divides the image: raw disks take whole sectors only.
block_size() {
    local size
    for size in 4194304 1048576 512; do
        if ((image_size % size == 0)); then
            printf '%d\n' $size
            return
        fi
    done
}

# Writes the image to the target. Also saves its checksum, and the exit statuses of the pipeline.
write_pipeline() {
    unpack "$image" 2>"$scratch/unpack" | tee "$scratch/pipe" | dd_write "$target" "$block" 2>"$scratch/dd"
    printf '%s\n' "${PIPESTATUS[*]}" >"$scratch/state"
    ! grep -q '[1-9]' "$scratch/state"
}

write_image() {
    local summer unpacker states
    rm -f "$scratch/pipe"
    mkfifo "$scratch/pipe"
    sum256 <"$scratch/pipe" >"$scratch/sum" &
    summer=$!
    start_job write_pipeline
    if ! follow_job writing; then
        kill "$summer" 2>/dev/null || true
        wait "$summer" 2>/dev/null || true
        states=$(cat "$scratch/state" 2>/dev/null || echo '? ? ?')
        unpacker=${states%% *}
        # The unpacker also fails when dd exits early, so blame it only if dd succeeded.
        if [ "${states##* }" = 0 ] && [ "$unpacker" != 0 ]; then
            trouble="the image cannot be unpacked: $(tail -n 1 "$scratch/unpack" | harmless)"
        else
            trouble="writing failed at byte $(dd_bytes): $(dd_complaint)"
            [ -e "$target" ] || trouble="$trouble ($target is gone: was it pulled out?)"
        fi
        return 1
    fi
    wait "$summer" || { trouble="cannot compute the checksum of the written data" && return 1; }
    written_sum=$(cat "$scratch/sum")
    target_settle "$target" || { trouble="cannot flush the written data to $target" && return 1; }
}

read_pipeline() {
    dd_read "$target" "$block" $((image_size / block)) 2>"$scratch/dd" | sum256 >"$scratch/sum"
}

# Reads everything back and compares the checksums. If they differ, a second read finds the first wrong byte.
read_back() {
    local found
    start_job read_pipeline
    if ! follow_job reading; then
        trouble="reading back failed at byte $(dd_bytes): $(dd_complaint)"
        return 1
    fi
    found=$(cat "$scratch/sum")
    [ "$found" != "$written_sum" ] || return 0
    say "  verification failed; looking for the first difference"
    start_job find_difference
    follow_job comparing >/dev/null || true
    # GNU and BSD: "differ: byte N, line M" or "differ: char N, line M", counted from 1.
    found=$(sed -n 's/.* differ: [a-z]* \([0-9]*\),.*/\1/p' "$scratch/out" | head -n 1)
    if [ -n "$found" ]; then
        trouble="verification failed at byte $((found - 1)) of $image_size: the card is worn out or counterfeit; do not use it"
    else
        trouble="each read returns different data: the card, its reader or the cable is faulty"
    fi
    return 1
}

find_difference() {
    dd_read "$target" "$block" $((image_size / block)) 2>"$scratch/dd" | cmp - <(unpack "$image")
}

# marked_places FROM: the 4096-byte blocks, from byte FROM on, that reveal a disk's real capacity. Counterfeit cards drop writes beyond
# their real capacity, or wrap around at a power of two (f3probe's documentation).
marked_places() {
    local at=33554432
    (($1)) || echo 0
    while ((at + 4096 <= disk_size)); do
        ((at < $1)) || echo $((at / 4096))
        at=$((at * 2))
    done
    echo $((disk_size / 4096 - 1))
}

# mark PLACE: a block that is unique to this place and this card.
mark() { printf '%-4095s\n' "hardware/flash $$ $(sed -n 1p "$scratch/marked"): block $1"; }

# put_marks: runs before the image is written, which overwrites the marks within its size.
put_marks() {
    local place
    [ "$target_kind" = disk ] || return 0
    date +%s >"$scratch/marked"
    for place in $(marked_places 0); do
        mark "$place" >"$scratch/mark"
        if ! dd_put "$target" "$place" "$scratch/mark" 2>"$scratch/dd"; then
            trouble="writing failed at byte $((place * 4096)): $(dd_complaint)"
            return 1
        fi
    done
    marks_last 0
}

# marks_last FROM: whether the marks from byte FROM on are intact.
marks_last() {
    local place
    [ "$target_kind" = disk ] || return 0
    for place in $(marked_places "$1"); do
        mark "$place" >"$scratch/mark"
        if ! dd_get "$target" "$place" 2>/dev/null | cmp -s - "$scratch/mark"; then
            trouble="the card reports $(human "$disk_size") but holds less: the data written at byte $((place * 4096)) is gone; do not use it"
            return 1
        fi
    done
}

# spoil: clears the first sector of an unfinished card, so that it cannot boot or pass for finished.
spoil() {
    if dd_spoil "$target"; then
        say "  cleared the first sector, so that it cannot be mistaken for a finished card"
    else
        say "  cannot clear the first sector: the card may look finished, but is not"
    fi
}
