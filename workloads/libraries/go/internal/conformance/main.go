// A client for the conformance suite. It answers each request with the outcome that its key names.
package main

import (
	"errors"
	"fmt"

	"hearsay"
)

var released = make(chan struct{})

var outcomes = map[string]error{
	"failed":        fmt.Errorf("wrapped: %w", hearsay.Failed("why")),
	"not-sent":      hearsay.NotSent("why"),
	"precondition":  hearsay.ErrPreconditionFailed,
	"unsupported":   hearsay.ErrUnsupported,
	"indeterminate": hearsay.Indeterminate("why"),
	"corrupt":       hearsay.Corrupt("why"),
	"error":         errors.New("why"),
}

func main() {
	hearsay.Serve(func(r hearsay.Request) (any, error) {
		switch r.Key {
		case "bug":
			panic("why")
		case "wait":
			<-released
		case "release":
			close(released)
		case "versioned":
			return hearsay.Versioned{Value: r.Value, Version: 17}, nil
		case "fields":
			return []any{r.Level, r.ReadLevel, r.WriteLevel, r.Zone, r.Isolation, r.LeaseMs, r.PageRows, r.Statement, r.KeyNumber}, nil
		}
		fmt.Println("noise")
		return r.Value, outcomes[r.Key]
	})
}
