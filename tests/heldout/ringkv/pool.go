package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	dialTimeout = time.Second
	// maxSilence is the time without any response after which a timeout closes the connection.
	maxSilence = 3 * time.Second
)

var errBroken = errors.New("the connection broke")

// A Pool has one multiplexed connection to each address. It never sends a request twice.
type Pool struct {
	mu    sync.Mutex
	conns map[string]*conn
}

// call sends a request and waits for its response until ctx ends.
func (p *Pool) call(ctx context.Context, address string, request Request) (Response, error) {
	p.mu.Lock()
	c := p.conns[address]
	if c == nil || c.alive.Err() != nil {
		if p.conns == nil {
			p.conns = map[string]*conn{}
		}
		c = newConn(address)
		p.conns[address] = c
	}
	p.mu.Unlock()
	return c.call(ctx, request)
}

type conn struct {
	alive  context.Context
	close  context.CancelCauseFunc
	outbox chan Request

	mu        sync.Mutex
	lastID    uint64
	lastHeard time.Time
	waiting   map[uint64]chan Response
}

func newConn(address string) *conn {
	c := &conn{
		outbox:    make(chan Request),
		lastHeard: time.Now(),
		waiting:   map[uint64]chan Response{},
	}
	c.alive, c.close = context.WithCancelCause(context.Background())
	go c.send(address)
	return c
}

func (c *conn) call(ctx context.Context, request Request) (Response, error) {
	reply := make(chan Response, 1)
	request.ID = c.register(reply)
	defer c.unregister(request.ID)

	select {
	case c.outbox <- request:
	case <-c.alive.Done():
		return Response{}, fmt.Errorf("%w: %v", errNotSent, context.Cause(c.alive))
	case <-ctx.Done():
		c.closeIfSilent()
		return Response{}, fmt.Errorf("%w: %v", errNotSent, ctx.Err())
	}
	select {
	case response := <-reply:
		return response, response.err()
	case <-c.alive.Done():
		return Response{}, fmt.Errorf("%w: %v", errBroken, context.Cause(c.alive))
	case <-ctx.Done():
		c.closeIfSilent()
		return Response{}, ctx.Err()
	}
}

// register assigns an ID. IDs are not reused, because a response can arrive after its timeout.
func (c *conn) register(reply chan Response) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if bug == bugRequestIDReused {
		c.lastID = 0
		for c.waiting[c.lastID+1] != nil {
			c.lastID++
		}
	}
	c.lastID++
	c.waiting[c.lastID] = reply
	return c.lastID
}

func (c *conn) unregister(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiting, id)
}

func (c *conn) closeIfSilent() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.lastHeard) > maxSilence {
		c.close(errors.New("the peer is silent"))
	}
}

// send connects, and then writes requests until the connection is closed.
func (c *conn) send(address string) {
	dialer := net.Dialer{Timeout: dialTimeout}
	if bug == bugBulkCallWaitsForever {
		dialer.KeepAlive = -1
	}
	socket, err := dialer.Dial("tcp", address)
	if err != nil {
		c.close(err)
		return
	}
	context.AfterFunc(c.alive, func() { socket.Close() })
	go c.receive(socket)
	encoder := gob.NewEncoder(socket)
	for {
		select {
		case request := <-c.outbox:
			if err := encoder.Encode(&request); err != nil {
				c.close(err)
				return
			}
		case <-c.alive.Done():
			return
		}
	}
}

func (c *conn) receive(socket net.Conn) {
	decoder := gob.NewDecoder(socket)
	for {
		var response Response
		if err := decoder.Decode(&response); err != nil {
			c.close(err)
			return
		}
		c.mu.Lock()
		c.lastHeard = time.Now()
		reply := c.waiting[response.ID]
		c.mu.Unlock()
		select {
		case reply <- response:
		default: // The caller has given up.
		}
	}
}
