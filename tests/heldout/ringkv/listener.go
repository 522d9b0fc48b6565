package main

import (
	"encoding/gob"
	"log"
	"net"
	"sync"
	"time"
)

const responseTimeout = 10 * time.Second

// serve accepts connections, and handles each request in its own goroutine.
func serve(listener net.Listener, handle func(Request) Response) {
	for {
		socket, err := listener.Accept()
		if err != nil {
			log.Printf("cannot accept a connection: %v", err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		go serveConn(socket, handle)
	}
}

func serveConn(socket net.Conn, handle func(Request) Response) {
	defer socket.Close()
	decoder, encoder := gob.NewDecoder(socket), gob.NewEncoder(socket)
	var sending sync.Mutex
	for {
		var request Request
		if decoder.Decode(&request) != nil {
			return
		}
		go func() {
			response := handle(request)
			response.ID = request.ID
			sending.Lock()
			defer sending.Unlock()
			socket.SetWriteDeadline(time.Now().Add(responseTimeout))
			if encoder.Encode(&response) != nil {
				socket.Close()
			}
		}()
	}
}
