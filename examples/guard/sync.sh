#!/bin/sh
# Usage: sync.sh DIRECTORY [PRIMARY]
# Mirrors the primary datacenter's files (DIRECTORY/dc1 or DIRECTORY/dc2) to the other, deletions
# included. Like most long-running jobs, it reads its configuration once.
from=${2:-$HOLDFAST_GUARD_VALUE}
if [ "$from" = dc1 ]; then to=dc2; else to=dc1; fi
cd "$1" || exit 1
while :; do
  for file in "$from"/*; do [ ! -e "$file" ] || cp "$file" "$to/"; done
  for file in "$to"/*; do [ -e "$from/${file##*/}" ] || rm -f "$file"; done
  echo "synced $from to $to"
  sleep 0.2
done
