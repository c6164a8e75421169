#!/bin/sh
# One bank's month, for cron. `monthly.sh 2026-06` checks 2026-06.csv, takes part in the job with the title 2026-06, and replaces
# live.json. Its folder has the bank's schema as schema.toml, and the party's settings as party.toml.
# Exit status 0: live.json is this month's model. 1: a step failed. 3: a person must decide. It is safe to run it again.
set -eu
month=$1 last='' last_sum='' last_size=''
[ ! -f last-month ] || read -r last last_sum last_size <last-month
fingerprint=$(cksum <"$month.csv") || exit 1
size=${fingerprint#* }

fail() { echo "error: $1" >&2; exit 1; }
hold() { [ "${ON_CHANGE:-}" = train ] || { echo "$1; if the table is right, run again with ON_CHANGE=train" >&2; exit 3; }; }
# Fails at a faulty export. Add a limit such as `--max-unusable-share merchant=0.9` for a column with many rare levels.
evaluate() { quorate model evaluate "$1" "$month.csv" --out "$2" --schema schema.toml --max-unusable-share 0.2 || exit 1; }

if [ -n "$last" ] && [ "$month" != "$last" ]; then
	printf '%s\n' "$last" "$month" | sort -C || fail "live.json is the model of $last, which is later than $month"
	[ "$fingerprint" != "$last_sum $last_size" ] || fail "$month.csv is the table of $last again; export it anew"
	[ -f "$month.before.json" ] || cp live.json "$month.before.json"
	evaluate "$month.before.json" "$month.quality.json"
	if [ $((3 * size)) -lt $((2 * last_size)) ] || [ $((2 * size)) -gt $((3 * last_size)) ]; then
		hold "$month.csv has $size bytes, but the table of $last had $last_size"
	fi
	# Drift needs one model that has seen neither month.
	if [ -f "$last.quality.json" ]; then
		evaluate "$last.before.json" later.json >/dev/null
		quorate drift "$last.quality.json" later.json --check || { [ $? = 3 ] || exit 1; hold "the rows differ from those of $last"; }
	fi
fi

# If a bank is missing, the analyst replaces the job with a smaller one, so a failure is worth another attempt.
for _ in 1 2 3; do
	status=0
	timeout "${DEADLINE:-3h}" quorate party --config party.toml --data "$month.csv" --schema schema.toml --data-set "$month" \
		--job-title "$month" --require-sealed --model live.json || status=$?
	[ $status = 1 ] || break
done
case $status in
0) echo "$month $fingerprint" >last-month ;;
3) exit 3 ;; # The new model is clearly worse on this table, and live.json stays.
124) fail "the job $month did not end in time; ask the analyst, and run again" ;;
*) exit 1 ;;
esac
