package main

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log"
	"net"
	"sync"
	"time"
)

const (
	dialTimeout = time.Second
	// silenceLimit is how long a connection may deliver nothing before a timeout closes it.
	silenceLimit = 3 * time.Second
	// A caller replaces a connection after callerIdleLimit, long before the server closes it.
	callerIdleLimit = 20 * time.Second
	serverIdleLimit = 2 * time.Minute
	sendQueue       = 1024
)

var (
	// errNotSent marks the errors after which the request has certainly not left this process.
	errNotSent = errors.New("not-sent")
	errClosed  = errors.New("the connection was closed")
)

// pool holds one multiplexed connection for each address.
type pool struct {
	// internal is true for the connections between nodes.
	internal bool

	mu          sync.Mutex
	connections map[string]*connection
}

func newPool(internal bool) *pool {
	return &pool{internal: internal, connections: make(map[string]*connection)}
}

// call sends a request once, and waits for its reply. It does not interpret Reply.Error.
func (p *pool) call(ctx context.Context, address string, request Request) (Reply, error) {
	c := p.connectionTo(address)
	select {
	case <-c.established:
	case <-c.closed:
		return Reply{}, fmt.Errorf("%w: cannot connect to %s", errNotSent, address)
	case <-ctx.Done():
		return Reply{}, fmt.Errorf("%w: connecting to %s timed out", errNotSent, address)
	}
	return c.call(ctx, request)
}

func (p *pool) connectionTo(address string) *connection {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.connections[address]
	if c != nil && c.idle() {
		c.close()
	}
	if c == nil || c.isClosed() {
		c = &connection{
			internal:    p.internal,
			established: make(chan struct{}),
			closed:      make(chan struct{}),
			outgoing:    make(chan Request, sendQueue),
			waiting:     make(map[uint32]chan Reply),
			lastReply:   time.Now(),
		}
		p.connections[address] = c
		go c.run(address)
	}
	return c
}

// connection is the caller's side of a TCP connection. Replies can arrive in any order.
type connection struct {
	internal    bool
	established chan struct{}
	closed      chan struct{}
	closeOnce   sync.Once
	outgoing    chan Request

	mu        sync.Mutex
	waiting   map[uint32]chan Reply
	free      []uint32 // Stream IDs that can be used again.
	streams   uint32   // The number of stream IDs that exist.
	lastReply time.Time
}

func (c *connection) run(address string) {
	defer c.close()
	socket, err := net.DialTimeout("tcp", address, dialTimeout)
	if err != nil {
		return
	}
	defer socket.Close()
	// Closing discards the unsent requests, which the kernel would otherwise retry for minutes.
	socket.(*net.TCPConn).SetLinger(0)
	close(c.established)
	go func() {
		defer c.close()
		writeMessages(socket, c.outgoing, c.closed)
	}()
	go func() {
		defer c.close()
		decoder := gob.NewDecoder(socket)
		for {
			var reply Reply
			if decoder.Decode(&reply) != nil {
				return
			}
			c.deliver(reply)
		}
	}()
	<-c.closed
}

func (c *connection) close() { c.closeOnce.Do(func() { close(c.closed) }) }

func (c *connection) isClosed() bool {
	select {
	case <-c.closed:
		return true
	default:
		return false
	}
}

func (c *connection) idle() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.waiting) == 0 && time.Since(c.lastReply) > callerIdleLimit
}

func (c *connection) call(ctx context.Context, request Request) (Reply, error) {
	if c.isClosed() || expired(ctx) {
		return Reply{}, fmt.Errorf("%w: the connection or the request has ended", errNotSent)
	}
	result := make(chan Reply, 1)
	request.Stream = c.openStream(result)
	select {
	case c.outgoing <- request:
	default:
		c.close()
		return Reply{}, fmt.Errorf("%w: the send queue is full", errNotSent)
	}
	select {
	case reply := <-result:
		return reply, nil
	case <-c.closed:
		return Reply{}, errClosed
	case <-ctx.Done():
		c.abandon(request.Stream, result)
		return Reply{}, ctx.Err()
	}
}

func (c *connection) openStream(result chan Reply) uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	var stream uint32
	if len(c.free) > 0 {
		stream, c.free = c.free[0], c.free[1:]
	} else {
		c.streams++
		stream = c.streams
	}
	c.waiting[stream] = result
	return stream
}

func (c *connection) freeStreamLocked(stream uint32) {
	delete(c.waiting, stream)
	c.free = append(c.free, stream)
}

func (c *connection) deliver(reply Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastReply = time.Now()
	if result, ok := c.waiting[reply.Stream]; ok {
		c.freeStreamLocked(reply.Stream)
		result <- reply
	}
}

// abandon handles a timeout. The stream ID stays in use until its late reply arrives.
func (c *connection) abandon(stream uint32, result chan Reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.internal && bugStreamIDReused.active() && c.waiting[stream] == result {
		c.freeStreamLocked(stream)
	}
	if time.Since(c.lastReply) > silenceLimit {
		c.close()
	}
}

// expired reports whether the deadline has passed. Unlike ctx.Err, it is also correct directly
// after the process was suspended, when the context's timer has not fired yet.
func expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// writeMessages sends messages until the socket fails or closed is closed.
func writeMessages[T any](socket net.Conn, messages <-chan T, closed <-chan struct{}) {
	buffer := bufio.NewWriter(socket)
	encoder := gob.NewEncoder(buffer)
	for {
		select {
		case message := <-messages:
			if encoder.Encode(&message) != nil || len(messages) == 0 && buffer.Flush() != nil {
				return
			}
		case <-closed:
			return
		}
	}
}

func acceptConnections(listener net.Listener, handle func(Request) Reply) {
	for {
		socket, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			log.Printf("cannot accept a connection: %v", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		go serveConnection(socket, handle)
	}
}

// serveConnection handles the requests of one connection concurrently.
func serveConnection(socket net.Conn, handle func(Request) Reply) {
	defer socket.Close()
	replies, closed := make(chan Reply, sendQueue), make(chan struct{})
	defer close(closed)
	go func() {
		defer socket.Close()
		writeMessages(socket, replies, closed)
	}()
	decoder := gob.NewDecoder(socket)
	for {
		var request Request
		socket.SetReadDeadline(time.Now().Add(serverIdleLimit))
		if decoder.Decode(&request) != nil {
			return
		}
		go func() {
			reply := handle(request)
			reply.Stream = request.Stream
			select {
			case replies <- reply:
			case <-closed:
			}
		}()
	}
}
