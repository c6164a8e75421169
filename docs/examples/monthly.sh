#!/bin/sh
# One bank's month, for cron. `monthly.sh 2026-06` checks 2026-06.csv, takes part in the job with the title 2026-06, and replaces
# live.json. Its folder has the bank's schema as schema.toml, and the party's settings as party.toml. Further arguments go to the party.
# Exit status 0: live.json is this month's model. Otherwise it is unchanged: after 1 a step failed, and after 3 a person must decide.
#
# DATES      a pattern that most rows contain; by default the month, and empty for a table without dates
# LIMITS     more flags for the check, such as "--max-unusable-share merchant=0.9" for a column with many rare levels
# ON_CHANGE  `train` accepts a table that caused exit status 3
# TITLE      the job's title, to repeat a month
# DEADLINE   the longest wait for a job; by default 3h
set -eu
month=$1 last='' export=running/$1.csv
shift

fail() { echo "error: $1" >&2; exit 1; }
hold() { [ "${ON_CHANGE:-}" = train ] || { echo "$1; if the table is right, run again with ON_CHANGE=train" >&2; exit 3; }; }
evaluate() { quorate model evaluate "$@" "$export" --schema schema.toml || exit 1; }
copy() { cp "$1.covers.json" "$2.covers.json"; cp "$1.json" running/part; mv running/part "$2.json"; }

exec 9>monthly.lock
flock -n 9 || fail "the script is already running"
# The checks and the party read one copy, because the export can be rewritten meanwhile.
trap 'rm -rf running' EXIT
rm -rf running
mkdir -m 700 running
cp "$month.csv" "$export" || exit 1
[ $((2 * $(grep -c -e "${DATES-$month}" "$export"))) -gt "$(wc -l <"$export")" ] ||
	fail "most rows of $export have no date like ${DATES-$month}; correct the export, or set DATES"
# The checksum and the size of the rows, in any order. MONTH.done keeps them.
rows=$(LC_ALL=C sort "$export" | cksum)
for file in *.done; do
	other=${file%.done}
	[ -f "$file" ] && [ "$other" != "$month" ] || continue
	printf '%s\n' "$other" "$month" | sort -C || fail "live.json is the model of $other, which is later than $month"
	[ "$rows" != "$(cat "$file")" ] || fail "$export is the table of $other again; export it anew"
	last=$other
done

if [ "$rows" = "$(cat "$month.done" 2>/dev/null)" ]; then
	# This table has passed the checks. Fetching its job again could bring back a model that a repetition has replaced.
	if [ -z "${TITLE:-}" ] || grep -qsxF -e "$TITLE" "$month.titles"; then exit 0; fi
elif [ ! -f live.json ]; then
	hold "there is no model yet to check $export with"
else
	[ -f "$month.before.json" ] || copy live "$month.before"
	evaluate "$month.before.json" --out "$month.quality.json" --max-unusable-share 0.2 ${LIMITS:-}
	if [ -n "$last" ]; then
		# Drift compares what one model makes of both months.
		evaluate "$last.before.json" --out running/later.json >/dev/null
		quorate drift "$last.quality.json" running/later.json --check || { [ $? = 3 ] || exit 1; hold "the rows differ from those of $last"; }
		size=${rows#* } before=$(cut -d ' ' -f 2 "$last.done")
		[ $((5 * size)) -gt $((4 * before)) ] && [ $((4 * size)) -lt $((5 * before)) ] ||
			hold "$export has $size bytes, but the table of $last had $before"
	else
		hold "there is no earlier month to compare $export with"
	fi
fi

[ ! -f live.json ] || copy live new
party() {
	timeout "${DEADLINE:-3h}" quorate party --config party.toml --data "$export" --schema schema.toml --data-set "$month" \
		--job-title "${TITLE:-$month}" --require-sealed --model new.json "$@"
}
# If a bank is missing, the analyst replaces the job with a smaller one, so a failure is worth another attempt.
for _ in 1 2 3; do
	status=0
	# The dry run waits for the job, and compares the rows with those of earlier months.
	party --check "$@" >running/log 2>&1 || status=$?
	cat running/log
	! grep -q 'were already supplied' running/log || fail "$export repeats rows of an earlier month; export it anew"
	[ $status != 0 ] || party "$@" || status=$?
	[ $status = 1 ] || break
done
case $status in
0) ;;
3) exit 3 ;; # The new model is clearly worse on this table.
124) fail "no job for $month ended in time, and the lines above say why; ask the analyst, and run again" ;;
*) exit 1 ;;
esac
[ -f "$month.before.json" ] || copy new "$month.before"
[ -f "$month.quality.json" ] || evaluate "$month.before.json" --out "$month.quality.json"
copy new live
echo "${TITLE:-$month}" >>"$month.titles"
echo "$rows" >"$month.done"
