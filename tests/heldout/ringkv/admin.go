package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"time"
)

const adminTimeout = 20 * time.Second

// runAdmin sends one command to a node and waits for its completion.
func runAdmin(args []string) error {
	commands := []Op{opStatus, opCompact, opRepair, opCleanup, opFlushHints}
	if len(args) != 2 || !slices.Contains(commands, Op(args[1])) {
		return errors.New(usage)
	}
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	var pool Pool
	response, err := pool.call(ctx, args[0], Request{Op: Op(args[1])})
	if err != nil || Op(args[1]) != opStatus {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(struct {
		Status
		Ring
	}{response.Status, response.Ring})
}
