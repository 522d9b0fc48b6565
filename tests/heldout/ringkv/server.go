package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	gossipInterval = time.Second
	bulkTimeout    = 5 * time.Second
	// exitDelay lets the last responses leave a node that is about to exit.
	exitDelay = 50 * time.Millisecond
)

// A Node is a running server. It is both a coordinator and a replica.
type Node struct {
	*Topology
	settings *Settings
	self     string
	store    *Store
	hints    Hints
	clock    Clock
	cache    Cache
	reads    SharedReads

	repairing   sync.Map                 // The peers with an open repair session, for bugRepairSessionLeaked.
	repaired    sync.Map                 // The last digests of each peer, for bugFailedRepairRemembered.
	repairPeers atomic.Pointer[[]string] // The peers of the first round, for bugRepairPeersCached.

	// Transfers have their own connections, so that they do not delay client requests.
	fast, bulk Pool
	requests   atomic.Int64 // Client requests in flight.
}

func runServer(args []string) error {
	settings, err := parseSettings(args)
	if err != nil {
		return err
	}
	// Every acknowledged write is durable, so the node can stop at any time.
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)

	n := &Node{settings: settings, self: settings.Listen}
	n.clock.origin = hashString(n.self)
	if n.store, err = openStore(settings); err != nil {
		return err
	}
	if n.Topology, err = openTopology(settings); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", n.self)
	if err != nil {
		return err
	}
	log.Printf("listening on %s", n.self)
	go serve(listener, n.handle)
	go n.fill()
	go every(gossipInterval, n.gossip)
	go every(settings.HintInterval, n.deliverHints)
	go every(settings.AntiEntropyInterval, n.repair)

	log.Printf("shutting down: %v", <-stop)
	if bug == bugClosedStoreAcknowledges {
		n.store.closed.Store(true)
		time.Sleep(exitDelay)
	}
	return nil
}

// every runs a task repeatedly, with 80% to 100% of the interval between two runs. The next run is
// the retry of a failed one.
func every(interval time.Duration, task func() error) {
	for {
		time.Sleep(interval - rand.N(interval/5))
		_ = task()
	}
}

// forEach runs the task for all nodes in parallel, and returns their errors.
func forEach(nodes []string, task func(node string) error) error {
	problems := make([]error, len(nodes))
	var group sync.WaitGroup
	for i, node := range nodes {
		group.Go(func() {
			if err := task(node); err != nil {
				problems[i] = fmt.Errorf("%s: %w", node, err)
			}
		})
	}
	group.Wait()
	return errors.Join(problems...)
}

// handle executes a request. Every message between nodes also spreads the sender's ring.
func (n *Node) handle(request Request) (response Response) {
	n.adopt(request.Ring)
	response.setError(n.dispatch(request, &response))
	response.Ring = n.view.Load().Ring
	return response
}

func (n *Node) dispatch(request Request, response *Response) error {
	switch request.Op {
	case opGet, opPut, opGetLocal:
		return n.serveClient(request, response)
	case opRead:
		if !n.filled.Load() {
			return errNotFilled
		}
		response.Entry = n.readLocal(request.Entry.Key)
		if bug == bugTombstoneReadAsAbsent && response.Entry.Deleted {
			response.Entry = Entry{}
		}
		return n.fence(request)
	case opWrite:
		n.writeLocal(request.Entry)
		return n.fence(request)
	case opPage:
		response.Page = n.page(request.Scan)
		return n.fence(request)
	case opHandoff:
		n.writeLocal(request.Entries...)
	case opDigests:
		response.Digests = n.store.digests()
	case opGossip:
	case opAdmit:
		return n.admit(request.From)
	case opStatus:
		response.Status = n.status()
	default:
		return n.maintain(request.Op)
	}
	return nil
}

// call sends a request to a node, which may be this one, and adopts the ring of the response.
func (n *Node) call(ctx context.Context, pool *Pool, to string, request Request) (Response, error) {
	request.From = n.self
	if to == n.self {
		response := n.handle(request)
		return response, response.err()
	}
	response, err := pool.call(ctx, to, request)
	n.adopt(response.Ring)
	return response, err
}

// callBulk sends a request for which no client waits.
func (n *Node) callBulk(to string, request Request) (Response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), bulkTimeout)
	defer cancel()
	if bug == bugBulkCallWaitsForever {
		ctx = context.Background()
	}
	return n.call(ctx, &n.bulk, to, request)
}

// gossip exchanges the ring with all peers.
func (n *Node) gossip() error {
	return n.exchangeRing(n.view.Load().peersOf(n.self))
}

func (n *Node) exchangeRing(nodes []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*gossipInterval)
	defer cancel()
	return forEach(nodes, func(node string) error {
		_, err := n.call(ctx, &n.fast, node, Request{Op: opGossip, Ring: n.view.Load().Ring})
		return err
	})
}
