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
case " $* " in *" -test.v=test2json "*) marker= ;; esac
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
  tee "$file.go" | while IFS= read -r line; do printf '%s\n' "${line#"$marker"}"; done
} 2>/dev/null
read -r status <"$file.status" || status=2
exit "$status"
