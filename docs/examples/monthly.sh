#!/bin/sh
# One bank's month, for cron. `monthly.sh 2026-06` checks 2026-06.csv, takes part in the job with the title 2026-06, and replaces
# live.json. Its folder has the bank's schema as schema.toml, and the party's settings as party.toml. Further arguments go to the party.
# Exit status 0: live.json is this month's model. Otherwise it is unchanged: after 1 a step failed, and after 3 a person must decide.
#
# DATES      a pattern that most lines of plain text contain, such as '06\.2026'; by default the month, and empty for no check
# LIMITS     more flags for the check, such as "--max-unusable-share merchant=0.9" for many rare levels or empty labels
# ON_CHANGE  `train` accepts a table that caused exit status 3
# TITLE      the job's title, to repeat a month
# DEADLINE   the longest wait for a job; by default 3h
set -eu
month=$1 last='' doubts='' export=running/$1.csv
shift

exec 3>&2
fail() { echo "error: $1" >&3; exit 1; }
# Runs a command, and keeps its last line if a person must decide. `hold` then reports all such lines at once.
check() {
	"$@" 2>running/log && status=0 || status=$?
	cat running/log >&2
	case $status in 0) ;; 3) doubts="$doubts$(tail -n 1 running/log). " ;; *) exit 1 ;; esac
}
hold() { [ -z "$doubts" ] || [ "${ON_CHANGE:-}" = train ] || { echo "${doubts}If it is right, run again with ON_CHANGE=train" >&2; exit 3; }; }
copy() { cp "$1.covers.json" "$2.covers.json" 2>/dev/null || rm -f "$2.covers.json"; cp "$1.json" running/part; mv running/part "$2.json"; }
evaluate() { quorate model evaluate "$@" "$export" --schema schema.toml; }
party() {
	timeout "${DEADLINE:-3h}" quorate party --config party.toml --data "$export" --schema schema.toml --data-set "$month" \
		--job-title "${TITLE:-$month}" --require-sealed --model new.json "$@" &
	wait $!
}

exec 9>monthly.lock
flock -n 9 || fail "the script is already running"
# The checks and the party read one copy, because the export can be rewritten meanwhile.
trap 'rm -rf running' EXIT
trap 'kill ${!:-} 2>/dev/null || :; wait; fail "the script was stopped; run it again to continue"' HUP INT TERM
rm -rf running
mkdir -m 700 running
[ -s "$month.csv" ] || fail "$PWD/$month.csv is missing or empty"
cp "$month.csv" "$export"
[ $((2 * $(grep -c -e "${DATES-$month}" "$export"))) -gt "$(wc -l <"$export")" ] ||
	fail "most rows of $month.csv have no date like ${DATES-$month}; correct the export, or set DATES"
if grep -q -e "$month-[01]" "$export" && ! grep -qE -e "$month-(2[6-9]|3)" "$export"; then doubts="No row is dated after the 25th. "; fi
for file in *.done; do [ ! -f "$file" ] || [ "$file" = "$month.done" ] || last=${file%.done}; done
printf '%s\n' "$last" "$month" | sort -C || fail "live.json is the model of $last, which is later than $month"

rows=$(LC_ALL=C sort "$export" | cksum)
if [ "$rows" = "$(cat "$month.done" 2>/dev/null)" ]; then
	# These rows were accepted. Fetching their job again could bring back a model that a repetition has replaced.
	if [ -z "${TITLE:-}" ] || grep -qsxF -e "$TITLE" "$month.titles"; then exit 0; fi
	ON_CHANGE=train
elif [ -f live.json ]; then
	[ -f "$month.before.json" ] || copy live "$month.before"
	check evaluate "$month.before.json" --check --max-unusable-share 0.2 ${LIMITS:-}
	if [ -n "$last" ]; then
		# Drift compares what one model makes of both months.
		check evaluate "$last.before.json" --out running/later.json >/dev/null
		check quorate drift "$last.quality.json" running/later.json --check
	fi
	hold
fi
if [ -f live.json ]; then copy live new; else rm -f new.json; fi
check party --check "$@"
hold

# If a bank is missing, the analyst replaces the job with a smaller one, so a failure is worth another attempt.
for _ in 1 2 3; do
	party "$@" && status=0 || status=$?
	[ $status = 1 ] || break
done
[ $status != 3 ] || { echo "The new model is clearly worse, so live.json stays. Ask the other banks about their labels, and repeat the month with TITLE" >&2; exit 3; }
[ $status = 0 ] || exit 1
[ -f "$month.before.json" ] || copy new "$month.before"
evaluate "$month.before.json" --out "$month.quality.json" >/dev/null
copy new live
echo "${TITLE:-$month}" >>"$month.titles"
echo "$rows" >"$month.done"
echo "live.json is the model of ${TITLE:-$month}"
