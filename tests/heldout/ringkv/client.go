package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// clientSlack is the time for which the client waits beyond the server's request timeout.
const clientSlack = 600 * time.Millisecond

// An operation is one request of Hearsay's client protocol. Values are opaque JSON.
type operation struct {
	ID      json.RawMessage `json:"id"`
	Data    string          `json:"data"`
	Op      string          `json:"op"`
	Key     string          `json:"key"`
	Value   json.RawMessage `json:"value"`
	Address string          `json:"address"`
}

type client struct {
	pool    Pool
	port    string
	timeout time.Duration
}

// runClient serves Hearsay's client protocol on standard input and output, for all sessions.
func runClient(args []string) error {
	var c client
	flags := flag.NewFlagSet("client", flag.ExitOnError)
	flags.StringVar(&c.port, "port", "7400", "port of the nodes")
	flags.DurationVar(&c.timeout, "request_timeout", time.Second, "request timeout of the nodes")
	flags.Var(&bug, "bug", "injected bug")
	if err := flags.Parse(args); err != nil {
		return err
	}

	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var printing sync.Mutex
	var open sync.WaitGroup
	defer open.Wait()
	for {
		var op operation
		if err := input.Decode(&op); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		open.Go(func() {
			outcome, result := c.execute(op)
			printing.Lock()
			defer printing.Unlock()
			_ = output.Encode(map[string]any{"id": op.ID, outcome: result})
		})
	}
}

// execute returns the outcome of an operation, and its result or reason.
func (c *client) execute(op operation) (outcome string, result any) {
	request := Request{Entry: Entry{Key: op.Key}}
	switch op.Data + " " + op.Op {
	case "register read":
		request.Op = opGet
	case "register read-local":
		request.Op = opGetLocal
	case "register write":
		request.Op, request.Entry.Value = opPut, op.Value
	case "register delete":
		request.Op, request.Entry.Deleted = opPut, true
	case "cluster pending":
		request.Op = opStatus
	default:
		return "fail", "unsupported"
	}

	response, err := c.send(net.JoinHostPort(op.Address, c.port), request)
	value, status := response.Entry.Value, response.Status
	switch {
	case err != nil && (isRefusal(err) || request.Op != opPut):
		return "fail", err.Error()
	case err != nil:
		return "unknown", err.Error()
	case request.Op == opStatus:
		return "ok", map[string]int{"hints": status.Hints, "transfers": status.Transfers}
	case response.NotReplica:
		return "ok", "not-a-replica"
	case len(value) == 0:
		return "ok", nil
	case !json.Valid(value):
		return "corrupt", string(value)
	default:
		return "ok", json.RawMessage(value)
	}
}

// send repeats a read once after a broken connection. It does not repeat a write, because each
// attempt would get its own version.
func (c *client) send(address string, request Request) (Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), c.timeout+clientSlack)
	defer cancel()
	response, err := c.pool.call(ctx, address, request)
	if errors.Is(err, errBroken) && (request.Op != opPut || bug == bugClientResendsWrite) {
		time.Sleep(50 * time.Millisecond)
		if response, err := c.pool.call(ctx, address, request); err == nil {
			return response, nil
		}
	}
	return response, err
}
