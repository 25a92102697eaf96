// Package failures has the kinds of error that the packages troupe and workflow share, and that applications do not see.
package failures

import "errors"

// ErrInfrastructure matches the error of a client's call that got no answer from the cluster or was refused for the
// moment. Such an error says nothing about the application's data.
var ErrInfrastructure = errors.New("the call got no final answer")

// Mismatch says that a workflow's function does not fit its run's history. The worker reports it like a state that it
// cannot decode, so the node tries other workers.
type Mismatch struct{ Reason string }

func (e *Mismatch) Error() string { return e.Reason }

// Undecodable says that an argument does not fit this worker's handler, or an input its function. It may fit another's.
type Undecodable struct{ Reason string }

func (e *Undecodable) Error() string { return e.Reason }
