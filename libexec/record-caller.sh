# shellcheck shell=sh
# Sourced by the launcher for "holdfast guard". A guarded command inherits the descriptors, ignored
# signals, file limit and environment of the guard's caller. Node.js changes all of those, so they
# are recorded here for src/programs/guard/process/caller.ts.
HOLDFAST_CALLER_FDS=
for fd in /proc/$$/fd/*; do
  # shellcheck disable=SC3013 # every sh on Linux has -ef
  if [ -L "$fd" ] && ! [ "$fd" -ef "$0" ] && ! [ "$fd" -ef "${recorder:?}" ]; then
    HOLDFAST_CALLER_FDS="$HOLDFAST_CALLER_FDS ${fd##*/}"
  fi
done
# From a child, because bash ignores SIGQUIT for itself.
HOLDFAST_CALLER_IGNORED=$(command -p sed -n 's/^SigIgn:[[:space:]]*//p' /proc/self/status)
# shellcheck disable=SC3045 # every sh on Linux has -S and -n
HOLDFAST_CALLER_FILES=$(ulimit -Sn)
export HOLDFAST_CALLER_FDS HOLDFAST_CALLER_IGNORED HOLDFAST_CALLER_FILES HOLDFAST_CALLER_ENV_0=
count=0
for chunk in $(command -p base64 -w 65536 /proc/$$/environ); do
  export "HOLDFAST_CALLER_ENV_$count=$chunk"
  count=$((count + 1))
done
# These are meant for the guarded command. With the last two, the guard would read the messages that
# a parent such as pm2 sends to that command.
unset NODE_OPTIONS NODE_CHANNEL_FD NODE_UNIQUE_ID
