#!/usr/bin/env bash
# Runs four months of a consortium with mutual TLS, by the commands of the manual in $DOCS. Each host has a folder of its name.
# Every certificate ends after 45 days, so a process that keeps an old one fails the third month.
set -Eeuo pipefail
umask 077
top=$PWD authorities="auth-1 auth-2" banks="bank-1 bank-2 bank-3"
declare -A pids
trap 'echo "line $LINENO failed" >&2; for log in "$top"/*/log; do grep -Hv INFO "$log" | tail -n 6 >&2; done' ERR
mkdir -p ca agg auth-3 $authorities $banks
echo "10.77.0.7 new.example auth-3.example" >>/etc/hosts

echo +0 >clock
LD_PRELOAD=$(faketime -m -f +0 printenv LD_PRELOAD)
export LD_PRELOAD FAKETIME_TIMESTAMP_FILE=$top/clock FAKETIME_CACHE_DURATION=1 FAKETIME_DONT_FAKE_MONOTONIC=1
export QUORATE_TLS_CLIENT_CERT=client.pem
store="--store store --store-key key"

set_day() { echo "+$(($(date -ud "$1 04:00" +%s) - $(LD_PRELOAD='' date +%s)))" >clock.new && mv clock.new clock; }
on() { (cd "$top/$1" && shift && "$@" 2>>log); }
# Prints the command of the manual's page $1 that begins with $2.
read_manual() { grep -o -m 1 -- "quorate $2[^\`]*" <(grep -v '`' "$DOCS/$1.md" | sed -z 's/\\\n//g'); }
retry() { for _ in $(seq 600); do "$@" >/dev/null && return; sleep 0.2; done; false; }

# certify NAME EXTENSIONS [ISSUER] prints a new certificate and its key. A root stays in the folder `ca`.
certify() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" -days "${days:-45}" -keyout "ca/$1.key" \
    -out "ca/$1.pem" -config <(printf '[req]\nx509_extensions=own\n[own]\n%b\n' "$2") ${3:+-CA ca/$3.pem -CAkey ca/$3.key} 2>>ca/said
  cat "ca/$1.pem" "ca/$1.key"
}
is_root='basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign'
replace() { cat >"$1.new" && mv "$1.new" "$1"; }
# Renews the aggregator's certificate, all client certificates, and their root. The authorities renew their own.
renew() {
  certify "clients-$1" "$is_root" >/dev/null
  for host in agg auth-? $banks; do
    cat ca/clients-*.pem | replace "$host/clients.pem"
    certify "$host" extendedKeyUsage=clientAuth "clients-$1" | replace "$host/client.pem"
  done
  { certify server subjectAltName=DNS:agg.example servers && cat ca/servers.pem; } | replace agg/server.pem
  # A month has passed in an instant, and a service looks at the date only every few seconds.
  for host in "${!pids[@]}"; do retry on "$host" quorate token list --store store; done
}

start() {
  local role="authority --name $1 --listen ${2:-$1}.example:710${1#auth-} --rollback-guard guard"
  [ "$1" != agg ] || role="aggregator --listen agg.example:7100 --tls-cert server.pem --tls-key server.pem"
  (cd "$1" && exec quorate $role $store --tls-client-ca clients.pem >>log 2>&1) &
  pids[$1]=$!
  retry on "$1" quorate token list --store store
}
stop() { kill "${2:--TERM}" "${pids[$1]}" && { wait "${pids[$1]}" || true; } 2>/dev/null && unset "pids[$1]"; }
# Lets the aggregator and the banks join the authority $1, with the command in the remaining arguments.
introduce() {
  local authority=$1; shift
  on "$authority" quorate invite --aggregator --store store | on agg "$@" $store
  for bank in $banks; do
    on "$authority" quorate invite "$bank" --store store | on "$bank" "$@" $store --rollback-guard guard
  done
}

write_export() {
  awk -v seed="${1#bank-}${2#*-}" -v month="$2" 'BEGIN {
    srand(seed); print "date,a,b,fraud"
    for (row = 0; row < 2000; row++) { a = rand(); printf "%s-%02d,%.3f,%.3f,%d\n", month, 1 + row % 28, a, rand(), (a + rand() / 4 > 1) }
  }' >"$1/$2.csv"
}
analyst=$(read_manual changes 'job create --train schema.toml --monthly' | sed 's/parties 6/parties 3/; s/--min-parties 4//')
analyst="$analyst --epsilon 3 --rounds 2 --depth 2"
monthly=$(read_manual changes 'month --')

run_month() {
  local running=()
  for bank in $banks; do
    write_export "$bank" "$1"
    on "$bank" $monthly >>"$bank/log" & running+=($!)
  done
  on agg $analyst >>agg/log
  for pid in "${running[@]}"; do wait "$pid"; done
  # The second day changes nothing.
  on agg $analyst >>agg/log
  on bank-1 $monthly >>bank-1/log
  [ "$(on agg quorate job list --json --token analyst.token | grep -o "title\": *\"$1" | wc -l)" = 1 ]
  on agg quorate log export --store store --out "$top/logs-$1"
  for host in $authorities; do on "$host" quorate log export --store store --out "$top/logs-$1" --with-sets; done
  on bank-1 quorate log policy --store store --with-models >"policy-$1.txt"
  on bank-1 quorate verify "$top/logs-$1" --policy "$top/policy-$1.txt" --model "$1.joint.json" >>bank-1/log
  echo "proved: $1"
}

set_day 2031-02-10
days=3650 certify servers "$is_root" >/dev/null
renew 1
for host in agg auth-? $banks; do openssl rand -hex 32 >"$host/key"; done
for host in $authorities; do start "$host"; introduce "$host" quorate join; done
start agg
on agg quorate invite --store store >agg.invite
on agg quorate token create analyst --role creator --days 400 --store store >agg/analyst.token
for host in $authorities; do on "$host" quorate join --store store <agg.invite; done
write_export bank-1 2031-01
on bank-1 quorate schema infer 2031-01.csv --target fraud >agg/schema.toml
for bank in $banks; do
  cp agg/schema.toml "$bank"
  on "$bank" quorate join $store --rollback-guard guard <agg.invite
  on "$bank" quorate party decide $store --rollback-guard guard --schema schema.toml --private 4 --date date --window 1
  on "$bank" quorate init party $store --rollback-guard guard >"$bank/party.toml"
done
run_month 2031-01

# auth-1 moves to another host and disk.
set_day 2031-03-10
renew 2
stop auth-1; stop agg
cp -a auth-1 moved && rm -r auth-1 && mv moved auth-1
start auth-1 new
introduce auth-1 quorate join
start agg
run_month 2031-02

# auth-2 is lost for good.
set_day 2031-04-10
renew 3
stop auth-2 -KILL; rm -r auth-2; authorities="auth-1 auth-3"
start auth-3
on auth-3 quorate join --store store <agg.invite
stop agg
retire=$(read_manual recovery 'join --store store --retire' | sed 's/--store store//; s/[^ ]*invite$//')
introduce auth-3 $retire
stop auth-3
on auth-1 quorate token create successor --role observer --store store >auth-3/auth-1.token
on auth-3 $(read_manual recovery 'authority succeed' | sed 's/--store .*guard"//') $store --rollback-guard guard
start auth-3; start agg
cp -a bank-1/store backup
run_month 2031-03

# bank-1 loses its disk, and its backup lacks the third month.
on bank-1 quorate backup --check "$top/backup" --store-key key | grep 'of 2031-02'
rm -r bank-1/store && cp -a backup bank-1/store
on bank-1 quorate key rotate $store --rollback-guard guard
# The forgotten month's budget does not return.
again=$(on agg ${analyst/--monthly/} --title 2031-03b)
if (cd bank-1 && quorate month 2031-03 --title 2031-03b >>log 2>&1); then false; fi
tail -n 1 bank-1/log | grep 'BUDGET_SPENT'
on agg quorate job cancel "$again" --token analyst.token
set_day 2031-05-10
renew 4
on bank-1 quorate party budget $store --rollback-guard guard --data-set 2031-04 --limit 4
run_month 2031-04

# The successor knows the budgets of all four months.
for host in $authorities; do
  stop "$host"
  on "$host" quorate backup --check store --store-key key | grep '^spent' >"$host/spent"
done
diff auth-1/spent auth-3/spent
cat auth-3/spent
stop agg
