package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"sync"
	"time"
)

const (
	// clientTimeout covers all attempts of an operation. It exceeds maxRequestTimeout.
	clientTimeout = 1800 * time.Millisecond
	retryDelay    = 100 * time.Millisecond
)

// clientRequest is one line of Hearsay's client protocol.
type clientRequest struct {
	ID      json.RawMessage `json:"id"`
	Data    string          `json:"data"`
	Op      string          `json:"op"`
	Key     string          `json:"key"`
	Value   json.RawMessage `json:"value"`
	Level   json.RawMessage `json:"level"`
	Address string          `json:"address"`
}

// clientOps maps the data type and the operation of a clientRequest to a request type.
var clientOps = map[[2]string]Op{
	{"register", "read"}:       opGet,
	{"register", "write"}:      opPut,
	{"register", "delete"}:     opDelete,
	{"register", "read-local"}: opGetLocal,
	{"cluster", "pending"}:     opStatus,
}

// client serves any number of sessions concurrently, over one connection per node.
type client struct {
	port  string
	nodes *pool
}

// runClient answers requests on standard input until the input ends.
func runClient(args []string) error {
	flags := flag.NewFlagSet("tidekv client", flag.ExitOnError)
	port := flags.String("port", "7400", "the port of the nodes")
	flags.Func("bug", "the seeded bug, or none", selectBug)
	if err := flags.Parse(args); err != nil {
		return usageError{err}
	}
	c := &client{*port, newPool(false)}

	var wg sync.WaitGroup
	defer wg.Wait()
	var mu sync.Mutex
	output := json.NewEncoder(os.Stdout)
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 4*maxValueBytes)
	for input.Scan() {
		var request clientRequest
		if err := json.Unmarshal(input.Bytes(), &request); err != nil {
			return fmt.Errorf("invalid request: %w", err)
		}
		wg.Go(func() {
			outcome, result := c.execute(request)
			response := map[string]any{outcome: result}
			if request.ID != nil {
				response["id"] = request.ID
			}
			mu.Lock()
			defer mu.Unlock()
			output.Encode(response)
		})
	}
	return input.Err()
}

// execute returns the outcome of an operation, and its result or the reason of its failure.
func (c *client) execute(r clientRequest) (outcome string, result any) {
	op, ok := clientOps[[2]string{r.Data, r.Op}]
	if !ok {
		return "fail", "unsupported"
	}
	request := Request{Op: op, Key: r.Key, Needed: quorum}
	if string(r.Level) == `"all"` {
		request.Needed = replicas
	}
	if op == opPut {
		if request.Value = r.Value; r.Value == nil {
			return "fail", "a write needs a value"
		}
	}
	reply, err := c.send(net.JoinHostPort(r.Address, c.port), request)
	switch {
	case err != nil && (!changesData(op) || hadNoEffect(reply, err)):
		return "fail", err.Error()
	case err != nil:
		return "unknown", err.Error()
	case op == opStatus:
		return "ok", map[string]int{
			"hints":     reply.Counts["hints"],
			"transfers": reply.Counts["transfers"],
		}
	case reply.NotReplica:
		return "ok", "not-a-replica"
	case changesData(op) || reply.Version.Kind != kindValue:
		return "ok", nil
	case !json.Valid(reply.Value):
		return "corrupt", string(reply.Value)
	default:
		return "ok", json.RawMessage(reply.Value)
	}
}

func changesData(op Op) bool { return op == opPut || op == opDelete }

func hadNoEffect(reply Reply, err error) bool {
	return reply.NoEffect || errors.Is(err, errNotSent)
}

// send executes a request. It repeats a read once if the outcome was lost. It never repeats a
// write, which would get a second timestamp and could take effect twice.
func (c *client) send(address string, request Request) (Reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	reply, err := c.attempt(ctx, address, request)
	repeatable := !changesData(request.Op) || bugClientRetriesWrites.active()
	if err == nil || hadNoEffect(reply, err) || !repeatable || expired(ctx) {
		return reply, err
	}
	time.Sleep(retryDelay)
	if second, secondErr := c.attempt(ctx, address, request); secondErr == nil {
		return second, nil
	}
	return reply, err
}

func (c *client) attempt(ctx context.Context, address string, request Request) (Reply, error) {
	reply, err := c.nodes.call(ctx, address, request)
	if err != nil {
		return reply, err
	}
	return reply, reply.err()
}
