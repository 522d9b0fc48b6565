#!/bin/sh
# Precedes Deno on the PATH, because no variable can add options to `deno test`.
# If a command names Deno by its path, that path is the first argument.

# Find Deno in the other directories of the PATH.
directory=${0%/*}
rest=:$PATH:
while [ "${rest#*:"$directory":}" != "$rest" ]; do
  rest=${rest%%:"$directory":*}:${rest#*:"$directory":}
done
rest=${rest#:}
deno=$(PATH=${rest%:} command -v deno)
case $1 in */deno) deno=$1 && shift ;; esac
[ -n "$deno" ] || { echo "deno: not found" >&2 && exit 127; }

report=$HEARSAY_RESULTS/deno-$$.xml
own_report=
action=
previous=
for argument; do
  [ "$previous" != --junit-path ] || own_report=$argument
  case $argument in
    --) break ;;
    --no-run | --help) exec "$deno" "$@" ;;
    --junit-path=*) own_report=${argument#*=} ;;
    -*) ;;
    *) action=${action:-$argument} ;;
  esac
  previous=$argument
done
[ "$action" = test ] || exec "$deno" "$@"

# Deno writes only one report, so the project gets a copy.
for argument; do
  shift
  [ "${argument%%=*}" = --junit-path ] || [ "$previous" = --junit-path ] || set -- "$@" "$argument"
  previous=$argument
  if [ -n "$action" ] && [ "$argument" = test ]; then
    action=
    set -- "$@" "--junit-path=$report"
    # The versions without this option have no fixtures either.
    case $("$deno" test --help) in *--preload*) set -- "$@" "--preload=$directory/../deno.mjs" ;; esac
  fi
done

event() { printf '{"event":"%s","name":"%s","message":"%s"}\n' "$1" "$2" "$3" >>"$HEARSAY_RESULTS/events"; }

event suite
event began $$
"$deno" "$@"
status=$?
# The report omits the errors outside tests, and a pipe can hide the exit code.
[ $status = 0 ] || event error 'deno test' "it exited with code $status, but no test failed"
if [ -s "$report" ]; then
  event finished $$
  case $own_report in
    '') ;;
    -) cat "$report" ;;
    *) mkdir -p "$(dirname "$own_report")" && cat "$report" >"$own_report" ;;
  esac
fi
exit $status
