package troupe

import (
	"encoding/json"
	"errors"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"
)

// Outcome is the argument of the method that gets the result of a request. Turn.Sender is the requested actor.
// Such a method is always Internal, so that no client can make up a result.
type Outcome[Context, Reply any] struct {
	// Context is the value that was given with the request.
	Context Context
	Reply   Reply
	// Err is nil, or an *Error with the failure's code. It matches ErrApplication, or with TimedOut ErrUnknownOutcome.
	Err error
}

// TimedOut reports that the timeout of RequestWithin has passed. The target may still commit.
func (o Outcome[Context, Reply]) TimedOut() bool { return errors.Is(o.Err, ErrUnknownOutcome) }

func (Outcome[Context, Reply]) markOutcome() {}

func isOutcome[Arg any]() bool {
	_, marked := any(*new(Arg)).(interface{ markOutcome() })
	return marked
}

// UnmarshalJSON reads the form in which a node delivers an outcome.
func (o *Outcome[Context, Reply]) UnmarshalJSON(text []byte) error {
	var wire struct {
		Context, Reply json.RawMessage
		Error          *struct{ Code, Message string }
		TimedOut       bool `json:"timed_out"`
	}
	if err := json.Unmarshal(text, &wire); err != nil {
		return err
	}
	*o = Outcome[Context, Reply]{}
	if err := decodeJSON("context", string(wire.Context), targetOf(&o.Context)); err != nil {
		return err
	}
	if wire.Error == nil {
		return decodeJSON("reply", string(wire.Reply), targetOf(&o.Reply))
	}
	failure := &Error{Code: codes.Code(code.Code_value[wire.Error.Code]), Message: wire.Error.Message, fromHandler: true}
	if failure.Code == codes.OK {
		failure.Code = codes.Unknown
	}
	failure.OutcomeUnknown = wire.TimedOut
	o.Err = failure
	return nil
}
