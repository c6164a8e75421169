#!/bin/sh
# One bank's month, for cron: `monthly.sh 2026-06 2026-05` trains on 2026-06.csv, and judges the earlier models on it.
# Its folder has the bank's schema as schema.toml, and the party's settings as party.toml. Score with live.json.
# The exit status is 0 if all is well, and 3 if the rows have drifted. After 1, live.json is unchanged: run the script again.
set -eu
month=$1 previous=$2 status=0
[ ! -f "$month.json" ] || exit 0

# Returns whether a command's check held. Ends the script if the command failed for another reason.
holds() { "$@" || { [ $? = 3 ] && return 1 || exit 1; }; }
# Fails at a faulty export. Add a limit such as `--max-unusable-share merchant=0.9` for a column with many rare levels.
evaluate() { quorate model evaluate "$@" "$month.csv" --schema schema.toml --max-unusable-share 0.2; }
# Copies a model with its covers. The model file appears at once.
copy() { cp "$1.covers.json" "$2.covers.json"; cp "$1.json" "$2.part"; mv "$2.part" "$2.json"; }

if [ -f live.json ]; then
	evaluate live.json --out "$month.quality.json"
	if [ -f "$previous.quality.json" ]; then
		holds quorate drift "$previous.quality.json" "$month.quality.json" --check || status=3
	fi
fi

rm -f new.json
timeout "${DEADLINE:-2h}" quorate party --config party.toml --data "$month.csv" --schema schema.toml \
	--data-set "$month" --auto-join --require-sealed --model new.json || exit 1

if [ ! -f live.json ]; then
	copy new live
# Neither of these two models has seen this month's rows.
elif [ -f "$previous.json" ] && holds evaluate "$previous.json" --against live.json --check; then
	evaluate "$previous.json" --out "$month.quality.json" >/dev/null
	copy "$previous" live
	echo "live.json is now the model of $previous"
fi
copy new "$month"
exit $status
