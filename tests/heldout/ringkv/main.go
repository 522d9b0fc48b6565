// Ringkv is a Dynamo-style key-value store that serves as a benchmark subject.
package main

import (
	"fmt"
	"log"
	"os"
)

const usage = `usage:
  ringkv server --listen HOST:PORT --data DIR --seeds HOST:PORT,... [--bootstrap] [SETTINGS]
  ringkv client [--port PORT] [--request_timeout DURATION]
  ringkv admin HOST:PORT status|compact|repair|cleanup|flush-hints`

func main() {
	log.SetFlags(log.Ltime | log.Lmicroseconds)
	commands := map[string]func([]string) error{
		"server": runServer,
		"client": runClient,
		"admin":  runAdmin,
	}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}
	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		log.Fatalf("error: %v", err)
	}
}
