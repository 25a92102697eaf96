package troupe

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	maxParallelLargeReads = 8
	maxKeyBytes           = 4096
	maxValueBytes         = 1 << 20
)

// ReadResult is what BatchGet has found for one key.
type ReadResult struct {
	Entry
	// Err is ErrNotFound for a missing key.
	Err error
}

// BatchGet reads up to 1,000 keys, each by itself as Get does, and returns their results in order. Unlike GetMany, it
// has no limit on the values' total size. It does not report leases.
func (c *Client) BatchGet(ctx context.Context, keys ...string) ([]ReadResult, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithDeadline(ctx, c.deadline(ctx))
	defer cancel()
	found, err := c.readKeys(ctx, keys, false)
	if err != nil {
		return nil, err
	}
	results := make([]ReadResult, len(keys))
	var reads sync.WaitGroup
	slots := make(chan struct{}, maxParallelLargeReads)
	for i, r := range found {
		switch {
		case !r.Exists:
			results[i] = ReadResult{Entry{Key: keys[i]}, &Error{
				Code: codes.NotFound, Message: "the key does not exist", Key: &KeyState{},
			}}
		case !r.ValueLeftOut:
			results[i].Entry = entryOf(keys[i], r)
		default:
			slots <- struct{}{}
			reads.Go(func() {
				defer func() { <-slots }()
				entry, err := c.Get(ctx, keys[i])
				entry.Key, entry.Lease = keys[i], 0
				results[i] = ReadResult{entry, err}
			})
		}
	}
	reads.Wait()
	return results, nil
}

// checkBatchKey names the index, which a node's refusal of the whole batch does not.
func checkBatchKey(list string, index, size int) error {
	if size == 0 || size > maxKeyBytes {
		return Errorf(codes.InvalidArgument, "%s[%d]: the key has %d bytes; use 1 to %d", list, index, size, maxKeyBytes)
	}
	return nil
}

// readKeys gives one result for each key.
func (c *Client) readKeys(ctx context.Context, keys []string, atomic bool) ([]*kvv1.KeyResult, error) {
	request := &kvv1.BatchGetRequest{Atomic: atomic}
	for i, key := range keys {
		if err := checkBatchKey("keys", i, len(key)); err != nil {
			return nil, err
		}
		request.Keys = append(request.Keys, []byte(key))
	}
	answer, err := c.callKV(ctx, keys[0], &kvCall{Request: &kvv1.SessionRequest_Call_BatchGet{BatchGet: request}}, nil)
	if err != nil {
		return nil, err
	}
	results := answer.GetBatchGet().GetResults()
	if len(results) != len(keys) {
		return nil, Errorf(codes.Internal, "the node gave %d results for %d keys", len(results), len(keys))
	}
	return results, nil
}

func entryOf(key string, r *kvv1.KeyResult) Entry {
	return Entry{Key: key, Value: r.Value, Version: r.Version, TTL: fromMillis(r.TtlMs)}
}

// Write is a part of a BatchWrite.
type Write struct {
	wire *kvv1.BatchWriteRequest_Write
	err  error
}

// WriteSet writes a key. It takes a condition and WithTTL.
func WriteSet(key string, value []byte, options ...WriteOption) Write {
	o, err := collectOptions("WriteSet", takesCondition|takesTTL, options)
	if value == nil {
		value = []byte{} // An absent value would delete the key.
	}
	return Write{&kvv1.BatchWriteRequest_Write{
		Key: []byte(key), Value: value, Condition: o.condition, TtlMs: millis(o.ttl),
	}, err}
}

// WriteDelete removes a key, if it exists. It takes a condition.
func WriteDelete(key string, options ...WriteOption) Write {
	o, err := collectOptions("WriteDelete", takesCondition, options)
	return Write{&kvv1.BatchWriteRequest_Write{Key: []byte(key), Condition: o.condition}, err}
}

func (w Write) check(index int) error {
	if w.err != nil {
		return Errorf(codes.InvalidArgument, "writes[%d]: %s", index, classify(w.err).Message)
	}
	if size := len(w.wire.GetValue()); size > maxValueBytes {
		return Errorf(codes.InvalidArgument, "writes[%d]: the value has %d bytes; at most %d are allowed",
			index, size, maxValueBytes)
	}
	return checkBatchKey("writes", index, len(w.wire.GetKey()))
}

// WriteResult is the result of a Write.
type WriteResult struct {
	// Version is the key's new version, or 0 after WriteDelete.
	Version uint64
	// Err is the error that Set or Delete would return.
	Err error
}

// BatchWrite makes up to 1,000 writes with up to 2 MiB, each by itself, and returns their results in order. Some may
// fail while others succeed; use Txn for all or none.
func (c *Client) BatchWrite(ctx context.Context, writes ...Write) ([]WriteResult, error) {
	if len(writes) == 0 {
		return nil, nil
	}
	for i, write := range writes {
		if err := write.check(i); err != nil {
			return nil, err
		}
	}
	request := &kvv1.BatchWriteRequest{NotAtomic: true}
	call := &kvCall{Request: &kvv1.SessionRequest_Call_BatchWrite{BatchWrite: request}}
	batch := &batchResults{results: make([]WriteResult, len(writes)), decided: make([]bool, len(writes))}
	// Under a new ID, a shard would apply a decided write again, so those are left out.
	setID := func(id *kvv1.RequestId) {
		request.RequestId, request.Writes, batch.sent = id, nil, nil
		for i, write := range writes {
			if !batch.decided[i] {
				request.Writes, batch.sent = append(request.Writes, write.wire), append(batch.sent, i)
			}
		}
	}
	_, err := c.callCheckedKV(ctx, string(writes[0].wire.GetKey()), call, setID, batch.collect)
	if err != nil && !slices.Contains(batch.decided, true) {
		return nil, err
	}
	for i, decided := range batch.decided {
		if !decided {
			batch.results[i].Err = err
		}
	}
	return batch.results, nil
}

// batchResults gathers the outcomes of a BatchWrite over its attempts.
type batchResults struct {
	results []WriteResult
	decided []bool
	// The indexes of the writes in the current request.
	sent []int
}

// collect fails while a shard has not decided, so that the batch is retried. The other shards recognize its request ID.
// Once only writes remain for which that ID was refused, it fails with the refusal.
func (b *batchResults) collect(answer *kvAnswer) error {
	outcomes := answer.GetBatchWrite().GetOutcomes()
	if len(outcomes) != len(b.sent) {
		failure := newError(codes.Internal, "the node gave %d results for %d writes", len(outcomes), len(b.sent))
		failure.OutcomeUnknown = true
		return failure
	}
	var open, refusal error
	for position, outcome := range outcomes {
		i := b.sent[position]
		if b.decided[i] {
			continue
		}
		failure := &Error{Code: codes.Code(outcome.Code), Message: outcome.Message}
		switch failure.Code {
		case codes.OK:
			b.results[i].Version, b.decided[i] = outcome.Version, true
		case codes.Unavailable, codes.ResourceExhausted:
			failure.progress, failure.transient = refused, true
			open = cmp.Or[error](open, failure)
		case codes.DeadlineExceeded, codes.Unknown, codes.Canceled:
			failure.progress, failure.transient = unanswered, true
			open = failure
		case codes.AlreadyExists:
			failure.progress, failure.idInUse = refused, true
			refusal = failure
		default:
			failure.OutcomeUnknown = failure.Code == codes.Internal
			if state := outcome.State; state != nil {
				failure.Key = &KeyState{Exists: state.Exists, Version: state.Version, Value: state.Value}
			}
			b.results[i].Err, b.decided[i] = failure, true
		}
	}
	return cmp.Or(open, refusal)
}

// DeletePrefix removes the keys with a prefix, which must not be empty, and returns their number. It is not atomic, and
// spares keys that are written meanwhile. Config.Timeout applies to each step of up to 1,000 keys. A step that had to be
// retried may be missing from the number, which is also returned with an error.
func (c *Client) DeletePrefix(ctx context.Context, prefix string) (uint64, error) {
	if prefix == "" {
		return 0, Errorf(codes.InvalidArgument, "the prefix is empty; to delete all keys, use DeleteAllKeys")
	}
	return c.deleteRange(ctx, &kvv1.DeleteRangeRequest{Prefix: []byte(prefix)})
}

// DeleteAllKeys is DeletePrefix for every key of the cluster.
func (c *Client) DeleteAllKeys(ctx context.Context) (uint64, error) {
	return c.deleteRange(ctx, &kvv1.DeleteRangeRequest{AllKeys: true})
}

func (c *Client) deleteRange(ctx context.Context, request *kvv1.DeleteRangeRequest) (deleted uint64, _ error) {
	// The first step only fixes the starting point.
	for policy := readOnly; ; policy = atLeastOnce {
		response, err := unary(ctx, c, policy, kvv1.NewKvServiceClient, kvv1.KvServiceClient.DeleteRange, request)
		if err != nil {
			failure := *classify(err)
			failure.OutcomeUnknown = failure.OutcomeUnknown || deleted > 0
			return deleted, &failure
		}
		deleted += response.Deleted
		if request.Token = response.NextToken; request.Token == "" {
			return deleted, nil
		}
	}
}
