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
task=
previous=
for argument; do
  [ "$previous" != --junit-path ] || own_report=$argument
  case $argument in
    --) break ;;
    --no-run | --help) exec "$deno" "$@" ;;
    --junit-path=*) own_report=${argument#*=} ;;
    -*) ;;
    *)
      [ "$action" != task ] || task=${task:-$argument}
      action=${action:-$argument}
      ;;
  esac
  previous=$argument
done

# Prints the command of the task. The list of tasks has it after the name and the description.
task_command() {
  NO_COLOR=1 "$deno" task 2>&1 | awk -v name="$task" '/^- / { is_task = $2 == name; next } is_task && !/^ *\/\// { print; exit }'
}

# A task does not search the PATH for Deno, but it passes its arguments to its last command.
if [ -n "$task" ]; then
  last=$(task_command)
  case " ${last##*[;&|]} " in
    *" -- "* | *--junit-path* | *--no-run*) exec "$deno" "$@" ;;
    *" deno test "*) action=$task ;;
    *) exec "$deno" "$@" ;;
  esac
elif [ "$action" != test ]; then
  exec "$deno" "$@"
fi

# Deno writes only one report, so the project gets a copy.
for argument; do
  shift
  [ "${argument%%=*}" = --junit-path ] || [ "$previous" = --junit-path ] || set -- "$@" "$argument"
  previous=$argument
  if [ -n "$action" ] && [ "$argument" = "$action" ]; then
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
