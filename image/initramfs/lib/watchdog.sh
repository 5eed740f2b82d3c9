# shellcheck shell=sh
# Starts the watchdog, so that any later hang reboots the board.

# The daemon must take over within 300 s. Busybox's watchdog sets that timeout. Killed with SIGKILL, it leaves the watchdog running, because
# only a clean exit writes the magic character that stops it.
start_watchdog() {
    [ -e /dev/watchdog ] || {
        note "no watchdog"
        return 0
    }
    watchdog -F -T 300 -t 100 /dev/watchdog &
    keeper=$!
    tries=50
    while [ "$(cat /sys/class/watchdog/watchdog0/timeout)" != 300 ] && [ $tries -gt 0 ]; do
        tries=$((tries - 1))
        sleep 0.1
    done
    kill -9 $keeper
    wait $keeper 2>/dev/null
    note "watchdog started, timeout $(cat /sys/class/watchdog/watchdog0/timeout) s"
}

# fed PROGRAM…: feeds the watchdog while a long program runs, for at most an hour.
fed() {
    keeper=
    if [ -e /dev/watchdog ]; then
        watchdog -F -T 300 -t 100 /dev/watchdog &
        keeper=$!
    fi
    timeout 3600 "$@"
    result=$?
    if [ -n "$keeper" ]; then
        kill -9 "$keeper"
        wait "$keeper" 2>/dev/null
    fi
    return $result
}
