# shellcheck shell=bash

# Sends a signal to the program that the latest background job runs under `timeout`. usage: signal_program SIGNAL
#
# Do not signal `timeout` itself. In coreutils 9.1, if the signal arrives before it has returned from fork, it exits and
# leaves the program running.
signal_program() {
    local status_file

    status_file=$(grep -lsx "PPid:[[:space:]]*$!" /proc/[0-9]*/status) || true # grep fails if any process exits meanwhile
    kill -s "$1" "${status_file//[^0-9]/}"
}
