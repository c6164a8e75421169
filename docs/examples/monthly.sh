#!/bin/sh
# One bank's month, for cron. `monthly.sh 2026-06` checks 2026-06.csv, takes part in the job with the
# title 2026-06, and replaces live.json. Further arguments go to the party; see `quorate month --help`.
# Once, before the first month: `quorate party decide --store DIR --schema schema.toml --date COLUMN`.
# That allows private jobs, with a budget for each month.
# Exit status 0: live.json is this month's model. Otherwise it is unchanged: after 1 a step failed, and
# after 3 a person must decide.
#
# DATES      replaces the check of the dates: a pattern that most lines contain, or empty for no check
# LIMITS     more flags for the check, such as "--max-unusable-share merchant=0.9"
# ON_CHANGE  `train` accepts a table that caused exit status 3
# TITLE      the job's title, to repeat a month
# DEADLINE   the longest wait for a job; by default 3h
set -eu
month=$1 accept=''
shift

[ "${ON_CHANGE:-}" != train ] || accept=--accept
if [ -n "${DATES:-}" ] && [ -f "$month.csv" ] && [ $((2 * $(grep -c -e "$DATES" "$month.csv"))) -le "$(wc -l <"$month.csv")" ]; then
	echo "error: most rows of $month.csv have no date like $DATES; correct the export, or change DATES" >&2
	exit 1
fi
exec quorate month "$month" ${TITLE:+--title "$TITLE"} --deadline "${DEADLINE:-3h}" \
	${DATES+--any-dates} $accept ${LIMITS:-} -- "$@"
