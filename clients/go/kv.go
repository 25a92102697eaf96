package troupe

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// Entry is a key with its value. A key is a string of any bytes.
type Entry struct {
	Key   string
	Value []byte
	// Version grows with every write of the key, and is never reused.
	Version uint64
	// TTL is the time that the key has left, or 0 if it does not expire.
	TTL   time.Duration
	Lease LeaseID
}

// WriteOption modifies a write. An option that does not apply to the write is ErrInvalidArgument.
type WriteOption func(*writeOptions)

type writeOptions struct {
	condition *kvv1.Condition
	ttl       time.Duration
	lease     LeaseID
	err       error
}

// WithTTL lets the key expire. Increment applies it only when it creates the key.
func WithTTL(ttl time.Duration) WriteOption {
	return func(o *writeOptions) {
		if o.ttl = ttl; ttl < 0 {
			o.err = Errorf(codes.InvalidArgument, "the TTL %v is negative; use 0 for none", ttl)
		}
	}
}

// WithLease deletes the key when the lease ends.
func WithLease(lease LeaseID) WriteOption { return func(o *writeOptions) { o.lease = lease } }

// IfAbsent requires that the key does not exist.
func IfAbsent() WriteOption {
	return withCondition(&kvv1.Condition{Kind: &kvv1.Condition_Exists{Exists: false}})
}

// IfExists requires that the key exists.
func IfExists() WriteOption {
	return withCondition(&kvv1.Condition{Kind: &kvv1.Condition_Exists{Exists: true}})
}

// IfVersion requires that the key has this version.
func IfVersion(version uint64) WriteOption {
	return withCondition(&kvv1.Condition{Kind: &kvv1.Condition_Version{Version: version}})
}

// IfValue requires that the key has this value.
func IfValue(value []byte) WriteOption {
	return withCondition(&kvv1.Condition{Kind: &kvv1.Condition_Value{Value: value}})
}

func withCondition(condition *kvv1.Condition) WriteOption {
	return func(o *writeOptions) {
		if o.condition != nil {
			o.err = Errorf(codes.InvalidArgument, "a write takes one condition; use Txn for several")
		}
		o.condition = condition
	}
}

type optionSet int

const (
	takesCondition optionSet = 1 << iota
	takesTTL
	takesLease
)

func collectOptions(write string, allowed optionSet, options []WriteOption) (o writeOptions, err error) {
	for _, option := range options {
		option(&o)
	}
	switch {
	case o.condition != nil && allowed&takesCondition == 0:
		return o, Errorf(codes.InvalidArgument, "%s takes no condition; use the comparisons of a Txn", write)
	case o.ttl != 0 && allowed&takesTTL == 0:
		return o, Errorf(codes.InvalidArgument, "%s takes no TTL; leave it out", write)
	case o.lease != 0 && allowed&takesLease == 0:
		return o, Errorf(codes.InvalidArgument, "%s takes no lease; leave it out", write)
	}
	return o, o.err
}

// Get is a linearizable read. A missing key is ErrNotFound.
func (c *Client) Get(ctx context.Context, key string) (Entry, error) {
	request := &kvv1.GetRequest{Key: []byte(key)}
	answer, err := c.callKV(ctx, key, &kvCall{Request: &kvv1.SessionRequest_Call_Get{Get: request}}, nil)
	if err != nil {
		return Entry{}, err
	}
	got := answer.GetGet()
	return Entry{key, got.GetValue(), got.GetVersion(), fromMillis(got.GetTtlMs()), LeaseID(got.GetLease())}, nil
}

// GetMany reads up to 1,000 keys at one point in time. It returns an entry for each, in their order, or nil if it is
// missing. It does not report leases.
func (c *Client) GetMany(ctx context.Context, keys ...string) ([]*Entry, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	results, err := c.readKeys(ctx, keys, true)
	if err != nil {
		return nil, err
	}
	entries := make([]*Entry, len(keys))
	for i, r := range results {
		if r.Exists {
			entry := entryOf(keys[i], r)
			entries[i] = &entry
		}
	}
	return entries, nil
}

// Set writes a key and returns its new version. A condition that does not hold is ErrConditionFailed.
func (c *Client) Set(ctx context.Context, key string, value []byte, options ...WriteOption) (uint64, error) {
	o, err := collectOptions("Set", takesCondition|takesTTL|takesLease, options)
	if err != nil {
		return 0, err
	}
	request := &kvv1.SetRequest{
		Key: []byte(key), Value: value, Condition: o.condition, TtlMs: millis(o.ttl), Lease: uint64(o.lease),
	}
	answer, err := c.callKV(ctx, key, &kvCall{Request: &kvv1.SessionRequest_Call_Set{Set: request}}, &request.RequestId)
	return answer.GetSet().GetVersion(), err
}

// Delete removes a key and reports whether it existed. It takes a condition.
func (c *Client) Delete(ctx context.Context, key string, options ...WriteOption) (bool, error) {
	o, err := collectOptions("Delete", takesCondition, options)
	if err != nil {
		return false, err
	}
	request := &kvv1.DeleteRequest{Key: []byte(key), Condition: o.condition}
	answer, err := c.callKV(ctx, key, &kvCall{Request: &kvv1.SessionRequest_Call_Delete{Delete: request}}, &request.RequestId)
	return answer.GetDelete().GetDeleted(), err
}

// Increment adds to a key that holds a decimal number, and returns the sum. A missing key counts as 0.
func (c *Client) Increment(ctx context.Context, key string, by int64, options ...WriteOption) (int64, error) {
	o, err := collectOptions("Increment", takesTTL, options)
	if err != nil {
		return 0, err
	}
	request := &kvv1.IncrementRequest{Key: []byte(key), By: by, TtlMs: millis(o.ttl)}
	call := &kvCall{Request: &kvv1.SessionRequest_Call_Increment{Increment: request}}
	answer, err := c.callKV(ctx, key, call, &request.RequestId)
	return answer.GetIncrement().GetValue(), err
}

// SetTTL changes when a key expires, and returns its new version. A TTL of 0 means never.
func (c *Client) SetTTL(ctx context.Context, key string, ttl time.Duration) (uint64, error) {
	if _, err := collectOptions("SetTTL", takesTTL, []WriteOption{WithTTL(ttl)}); err != nil {
		return 0, err
	}
	request := &kvv1.SetTtlRequest{Key: []byte(key), TtlMs: millis(ttl)}
	answer, err := c.callKV(ctx, key, &kvCall{Request: &kvv1.SessionRequest_Call_SetTtl{SetTtl: request}}, &request.RequestId)
	return answer.GetSetTtl().GetVersion(), err
}
