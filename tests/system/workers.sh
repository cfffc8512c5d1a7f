#!/bin/bash
# The program of docs/workers in this language survives each fault that `scn sweep` tries.
# usage: workers.sh SCN DIR LANGUAGE; DIR is for files of this test
set -eu
scn=$1
folder=$2
language=$3

# needs WHAT COMMAND...: skips the test if the command fails.
needs() {
    what=$1
    shift
    "$@" >"$folder/$language.log" 2>&1 || { echo "skipped: $what is not installed"; exit 77; }
}

mkdir -p "$folder/vendor"
case $language in
python)
    needs python3-redis /usr/bin/python3 -c "import redis"
    worker=(/usr/bin/python3 docs/workers/worker.py)
    ;;
node)
    needs "ioredis, which npm cannot fetch," npm install --prefix "$folder" --prefer-offline --no-audit --no-fund ioredis@6
    export NODE_PATH=$folder/node_modules
    worker=(node docs/workers/worker.js)
    ;;
go)
    export GO111MODULE=off GOPATH=/usr/share/gocode # where Debian's packages are
    needs golang-github-gomodule-redigo-dev go list github.com/gomodule/redigo/redis
    go build -o "$folder/worker" docs/workers/worker.go
    worker=("$folder/worker")
    ;;
php)
    needs php-predis php -r "require 'Predis/autoload.php'; pcntl_async_signals(true);"
    echo "<?php require 'Predis/autoload.php';" >"$folder/vendor/autoload.php" # as Composer makes it
    worker=(php -d "include_path=$folder:/usr/share/php" docs/workers/worker.php)
    ;;
ruby)
    needs ruby-redis ruby -e 'require "redis"'
    worker=(ruby docs/workers/worker.rb)
    ;;
esac
# Clients send other commands too when they connect.
"$scn" sweep --quick --only connect,PING,ADDJOB,GETJOB,ACKJOB -- tests/system/add_and_work.sh "${worker[@]}"
