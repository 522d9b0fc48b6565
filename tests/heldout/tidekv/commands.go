package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"slices"
	"time"
)

const commandTimeout = 20 * time.Second

// runCommand sends an operator's command to a node, and waits until the node has executed it.
func runCommand(command, address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	request := Request{Op: opCommand, Name: command}
	if command == "status" {
		request.Op = opStatus
	}
	reply, err := newPool(false).call(ctx, address, request)
	if err == nil {
		err = reply.err()
	}
	if err != nil {
		return fmt.Errorf("%s failed on %s: %w", command, address, err)
	}
	if request.Op == opStatus {
		return json.NewEncoder(os.Stdout).Encode(reply.Counts)
	}
	return nil
}

// maintain executes a maintenance command.
func (n *node) maintain(command string) error {
	log.Printf("running the command %s", command)
	switch v := n.view(); command {
	case "flush":
		return n.engine.flushAndCompact()
	case "compact":
		return n.engine.compactAll(nil)
	case "cleanup":
		// Members never leave, so a node never regains a partition that it has lost.
		return n.engine.compactAll(func(p int) bool {
			return !slices.Contains(v.placements[p].all, n.self)
		})
	case "repair":
		peers := slices.DeleteFunc(v.others(n.self), func(m string) bool { return m == v.joiner() })
		return inParallel(peers, n.repairFrom)
	default:
		return fmt.Errorf("unknown command %q", command)
	}
}

func (n *node) status() Reply {
	state := n.state.Load()
	counts := n.engine.statistics()
	counts["members"] = len(state.view.Members)
	counts["hints"] = int(n.hints.total.Load())
	counts["transfers"] = 0
	if state.phase != phaseServing || state.view.Joining {
		counts["transfers"] = 1
	}
	return Reply{Counts: counts}
}
