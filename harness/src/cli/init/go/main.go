// The client translates Hearsay's operations into requests to server.py.
package main

import (
	"bufio"
	"encoding/json"
	"net"
	"time"

	"hearsay"
)

func main() { hearsay.Serve(handle) }

// handle sends one operation to the node that Hearsay chose. A plain error leaves a write indeterminate.
func handle(request hearsay.Request) (any, error) {
	if request.Data != "register" || (request.Op != "read" && request.Op != "write") {
		return nil, hearsay.ErrUnsupported
	}
	connection, err := net.DialTimeout("tcp", net.JoinHostPort(request.Address, "7000"), time.Second)
	if err != nil {
		return nil, hearsay.NotSent(err)
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(time.Second))
	if err := json.NewEncoder(connection).Encode([]any{request.Op, request.Key, request.Value}); err != nil {
		return nil, err
	}
	reply, err := bufio.NewReader(connection).ReadBytes('\n')
	return json.RawMessage(reply), err
}
