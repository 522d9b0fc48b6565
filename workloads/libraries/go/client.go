// Package hearsay writes Hearsay clients, and runs Hearsay campaigns from tests.
//
// A client program passes a function to [Serve]. A test calls [Run].
// See docs/reference/libraries.md in Hearsay's repository.
package hearsay

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"sync"
)

// A Request is an operation that Hearsay asks the client to perform on one node.
// The client protocol defines the fields.
type Request struct {
	ID         uint64          `json:"id"`
	Client     uint64          `json:"client"`
	Data       string          `json:"data"`
	Op         string          `json:"op"`
	Key        string          `json:"key"`
	Value      json.RawMessage `json:"value"`
	Node       string          `json:"node"`
	Address    string          `json:"address"`
	Zone       string          `json:"zone"`
	Level      string          `json:"level"`
	ReadLevel  string          `json:"read_level"`
	WriteLevel string          `json:"write_level"`
	Isolation  string          `json:"isolation"`
	LeaseMs    uint64          `json:"lease_ms"`
	PageRows   uint64          `json:"page_rows"`
	Statement  string          `json:"statement"`
	KeyNumber  uint32          `json:"key_number"`
}

// Versioned is the result of an operation, with the version that it read or wrote.
type Versioned struct {
	Value   any
	Version uint64
}

// A Handler performs one operation. Its result is encoded as JSON, and a [json.RawMessage]
// that is not JSON is a corrupt reply. An error that does not wrap one from this package
// makes a write indeterminate.
type Handler func(Request) (any, error)

// An outcome is an error that says what became of an operation.
type outcome struct {
	field  string
	reason string
}

func (o *outcome) Error() string { return o.reason }

var (
	// ErrUnsupported says that the client does not implement the operation.
	ErrUnsupported error = &outcome{"fail", "unsupported"}
	// ErrPreconditionFailed says that a cas found another value.
	ErrPreconditionFailed error = &outcome{"fail", "precondition-failed"}
)

// Failed says that the operation did not take effect and never will.
func Failed(reason any) error { return &outcome{"fail", fmt.Sprint(reason)} }

// NotSent says that the request reached no server.
func NotSent(reason any) error { return &outcome{"fail", fmt.Sprint("not-sent: ", reason)} }

// Indeterminate says that the operation may have taken effect, or may do so later.
func Indeterminate(reason any) error { return &outcome{"unknown", fmt.Sprint(reason)} }

// Corrupt says that the server answered successfully, but with a value that no client wrote.
func Corrupt(value string) error { return &outcome{"corrupt", value} }

// Serve answers requests concurrently until standard input is closed, and then exits.
// Whatever the program prints to [os.Stdout] from now on goes to standard error.
func Serve(handle Handler) {
	responses := os.Stdout
	os.Stdout = os.Stderr
	var lock sync.Mutex
	requests := json.NewDecoder(os.Stdin)
	for {
		var request Request
		if err := requests.Decode(&request); err == io.EOF {
			os.Exit(0)
		} else if err != nil {
			log.Fatal("cannot read a request: ", err)
		}
		go func() {
			response := respond(handle, request)
			lock.Lock()
			defer lock.Unlock()
			if err := json.NewEncoder(responses).Encode(response); err != nil {
				log.Fatal("cannot write a response: ", err)
			}
		}()
	}
}

func respond(handle Handler, request Request) map[string]any {
	response := map[string]any{"id": request.ID}
	err := perform(handle, request, response)
	if known, ok := errors.AsType[*outcome](err); ok {
		response[known.field] = known.reason
	} else if err != nil {
		// A read has no effect, so a read without a result has failed.
		field := "unknown"
		if request.Op == "read" || request.Op == "read-local" || request.Op == "scan" {
			field = "fail"
		}
		response[field] = err.Error()
	}
	return response
}

// perform runs the handler, and adds its result to the response.
func perform(handle Handler, request Request, response map[string]any) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			log.Printf("panic: %v\n%s", cause, debug.Stack())
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	result, err := handle(request)
	if err != nil {
		return err
	}
	if versioned, ok := result.(Versioned); ok {
		result = versioned.Value
		response["version"] = versioned.Version
	}
	if raw, ok := result.(json.RawMessage); ok && raw != nil && !json.Valid(raw) {
		return Corrupt(string(raw))
	}
	encoded, err := json.Marshal(result)
	if err == nil {
		response["ok"] = json.RawMessage(encoded)
	}
	return err
}
