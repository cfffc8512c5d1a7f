#!/bin/sh
# Uses client handles from multiple threads under ThreadSanitizer. usage: threads.sh MOCKD THREADS
set -eu
. tests/support/daemon.sh

start_daemon "$1" 3
"$2" "$addresses"
stop_daemon
