#!/usr/bin/env bash
# A client written in Bash with jq. It reads one request per line from standard input and writes
# one response per line to standard output.

# A single jq process turns each request into a line for `read`: the operation, the address, and
# the message for the server.
jq --unbuffered --raw-output '"\(.data)/\(.op) \(.address) \([.op, .key, .value])"' | while read -r op address request; do
  if [[ $op != register/read && $op != register/write ]]; then
    echo "{\"fail\": \"unsupported: this client does not support $op\"}"
    continue
  fi
  if ! exec 3<>"/dev/tcp/$address/7000"; then
    # A request that was never sent has definitely failed. Any other error is indeterminate.
    echo '{"fail": "no connection"}'
    continue
  fi
  if ! { echo "$request" >&3 && IFS= read -r -t 1 value <&3; }; then
    echo '{"unknown": "no answer"}'
  elif [[ $value =~ ^(null|0|[1-9][0-9]*|\"[0-9|]+\")$ ]]; then
    echo "{\"ok\": $value}"
  else
    # The reply is complete, but no client wrote such a value.
    jq --raw-input --compact-output '{corrupt: .}' <<<"$value"
  fi
  exec 3>&-
done
