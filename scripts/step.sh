#!/usr/bin/env bash
# One step of the checks: `step.sh NAME COMMAND...` runs it and notes its time, its CPU time and how many tests passed.
# `step.sh --unchecked WHAT WHY` notes what could not be checked, which in CI is a failure.
# `step.sh --report` prints all of it, and begins anew.
set -euo pipefail
cd "$(dirname "$0")/.."

NOTES=${CARGO_TARGET_DIR:-target}/steps
STEPS=$NOTES/steps.tsv
UNCHECKED=$NOTES/unchecked.txt
mkdir -p "$NOTES"

case "$1" in
	--unchecked)
		if [ -n "${CI:-}" ]; then
			echo "$2 cannot be checked, and must be in CI: $3" >&2
			exit 1
		fi
		echo "$2: $3" >>"$UNCHECKED"
		;;
	--report)
		if [ -f "$STEPS" ]; then
			awk -F '\t' '{
				printf "%5d s  %5d s of CPU  %s%s\n", $2, $4, $1, $3 ? " (" $3 " tests)" : ""; time += $2; cpu += $4; tests += $3
			} END {
				printf "%5d s  %5d s of CPU  in all\n%d passed, 0 failed\n", time, cpu, tests
			}' "$STEPS"
		fi
		if [ -f "$UNCHECKED" ]; then
			echo "NOT checked:"
			sort -u "$UNCHECKED"
		fi
		rm -rf "$NOTES"
		;;
	*)
		name=$1
		shift
		echo "== $name"
		begun=$SECONDS
		log=$(mktemp)
		trap 'rm -f "$log" "$log.times"' EXIT
		"$@" 2>&1 | tee "$log"
		# What cargo, rustdoc and pytest print at the end of each run.
		tests=$(sed -nE 's/^(test result: ok\. )?([0-9]+) passed.*/\2/p' "$log" | awk '{ sum += $1 } END { print sum + 0 }')
		# Steps overlap in CI, so only the CPU time says what one costs. The second line of `times` is that of the children.
		times >"$log.times"
		cpu=$(awk -F '[ms ]+' 'NR == 2 { print int(60 * ($1 + $3) + $2 + $4) }' "$log.times")
		# A report can have removed the folder meanwhile.
		mkdir -p "$NOTES"
		printf '%s\t%d\t%d\t%d\n' "$name" $((SECONDS - begun)) "$tests" "$cpu" >>"$STEPS"
		;;
esac
