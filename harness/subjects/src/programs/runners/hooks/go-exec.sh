#!/bin/sh
# `go test` starts each test binary through this script, which copies the binary's events to a file for Hearsay.
# The flag -json would also change the output of `go list` and `go env` in the user's scripts.
binary=$1
shift
case $binary in
*.test) ;;
*) exec "$binary" "$@" ;;
esac

# Since Go 1.20, a binary can start its own lines with a marker. Only `go test -json` expects that marker.
verbose=true
if grep -q test2json "$binary"; then verbose=test2json; fi
marker=$(printf '\026')
# Since Go 1.27, two more markers enclose the message of an error.
start=$(printf '\017')
end=$(printf '\016')
case " $* " in *" -test.v=test2json "*) marker='' start='' end='' ;; esac
for argument; do
  shift
  case $argument in -test.v=*) ;; *) set -- "$@" "$argument" ;; esac
done

# A test can handle SIGTERM and report its result afterward.
file=$HEARSAY_RESULTS/$(basename "$binary" .test).$$
{
  trap : TERM
  "$binary" -test.v=$verbose "$@" 2>&1
  echo $? >"$file.status"
} | {
  trap '' TERM PIPE
  tee "$file.go" | while IFS= read -r line; do
    line=${line#"$marker"}
    line=${line#"$start"}
    printf '%s\n' "${line%"$end"}"
  done
} 2>/dev/null
read -r status <"$file.status" || status=2
exit "$status"
