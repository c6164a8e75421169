#!/usr/bin/env bash
# Prints the CPU time of scoring 1,000 and 10,000 payments with a kept forest: in the clear, and in a job of all roles.
# Usage: payments_scoring.sh PROGRAM
set -euo pipefail
Q=$(realpath "$1")
PORT=${PORT:-7280}
WORK=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$WORK"' EXIT
cd "$WORK"
export QUORATE_AGGREGATOR=http://127.0.0.1:$PORT
AUTHORITY=127.0.0.1:$((PORT + 1))

# Prints the CPU time so far of both services, and of this shell's finished children, in milliseconds.
measure() {
	awk -v tick="$(getconf CLK_TCK)" '{ sum += NR == 1 ? $16 + $17 : $14 + $15 } END { print int(1000 * sum / tick) }' \
		/proc/$$/stat "/proc/$authority/stat" "/proc/$aggregator/stat"
}

# Runs the job $1 with the network's table $2.
run_job() {
	local flags=(--job "$1" --authority "http://$AUTHORITY") banks=()
	for n in 1 2 3; do
		"$Q" party --name bank0$n --store bank0$n --data data/bank-0$n.csv "${flags[@]}" >/dev/null &
		banks+=($!)
	done
	"$Q" party --name network --store network --data "$2" --model model.json --scores scores.csv "${flags[@]}" >/dev/null
	for bank in "${banks[@]}"; do wait "$bank"; done
}

"$Q" authority --name auth --store auth --enrolment open --listen "$AUTHORITY" 2>auth.log &
authority=$!
"$Q" aggregator --store agg --enrolment open --listen "127.0.0.1:$PORT" --authority "http://$AUTHORITY" 2>agg.log &
aggregator=$!
"$Q" data payments --rows 12000 --banks 3 --anomaly-rate 0.02 --out data
head -n 2001 data/network.csv >labelled.csv
until "$Q" job list >/dev/null 2>&1; do sleep 1; done
for party in network bank01 bank02 bank03; do "$Q" party decide --store $party --payments --exact >/dev/null; done
forest=$("$Q" job create --payments network bank01 bank02 bank03 --exact --max-account-queries 100000)
run_job "$forest" labelled.csv

for payments in 1000 10000; do
	sed -e 2,2001d -e 's/,[01]$/,/' -e "$((2001 + payments))q" data/network.csv >new.csv
	start=$(measure)
	"$Q" predict model.json new.csv data/bank-*.csv --alert-at 0.2 --out plain.csv
	middle=$(measure)
	run_job "$("$Q" job create --predict "$forest")" new.csv
	echo "$payments payments: $((middle - start)) ms in the clear, $(($(measure) - middle)) ms in a job"
	cmp plain.csv scores.csv
done
