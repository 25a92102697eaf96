package troupe

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

type (
	stateStub      = messagingv1.StatePoolServiceClient
	stateOperation = messagingv1.UpdateStateRequest_Operation
)

var newStateStub = messagingv1.NewStatePoolServiceClient

// StatePool is a named, durable JSON object. Calls to one that does not exist are ErrNotFound.
type StatePool struct {
	client *Client
	name   string
}

// StatePool names a pool, without calling the cluster.
func (c *Client) StatePool(name string) StatePool { return StatePool{c, name} }

// Path is a list of object keys. An empty one is the whole document.
type Path []string

func (p Path) name() string { return strings.Join(append([]string{"state"}, p...), ".") }

// StateValue is the value at a path.
type StateValue struct {
	// Version is the pool's, and grows with each update.
	Version uint64
	// JSON is nil if there is no value at the path.
	JSON json.RawMessage
}

// Decode leaves target as it is if there is no value.
func (v StateValue) Decode(target any) error { return decodeJSON("value", string(v.JSON), target) }

func stateValueOf(wire *messagingv1.StateValue) StateValue {
	if wire.GetJson() == "" {
		return StateValue{Version: wire.GetVersion()}
	}
	return StateValue{wire.Version, json.RawMessage(wire.Json)}
}

// Create leaves an existing pool as it is, and then returns false. initial must encode as an object, or be nil. A quota
// of 0 means 512 KiB. The limit is 64 MiB.
func (p StatePool) Create(ctx context.Context, initial any, quotaBytes uint64) (bool, error) {
	text, err := encodeOptional("initial", initial)
	if err != nil {
		return false, err
	}
	response, err := unaryWrite(ctx, p.client, newStateStub, stateStub.CreateStatePool,
		func(id requestID) *messagingv1.CreateStatePoolRequest {
			return &messagingv1.CreateStatePoolRequest{
				Pool: p.name, InitialJson: text, QuotaBytes: quotaBytes, RequestId: id.forActor(),
			}
		})
	return response.GetCreated(), err
}

// SetQuota returns the new quota, for which 0 means 512 KiB. One below the document's size is ErrOutOfRange.
func (p StatePool) SetQuota(ctx context.Context, quotaBytes uint64) (uint64, error) {
	response, err := unaryWrite(ctx, p.client, newStateStub, stateStub.SetStatePoolQuota,
		func(id requestID) *messagingv1.SetStatePoolQuotaRequest {
			return &messagingv1.SetStatePoolQuotaRequest{Pool: p.name, QuotaBytes: quotaBytes, RequestId: id.forActor()}
		})
	return response.GetQuotaBytes(), err
}

// Delete reports whether the pool existed.
func (p StatePool) Delete(ctx context.Context) (bool, error) {
	response, err := unaryWrite(ctx, p.client, newStateStub, stateStub.DeleteStatePool,
		func(id requestID) *messagingv1.DeleteStatePoolRequest {
			return &messagingv1.DeleteStatePoolRequest{Pool: p.name, RequestId: id.forActor()}
		})
	return response.GetDeleted(), err
}

// Get is a linearizable read. A value of more than 2 MiB is ErrOutOfRange.
func (p StatePool) Get(ctx context.Context, path Path) (StateValue, error) {
	response, err := unary(ctx, p.client, readOnly, newStateStub, stateStub.GetState,
		&messagingv1.GetStateRequest{Pool: p.name, Path: path})
	return stateValueOf(response), err
}

// Keys yields the keys of the object at a path, whatever its size. It reads them in pages, and yields each key that
// exists throughout once. A missing path has no keys, and another kind of value is ErrConditionFailed. An error ends
// the sequence.
func (p StatePool) Keys(ctx context.Context, path Path) iter.Seq2[string, error] {
	path = slices.Clone(path)
	return paged(ctx, func(token string) ([]string, string, error) {
		page, err := unary(ctx, p.client, readOnly, newStateStub, stateStub.ListStateKeys,
			&messagingv1.ListStateKeysRequest{Pool: p.name, Path: path, PageToken: token})
		return page.GetKeys(), page.GetNextPageToken(), err
	})
}

// StateOp is an operation of StatePool.Update.
type StateOp struct {
	wire *stateOperation
	err  error
}

// SetPath stores a value, and creates missing objects on the way.
func SetPath(path Path, value any) StateOp {
	text, err := encodeJSON(path.name(), value)
	return StateOp{&stateOperation{Path: path, Kind: &messagingv1.UpdateStateRequest_Operation_SetJson{SetJson: text}}, err}
}

// RemovePath removes a value.
func RemovePath(path Path) StateOp {
	return StateOp{wire: &stateOperation{Path: path, Kind: &messagingv1.UpdateStateRequest_Operation_Remove{Remove: true}}}
}

// AddPath adds to a number. A missing one counts as 0.
func AddPath[N ~int | ~int64 | ~float64 | json.Number](path Path, by N) StateOp {
	text, err := encodeJSON(path.name(), by)
	return StateOp{&stateOperation{Path: path, Kind: &messagingv1.UpdateStateRequest_Operation_AddJson{AddJson: text}}, err}
}

// StateUpdate is the result of StatePool.Update.
type StateUpdate struct {
	Version uint64
	// Sums has an element for each operation, which is empty except for AddPath.
	Sums []json.Number
}

// Update applies all operations in order, or none. Exceeding the quota is ErrOutOfRange.
func (p StatePool) Update(ctx context.Context, ops ...StateOp) (StateUpdate, error) {
	return p.UpdateIf(ctx, 0, ops...)
}

// UpdateIf is an Update that fails with ErrConditionFailed unless the pool has this version. 0 matches any.
func (p StatePool) UpdateIf(ctx context.Context, version uint64, ops ...StateOp) (StateUpdate, error) {
	request := &messagingv1.UpdateStateRequest{Pool: p.name, IfVersion: version}
	for _, op := range ops {
		if op.err != nil {
			return StateUpdate{}, op.err
		}
		request.Operations = append(request.Operations, op.wire)
	}
	response, err := unaryWrite(ctx, p.client, newStateStub, stateStub.UpdateState,
		func(id requestID) *messagingv1.UpdateStateRequest {
			request.RequestId = id.forActor()
			return request
		})
	update := StateUpdate{Version: response.GetVersion()}
	for _, sum := range response.GetSumsJson() {
		update.Sums = append(update.Sums, json.Number(sum))
	}
	return update, err
}

// Watch delivers the value at a path, and again when it has changed. It may skip to the latest value. It ends with
// ErrNotFound when the pool is deleted, and with ErrOutOfRange when the value exceeds 2 MiB.
func (p StatePool) Watch(ctx context.Context, path Path) (*Stream[StateValue], error) {
	request := &messagingv1.GetStateRequest{Pool: p.name, Path: slices.Clone(path)}
	var last *messagingv1.StateValue
	return openStream(ctx, p.client, func(l *link, emit func(StateValue) error) error {
		stream, err := newStateStub(l.node.conn).WatchState(l.ctx, request)
		if err != nil {
			return encodingError(err)
		}
		for {
			value, err := receive(l, stream.Recv)
			if err != nil {
				return err
			}
			if value.Version == 0 {
				continue // a heartbeat
			}
			l.established()
			// A new link begins with the current value, which the caller may have.
			if last != nil && last.Json == value.Json {
				continue
			}
			if err := emit(stateValueOf(value)); err != nil {
				return err
			}
			last = value
		}
	})
}
