#!/usr/bin/env bash
# Trains a forest with three banks, labels new payments under TFHE, and compares the labels with the plaintext forest's.
# Every role is a process on loopback. Usage: example.sh FOLDER_WITH_BOTH_PROGRAMS [PAYMENTS]
set -euo pipefail
PATH=$(realpath "$1"):$PATH
NEW=${2:-2000}
PORT=${PORT:-7290}
BANKS=(bank01 bank02 bank03)
WORK=$(mktemp -d)
trap 'status=$?; kill $(jobs -p) 2>/dev/null || true; wait; [ $status = 0 ] || tail -n 3 ./*.log; rm -rf "$WORK"' EXIT
cd "$WORK"

echo "Generating payments, and inviting the parties."
quorate data payments --rows $((8000 + NEW)) --banks 3 --anomaly-rate 0.02 --out data
head -n 8001 data/network.csv >labelled.csv
sed -e 2,8001d -e 's/,[01]$/,/' data/network.csv >new.csv
quorate authority --name auth --store auth --listen "127.0.0.1:$((PORT + 1))" >auth.log 2>&1 &
quorate invite --aggregator --store auth | quorate join --store agg >/dev/null
quorate aggregator --store agg --listen "127.0.0.1:$PORT" >agg.log 2>&1 &
quorate invite --store agg >agg.invite
quorate join --store auth agg.invite >/dev/null
quorate token create analyst --role creator --store agg >token
for party in network holder outsider "${BANKS[@]}"; do
	quorate invite "$party" --store auth | cat - agg.invite | quorate join --store "$party" >/dev/null
	quorate party decide --store "$party" --payments --exact >/dev/null
done

echo "Training on 8000 payments."
forest=$(quorate job create --token token --payments network "${BANKS[@]}" --exact)
parties=()
for bank in "${BANKS[@]}"; do
	quorate party --store "$bank" --job "$forest" --data "data/${bank/0/-0}.csv" >"$bank.log" 2>&1 &
	parties+=($!)
done
quorate party --store network --job "$forest" --data labelled.csv --model model.json >network.log 2>&1
for party in "${parties[@]}"; do wait "$party"; done

echo "Labelling $NEW payments under TFHE."
job=$(quorate job create --token token --predict "$forest" --key-holder holder --max-rows "$NEW")
quorate-tfhe holder --store holder --job "$job" >holder.log 2>&1 &
parties=($!)
for bank in "${BANKS[@]}"; do
	quorate-tfhe bank --store "$bank" --job "$job" --key-holder holder --data "data/${bank/0/-0}.csv" >"$bank.log" 2>&1 &
	parties+=($!)
done
ask() { quorate-tfhe network --store "$1" --job "$job" --key-holder holder --data new.csv --labels labels.csv; }
for caller in stranger outsider; do
	if ask $caller >$caller.log 2>&1; then echo "$caller, whom the job does not name, got labels" && exit 1; fi
done
ask network
for party in "${parties[@]}"; do wait "$party"; done
grep "decrypted $NEW of" holder.log

quorate predict model.json new.csv data/bank*.csv | awk -F, 'NR > 1 { print $2, ($3 >= 0.5) }' >plain.txt
awk -F, 'NR > 1 { print $2, $3 }' labels.csv | cmp - plain.txt
echo "All $(wc -l <plain.txt) labels equal the plaintext forest's; $(grep -c ' 1$' plain.txt) of them are 1."
