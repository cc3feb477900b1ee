#!/bin/sh
# A switchover while dc1 is cut off, with two copies of sync.sh in dc1: one guarded, one not.
# Starts three members on loopback; PORTS gives their client and peer ports.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
holdfast=${HOLDFAST:-$here/../../bin/holdfast}
set -- ${PORTS:-23791 23801 23792 23802 23793 23803}
dc1=127.0.0.1:$1 dc2=127.0.0.1:$3
peers=dc1=http://127.0.0.1:$2,dc2=http://127.0.0.1:$4,dc3=http://127.0.0.1:$6
work=$(mktemp -d)
pids=
trap 'kill -KILL $pids 2>/dev/null || :; wait; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
await() { until [ -e "$1" ]; do sleep 0.1; done; }

for dc in dc1 dc2 dc3; do
  $holdfast --name $dc --data-dir "$work/$dc.etcd" --initial-cluster "$peers" \
    --listen-client-urls "http://127.0.0.1:$1" --advertise-client-urls "http://127.0.0.1:$1" \
    --listen-peer-urls "http://127.0.0.1:$2" --initial-advertise-peer-urls "http://127.0.0.1:$2" \
    >"$work/$dc.log" 2>&1 &
  pids="$pids $!"
  [ $dc != dc1 ] || dc1_member=$!
  shift 2
done
$holdfast guard switch --endpoints "$dc2" --forgotten-bound 0 /primary dc1 >/dev/null

for copy in guarded unguarded; do
  mkdir -p "$work/$copy/dc1" "$work/$copy/dc2"
  echo data >"$work/$copy/dc1/old-file"
done
"$here/sync.sh" "$work/unguarded" dc1 >/dev/null &
pids="$pids $!"
$holdfast guard run --endpoints "$dc1" --key /primary --max-stale 3s --kill TERM:1s,KILL \
  --name dc1-sync --restart on-fresh -- "$here/sync.sh" "$work/guarded" >/dev/null &
guard=$!
pids="$pids $guard"
await "$work/guarded/dc2/old-file"

echo "== dc1's member is cut off, and dc2 becomes the primary"
kill -STOP "$dc1_member"
$holdfast guard switch --endpoints "$dc2" --forgotten-bound 0 /primary dc2
echo "== a user uploads new-file to dc2"
for copy in guarded unguarded; do echo data >"$work/$copy/dc2/new-file"; done
while [ -e "$work/unguarded/dc2/new-file" ]; do sleep 0.1; done

echo "== dc1 is back"
kill -CONT "$dc1_member"
await "$work/guarded/dc1/new-file"
kill "$guard"
wait "$guard" || :
for copy in guarded unguarded; do echo "$copy: dc2 has" $(ls "$work/$copy/dc2"); done
