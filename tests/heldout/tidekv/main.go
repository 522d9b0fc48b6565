// Tidekv is a small Dynamo-style key-value store. SETTINGS.md is its manual.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"syscall"
)

const version = "tidekv 1.0.0"

const usage = `Usage:
  tidekv serve [OPTIONS]     run a node
  tidekv client              answer Hearsay's client protocol on standard input and output
  tidekv COMMAND HOST:PORT   run status, flush, compact, cleanup or repair on a node
  tidekv version             print the version`

// usageError is an error in the command line.
type usageError struct{ error }

func main() {
	log.SetFlags(log.Ltime | log.Lmicroseconds)
	err := run(os.Args[1:])
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	fmt.Fprintln(os.Stderr, "tidekv:", err)
	if errors.As(err, new(usageError)) {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(64)
	}
	os.Exit(1)
}

func run(args []string) error {
	if len(args) == 0 {
		return usageError{errors.New("missing command")}
	}
	switch command, rest := args[0], args[1:]; command {
	case "serve":
		return serve(rest)
	case "client":
		return runClient(rest)
	case "status", "flush", "compact", "cleanup", "repair":
		if len(rest) != 1 {
			return usageError{fmt.Errorf("%s takes the address of one node", command)}
		}
		return runCommand(command, rest[0])
	case "version":
		fmt.Println(version)
		return nil
	default:
		return usageError{fmt.Errorf("unknown command %q", command)}
	}
}

// serve runs a node until it receives SIGTERM or SIGINT.
func serve(args []string) error {
	cfg, err := parseConfig(args)
	if err != nil {
		return usageError{err}
	}
	stop, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()

	n, err := openNode(cfg)
	if err != nil {
		return fmt.Errorf("cannot open %s: %w", cfg.data, err)
	}
	listener, err := net.Listen("tcp", cfg.listen)
	if err != nil {
		return err
	}
	go acceptConnections(listener, n.handle)
	n.start()
	log.Printf("listening on %s", cfg.listen)

	<-stop.Done()
	listener.Close()
	n.shutDown()
	return nil
}

// stopNode ends the process after an error that leaves the state of the disk unknown.
func stopNode(err error) {
	log.Printf("stopping after a disk error: %v", err)
	os.Exit(1)
}
