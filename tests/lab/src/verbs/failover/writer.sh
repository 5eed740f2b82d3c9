# shellcheck shell=sh
# The program of `cargo lab failover`, for busybox: appends numbered records to a file, and reports each once it is synced.
#
# COUNTER is where reports go: address and port. First comes the board's name with the length of the file as it was found, then that
# file. BOARD and TASK say who wrote a record. All have 64 bytes: the next one replaces what a power cut has left of one.
file=/data/records
touch $file
number=$(($(wc -c <$file) / 64))
# shellcheck disable=SC2086 # COUNTER is two arguments.
{
    echo "$BOARD $((number * 64))"
    head -c $((number * 64)) $file
    while
        number=$((number + 1))
        record="$number $BOARD $TASK"
        printf '%-63s\n' "$record" | dd of=$file bs=64 seek=$((number - 1)) conv=notrunc,fsync 2>/dev/null
    do
        # Read on a board that is cut off, and can report nothing.
        echo "$record" >/tmp/synced
        echo "$record"
        # Leaves an emulated processor time for everything else.
        sleep 0.1
    done
} | nc $COUNTER
