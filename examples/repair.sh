#!/bin/sh
# Corrupts a value on the disk of one of three members, and shows the member being repaired while
# a client writes. The members use six ports on loopback from BASE_PORT, and temporary data.
set -eu
holdfast=${HOLDFAST:-$(dirname "$0")/../bin/holdfast}
port=${BASE_PORT:-3379}
m1=127.0.0.1:$port m2=127.0.0.1:$((port + 2)) m3=127.0.0.1:$((port + 4))
ctl() { "$holdfast" ctl --command-timeout 1m --endpoints "$@"; }

"$holdfast" --version >/dev/null
work=$(mktemp -d)
"$holdfast" dev --data-dir "$work/data" --base-port "$port" </dev/null >"$work/dev.log" 2>&1 &
cluster=$!
trap 'touch "$work/done"; kill "$cluster" 2>/dev/null || :; wait; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM

# await COMMAND...: repeats the command until it succeeds, unless the cluster has stopped.
await() {
  until "$@" >/dev/null 2>&1; do
    kill -0 "$cluster" 2>/dev/null || { cat "$work/dev.log" >&2 && exit 1; }
    sleep 0.2
  done
}

# Writes through each member in turn, with no other endpoint to fall back on.
write_until_done() {
  until [ -e "$work/done" ]; do
    for member in $m1 $m2 $m3; do ctl "$member" put counter 1 2>&1 || :; done
  done
}

echo "== Start three members, and store greeting=hello"
await grep -q '^ready' "$work/dev.log"
ctl "$m1" put greeting hello
store=$work/data/m2/member/store/data-000001.mdb
await grep -q hello "$store"
write_until_done >"$work/writes" &
writer=$!

echo "== Change hello to jello in the store file of m2, while a client writes to all members"
for at in $(grep -abo hello "$store" | cut -d: -f1); do
  printf j | dd of="$store" bs=1 seek="$at" conv=notrunc status=none
done

echo "== Make m2 read its whole store, as it does once an hour"
ctl "$m2" endpoint hashkv >/dev/null
is_healed() { ctl "$m2" repair log | grep -q healed; }
await is_healed
ctl "$m2" repair log
touch "$work/done"
wait "$writer"

echo "== The client's writes, counted by result"
sort "$work/writes" | uniq -c
echo "== The value in m2's own store"
ctl "$m2" get greeting --consistency s --print-value-only
echo "== The hash of each member's data"
await ctl "$m1,$m2,$m3" endpoint health
ctl "$m1,$m2,$m3" endpoint hashkv
