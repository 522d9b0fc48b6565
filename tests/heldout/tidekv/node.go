package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const stateName = "state"

// phase is the stage of a node's life.
type phase string

const (
	phaseEmpty     phase = "empty"     // The node has no ring yet.
	phaseJoining   phase = "joining"   // The node accepts only the writes of coordinators.
	phaseRefilling phase = "refilling" // The node has lost its disk, and accepts nothing.
	phaseServing   phase = "serving"
)

// nodeState is the durable state of a node, apart from its data.
type nodeState struct {
	Address string
	Phase   phase
	Ring    Ring
}

// snapshot is an immutable copy of the state.
type snapshot struct {
	phase phase
	view  *view
}

// node is a replica and a coordinator.
type node struct {
	cfg    *config
	self   string
	engine *engine
	peers  *pool
	hints  *hintStore
	health *failureDetector
	clock  hybridClock
	// repairSlots limits the concurrent anti-entropy sessions.
	repairSlots chan struct{}
	stopping    atomic.Bool

	stateMu sync.Mutex // Serializes the changes of state.
	state   atomic.Pointer[snapshot]
}

func openNode(cfg *config) (*node, error) {
	if err := os.MkdirAll(cfg.data, 0o755); err != nil {
		return nil, err
	}
	// The previous process may have ended between a rename and the sync of the directory.
	if err := syncDirectory(cfg.data); err != nil {
		return nil, err
	}
	n := &node{
		cfg:         cfg,
		self:        cfg.listen,
		peers:       newPool(true),
		health:      newFailureDetector(cfg.failureTimeout),
		repairSlots: make(chan struct{}, cfg.repairSessions),
	}
	state := nodeState{Address: n.self, Phase: phaseEmpty}
	err := loadDocument(filepath.Join(cfg.data, stateName), &state)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if state.Address != n.self {
		return nil, fmt.Errorf("the directory belongs to the node %s", state.Address)
	}
	if state.Phase == phaseRefilling && bugRefillNotResumed.active() {
		state.Phase = phaseServing
	}
	n.state.Store(&snapshot{state.Phase, newView(state.Ring)})
	if n.engine, err = openEngine(cfg, state.Phase == phaseEmpty); err != nil {
		return nil, err
	}
	if n.hints, err = openHints(cfg); err != nil {
		return nil, err
	}
	if state.Phase == phaseEmpty && cfg.newCluster {
		return n, n.enter(phaseServing, Ring{Members: cfg.members})
	}
	return n, nil
}

// start launches the background work.
func (n *node) start() {
	go n.engine.maintenanceLoop()
	go every(n.cfg.heartbeatInterval, n.sendHeartbeats)
	go func() {
		n.bootstrap()
		log.Printf("serving in a ring of %d members", len(n.view().Members))
		go every(n.cfg.hintInterval, n.deliverHints)
		go every(n.cfg.repairInterval, n.antiEntropyRound)
		go every(time.Second, n.collectTombstones)
	}()
}

// shutDown refuses new operations and flushes, so that the next start has no log to replay.
func (n *node) shutDown() {
	n.stopping.Store(true)
	flushed := make(chan error, 1)
	go func() {
		time.Sleep(100 * time.Millisecond) // Lets most open operations finish.
		flushed <- n.engine.flush()
	}()
	select {
	case err := <-flushed:
		if err != nil {
			log.Printf("cannot flush: %v", err)
		}
	case <-time.After(bulkTimeout):
		log.Print("the flush did not finish in time")
	}
	log.Print("shut down")
}

func every(interval time.Duration, work func()) {
	for range time.Tick(interval) {
		work()
	}
}

func (n *node) view() *view  { return n.state.Load().view }
func (n *node) phase() phase { return n.state.Load().phase }

// saveLocked makes a state durable, and then visible.
func (n *node) saveLocked(p phase, ring Ring) error {
	err := saveDocument(filepath.Join(n.cfg.data, stateName), nodeState{n.self, p, ring})
	if err == nil {
		n.state.Store(&snapshot{p, newView(ring)})
		log.Printf("phase %s, ring epoch %d", p, ring.epoch())
	}
	return err
}

// enter changes the phase, and adopts the ring if it is newer than the node's.
func (n *node) enter(p phase, ring Ring) error {
	n.stateMu.Lock()
	defer n.stateMu.Unlock()
	if own := n.view().Ring; own.epoch() > ring.epoch() {
		ring = own
	}
	return n.saveLocked(p, ring)
}

// adopt switches to a newer ring. An empty node takes its first ring only in bootstrap.
func (n *node) adopt(ring *Ring) error {
	if ring == nil || ring.epoch() <= n.view().epoch() {
		return nil
	}
	n.stateMu.Lock()
	defer n.stateMu.Unlock()
	if n.phase() == phaseEmpty || ring.epoch() <= n.view().epoch() {
		return nil
	}
	return n.saveLocked(n.phase(), *ring)
}

// call sends a request on behalf of a view to any node, including this one.
func (n *node) call(ctx context.Context, v *view, to string, request Request) (Reply, error) {
	request.Epoch = v.epoch()
	if v.Joining {
		request.Ring = &v.Ring
	}
	if to == n.self {
		reply := n.handle(request)
		return reply, reply.err()
	}
	reply, err := n.peers.call(ctx, to, request)
	if err != nil {
		return reply, err
	}
	return reply, errors.Join(reply.err(), n.adopt(reply.Ring))
}

// callBulk is call for background work.
func (n *node) callBulk(v *view, to string, request Request) (Reply, error) {
	ctx, cancel := context.WithTimeout(context.Background(), bulkTimeout)
	defer cancel()
	return n.call(ctx, v, to, request)
}

// store applies a mutation to the local replica.
func (n *node) store(m mutation) error {
	ctx, cancel := context.WithTimeout(context.Background(), bulkTimeout)
	defer cancel()
	return n.engine.apply(ctx, m)
}

// inParallel runs work for all nodes concurrently, and joins the errors.
func inParallel(nodes []string, work func(node string) error) error {
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, node := range nodes {
		wg.Go(func() { errs[i] = work(node) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// handle answers one request.
func (n *node) handle(request Request) Reply {
	var reply Reply
	if err := errors.Join(n.adopt(request.Ring), n.permit(request)); err != nil {
		reply = refusal(err)
	} else {
		reply = n.dispatch(request)
	}
	v := n.view()
	reply.Epoch = v.epoch()
	if request.Op >= opRead && request.Epoch < reply.Epoch {
		reply.Ring = &v.Ring
	}
	return reply
}

// permit checks that a request is valid, and that the node can handle it in its phase.
func (n *node) permit(request Request) error {
	if slices.ContainsFunc(request.Ranges, func(r Range) bool {
		return !validPartition(r.Partition)
	}) {
		return errors.New("invalid partition")
	}
	switch p := n.phase(); {
	case request.Op == opPing || request.Op == opStatus:
		return nil
	case n.stopping.Load():
		return errors.New("the node is shutting down")
	case p == phaseServing, p == phaseJoining && request.Op == opWrite:
		return nil
	default:
		return fmt.Errorf("the node is %s", p)
	}
}

func (n *node) dispatch(request Request) Reply {
	switch request.Op {
	case opGet, opPut, opDelete:
		return n.coordinate(request)
	case opGetLocal:
		if !n.view().owns(n.self, partitionOf(request.Key)) {
			return Reply{NotReplica: true}
		}
		fallthrough
	case opRead:
		r, horizon := n.engine.get(request.Key)
		return Reply{Version: r.Version, Value: r.Value, Horizon: horizon}
	case opWrite, opRelease:
		return failure(n.store(mutation{records: request.Records, origin: fromCoordinator}))
	case opHints:
		return failure(n.store(mutation{records: request.Records, origin: fromHint}))
	case opStatus:
		return n.status()
	case opCommand:
		return failure(n.maintain(request.Name))
	case opPing:
		return Reply{Serving: n.phase() == phaseServing}
	case opAdmit:
		return failure(n.admit(request.Name))
	case opStream:
		return n.streamPage(request)
	case opTrees:
		return n.differingTrees(request)
	case opVersions:
		return n.listVersions(request)
	case opFetch:
		return n.fetchRecords(request)
	case opSeal:
		return failure(n.seal(request))
	default:
		return refusal(fmt.Errorf("unknown request type %d", request.Op))
	}
}
