// Package failures has the kinds of error that the packages troupe and workflow share, and that applications do not see.
package failures

import "errors"

// ErrInfrastructure matches the error of a client's call that got no answer from the cluster or was refused for the
// moment. Such an error says nothing about the application's data.
var ErrInfrastructure = errors.New("the call got no final answer")

// UnusableState is the error of a handler that cannot work with its actor's state. The worker reports it like a state
// that it cannot decode, so the node keeps the message and tries other workers.
type UnusableState struct{ Reason string }

func (e *UnusableState) Error() string { return e.Reason }
