#!/usr/bin/env bash
# Runs exact statistics over three generated tables, and prints the rows that counted and each party's peak memory.
# Fails if a party needs LIMIT_MB (700 by default) or more.
# usage: benches/large_tables.sh PROGRAM [ROWS [COLUMNS]]
set -euo pipefail
program=$(realpath "$1") rows=${2:-5000000} columns=${3:-6}
work=$(mktemp -d)
services=()
trap 'kill "${services[@]}"; rm -rf "$work"' EXIT
cd "$work"

serve() {
    "$program" "$@" --store "$1" --enrolment open --listen 127.0.0.1:0 >"$1.out" 2>"$1.log" &
    services+=($!)
    until grep -qs 'listening on' "$1.out"; do kill -0 $! && sleep 0.2; done
    url=http://$(sed 's/listening on //' "$1.out")
}
serve authority --name auth-1
authority=$url
serve aggregator --authority "$authority"
export QUORATE_AGGREGATOR=$url
for bank in 1 2 3; do "$program" party decide --store bank-$bank --insecure-any-job >/dev/null; done

# Writes new rows for a month: a class, a region, and amounts in all other columns.
generate() {
    awk -v seed="$1" -v rows="$2" -v amounts=$((columns - 2)) 'BEGIN {
        srand(seed)
        for (c = 0; c < amounts; c++) printf "amount_%d,", c
        print "region,fraud"
        for (r = 0; r < rows; r++) {
            for (c = 0; c < amounts; c++) printf "%.2f,", rand() * 5000
            print (r % 4 ? "north" : "south") "," (r % 9 ? "no" : "yes")
        }
    }'
}

# A party compares a new table with its copy of an earlier one only if they have about the same size, as in the third month.
for month in 1 2 3; do
    for bank in 1 2 3; do generate $month$bank $((month == 1 ? rows - 1000 : rows)) >$bank.csv; done
    head -n 20000 1.csv >sample.csv
    [ -e schema.toml ] || "$program" schema infer sample.csv --target fraud --exact >schema.toml
    job=$("$program" job create --stats schema.toml --parties 3 --exact)
    parties=()
    for bank in 1 2 3; do
        python3 -c 'import os, resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
peak = resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024 // 10**6
print("peak memory of a party:", peak, "MB")
sys.exit(peak >= int(os.environ.get("LIMIT_MB", 700)))' \
            "$program" party --name bank-$bank --store bank-$bank --data $bank.csv --authority "$authority" --job "$job" &
        parties+=($!)
    done
    for party in "${parties[@]}"; do wait "$party"; done
    echo "month $month, $("$program" job result "$job" | grep '^rows:')"
done
