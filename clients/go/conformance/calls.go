package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

func (d *driver) dispatch(ctx context.Context, c command) (object, error) {
	client := d.client.Load()
	switch c.Op {
	case "connect":
		return d.connect(c)
	case "close":
		return nil, handle[stream](d, c.Stream).close(ctx)
	case "drain":
		return nil, handle[stream](d, c.Stream).drain(ctx)
	case "cursor":
		return object{"cursor": handle[stream](d, c.Stream).cursor()}, nil
	case "get", "set", "delete", "increment", "list", "txn":
		return callKV(ctx, client, c)
	case "await_events":
		d.recording.Load().awaitEvents(c.Stream, c.Count)
		return nil, nil
	case "tally":
		return tally(ctx, client, c)
	case "get_many":
		return getMany(ctx, client, c)
	case "batch_get":
		return batchGet(ctx, client, c)
	case "batch_write":
		return batchWrite(ctx, client, c)
	case "delete_range":
		deleted, err := client.DeletePrefix(ctx, c.prefix())
		return object{"deleted": fmt.Sprint(deleted)}, err
	case "scan":
		options := troupe.ScanOptions{
			From: string(c.FromKey), To: string(c.ToKey), Reverse: c.Reverse, Snapshot: c.Snapshot,
		}
		next, stop := iter.Pull2(client.Scan(context.Background(), c.prefix(), options))
		d.handles.Store(c.ID, stream{next: next, close: func(context.Context) error { stop(); return nil }})
		return nil, nil
	case "next":
		return takeEntries(handle[stream](d, c.Stream).next, c.Count)
	case "grant":
		lease, err := client.Grant(ctx, c.ttl())
		if err != nil {
			return nil, err
		}
		d.handles.Store(uint64(lease.ID), lease)
		return object{"lease": fmt.Sprint(uint64(lease.ID))}, nil
	case "revoke":
		return nil, handle[*troupe.Lease](d, c.Lease).Revoke(ctx)
	case "lock":
		return d.lock(ctx, client, c)
	case "held":
		held := handle[*troupe.Lock](d, c.Name).Context()
		if c.Wait {
			select {
			case <-held.Done():
			case <-ctx.Done():
			}
		}
		return object{"held": held.Err() == nil}, nil
	case "unlock":
		return nil, handle[*troupe.Lock](d, c.Name).Unlock(ctx)
	case "ask":
		var reply json.RawMessage
		err := client.Ask(ctx, c.Actor, c.Method, optional(c.Arg), &reply, troupe.WithIdempotencyKey(c.IdempotencyKey))
		return object{"reply": reply}, err
	case "exchange":
		var reply values
		err := client.Ask(ctx, c.Actor, "exchange", ownValues, &reply)
		return reply.summary(), err
	case "tell":
		return nil, client.Tell(ctx, c.Actor, c.Method, optional(c.Arg))
	case "status", "wait_idle", "actor_delete", "actor_list", "dead_letters", "replay":
		return manageActors(ctx, client, c)
	case "flow_start", "flow_signal", "flow_cancel", "flow_retry", "flow_result", "flow_status", "flow_list":
		return callWorkflow(ctx, client, c)
	case "publish":
		return nil, publish(ctx, client, c)
	case "publish_acked":
		result, err := client.PublishAcked(ctx, troupe.Message{Topic: c.Topic, Data: c.Data.bytes},
			troupe.AckOptions{MaxAttempts: c.MaxAttempts})
		return object{"acknowledged": result.Acknowledged, "attempts": result.Attempts}, err
	case "submit":
		return submit(ctx, client, c)
	case "topic_create", "topic_update", "topic_delete", "append", "fetch", "commit", "take", "feed", "feeds":
		return callTopic(ctx, client.DurableTopic(c.Topic), c)
	case "state_create", "state_quota", "state_delete", "state_get", "state_keys", "state_update":
		return callState(ctx, client.StatePool(c.Pool), c)
	case "watch", "subscribe", "state_watch", "consume", "observe", "host", "flow_host", "work":
		return nil, d.openStream(client, c)
	}
	return nil, troupe.Errorf(codes.Unimplemented, "unknown operation %q", c.Op)
}

func (d *driver) lock(ctx context.Context, client *troupe.Client, c command) (_ object, err error) {
	var lock *troupe.Lock
	if c.Lease != 0 {
		lock, err = handle[*troupe.Lease](d, c.Lease).Campaign(ctx, c.Name, c.value())
	} else {
		lock, err = client.Campaign(ctx, c.Name, c.value(), c.ttl())
	}
	if err != nil {
		return nil, err
	}
	d.handles.Store(c.Name, lock)
	return object{"token": fmt.Sprint(lock.Token), "key": []byte(lock.Key)}, nil
}

func (c command) writeOptions() []troupe.WriteOption {
	options := []troupe.WriteOption{troupe.WithTTL(c.ttl()), troupe.WithLease(troupe.LeaseID(c.Lease))}
	if c.IfVersion != nil {
		options = append(options, troupe.IfVersion(*c.IfVersion))
	}
	if c.IfAbsent {
		options = append(options, troupe.IfAbsent())
	}
	return options
}

func callKV(ctx context.Context, client *troupe.Client, c command) (object, error) {
	options := c.writeOptions()
	switch c.Op {
	case "get":
		entry, err := client.Get(ctx, c.key())
		if errors.Is(err, troupe.ErrNotFound) {
			return object{"found": false}, nil
		}
		return object{"found": true, "value": bytesOf(entry.Value), "version": fmt.Sprint(entry.Version)}, err
	case "set":
		version, err := client.Set(ctx, c.key(), c.value(), options...)
		return object{"version": fmt.Sprint(version)}, err
	case "delete":
		deleted, err := client.Delete(ctx, c.key(), options...)
		return object{"deleted": deleted}, err
	case "increment":
		sum, err := client.Increment(ctx, c.key(), c.By)
		return object{"value": fmt.Sprint(sum)}, err
	case "list":
		options := troupe.ListOptions{From: string(c.FromKey), To: string(c.ToKey), Reverse: c.Reverse}
		next, stop := iter.Pull2(client.List(ctx, c.prefix(), options))
		defer stop()
		return takeEntries(next, 0)
	}
	return txn(ctx, client, c)
}

// takeEntries takes all if count is 0.
func takeEntries(next func() (troupe.Entry, error, bool), count int) (object, error) {
	entries := []object{}
	for count == 0 || len(entries) < count {
		entry, err, ok := next()
		if err != nil {
			return nil, err
		}
		if !ok {
			break
		}
		entries = append(entries, describeEntry(&entry))
	}
	return object{"entries": entries}, nil
}

func (c command) keys() (keys []string) {
	for _, key := range c.Keys {
		keys = append(keys, string(key))
	}
	return keys
}

func batchGet(ctx context.Context, client *troupe.Client, c command) (object, error) {
	results, err := client.BatchGet(ctx, c.keys()...)
	entries := []object{}
	for _, r := range results {
		switch {
		case r.Err == nil:
			entries = append(entries, describeEntry(&r.Entry))
		case errors.Is(r.Err, troupe.ErrNotFound):
			entries = append(entries, object{"found": false})
		default:
			entries = append(entries, object{"error": describe(r.Err)})
		}
	}
	return object{"entries": entries}, err
}

func batchWrite(ctx context.Context, client *troupe.Client, c command) (object, error) {
	var writes []troupe.Write
	for _, w := range c.Writes {
		if w.Value.json == nil {
			writes = append(writes, troupe.WriteDelete(w.key(), w.writeOptions()...))
		} else {
			writes = append(writes, troupe.WriteSet(w.key(), w.value(), w.writeOptions()...))
		}
	}
	written, err := client.BatchWrite(ctx, writes...)
	results := []object{}
	for _, r := range written {
		switch {
		case r.Err != nil:
			results = append(results, object{"error": describe(r.Err)})
		case r.Version == 0:
			results = append(results, object{"deleted": true})
		default:
			results = append(results, object{"version": fmt.Sprint(r.Version)})
		}
	}
	return object{"results": results}, err
}

func getMany(ctx context.Context, client *troupe.Client, c command) (object, error) {
	found, err := client.GetMany(ctx, c.keys()...)
	entries := []object{}
	for _, entry := range found {
		entries = append(entries, describeEntry(entry))
	}
	return object{"entries": entries}, err
}

func describeEntry(e *troupe.Entry) object {
	if e == nil {
		return object{}
	}
	return object{"found": true, "key": []byte(e.Key), "value": bytesOf(e.Value), "version": fmt.Sprint(e.Version)}
}

// bytesOf keeps an empty value from becoming null.
func bytesOf(data []byte) []byte { return append([]byte{}, data...) }

func txn(ctx context.Context, client *troupe.Client, c command) (object, error) {
	request := troupe.Txn{Then: txnOps(c.Success), Else: txnOps(c.Failure)}
	for _, compare := range c.Compare {
		test := troupe.CompareVersion(compare.key(), troupe.Equal, compare.keyVersion())
		if compare.Above != nil {
			test = troupe.CompareNumber(compare.key(), troupe.Greater, *compare.Above)
		}
		request.If = append(request.If, test)
	}
	result, err := client.Txn(ctx, request)
	results := []object{}
	for _, r := range result.Results {
		results = append(results, object{"value": bytesOf(r.Value)})
	}
	return object{"succeeded": result.Succeeded, "results": results}, err
}

func txnOps(commands []command) (ops []troupe.Op) {
	for _, c := range commands {
		ops = append(ops, map[string]troupe.Op{
			"get": troupe.OpGet(c.key()), "put": troupe.OpSet(c.key(), c.value()),
			"delete": troupe.OpDelete(c.key()), "increment": troupe.OpIncrement(c.key(), c.By),
		}[c.Op])
	}
	return ops
}

func publish(ctx context.Context, client *troupe.Client, c command) error {
	var publications []*troupe.Publication
	for _, data := range c.Data.list {
		publications = append(publications, client.PublishAsync(ctx, troupe.Message{Topic: c.Topic, Data: data, To: c.To}))
	}
	for _, publication := range publications {
		if err := publication.Wait(ctx); err != nil {
			return err
		}
	}
	return nil
}

func submit(ctx context.Context, client *troupe.Client, c command) (object, error) {
	results, err := client.Submit(ctx, c.Pool, c.Tasks...)
	encoded := []object{}
	for _, result := range results {
		if result.Err != nil {
			encoded = append(encoded, object{"error": describe(result.Err)})
		} else {
			encoded = append(encoded, object{"data": bytesOf(result.Data)})
		}
	}
	return object{"results": encoded}, err
}

func (c command) retention() (limits []troupe.Retention) {
	if c.MaxMessages != nil {
		limits = append(limits, troupe.MaxMessages(*c.MaxMessages))
	}
	if c.MaxAgeMs != nil {
		limits = append(limits, troupe.MaxAge(millis(*c.MaxAgeMs)))
	}
	if c.MaxBytes != nil {
		limits = append(limits, troupe.MaxBytes(*c.MaxBytes))
	}
	return limits
}

func callTopic(ctx context.Context, topic troupe.DurableTopic, c command) (object, error) {
	switch c.Op {
	case "topic_create":
		created, err := topic.CreateWith(ctx, c.retention()...)
		return object{"created": created}, err
	case "topic_update":
		info, err := topic.Update(ctx, c.retention()...)
		return object{
			"max_messages": info.MaxMessages, "max_age_ms": info.MaxAge.Milliseconds(), "max_bytes": info.MaxBytes,
		}, err
	case "topic_delete":
		deleted, err := topic.Delete(ctx)
		return object{"deleted": deleted}, err
	case "feed":
		if c.Method == "" {
			created, err := topic.FeedWorkflow(ctx, c.Consumer, c.To)
			return object{"created": created}, err
		}
		created, err := topic.Feed(ctx, c.Consumer, c.To, c.Method)
		return object{"created": created}, err
	case "feeds":
		info, err := topic.Describe(ctx)
		feeds := []object{}
		for _, consumer := range slices.Sorted(maps.Keys(info.Feeds)) {
			feed := info.Feeds[consumer]
			feeds = append(feeds, object{"consumer": consumer, "to": feed.ActorType, "method": feed.Method, "paused": feed.Paused})
		}
		return object{"feeds": feeds}, err
	case "take":
		return takeRecords(ctx, topic, c)
	case "append":
		if c.IdempotencyKey != "" {
			sequence, err := topic.AppendOnce(ctx, c.IdempotencyKey, c.Messages...)
			return object{"sequence": fmt.Sprint(sequence)}, err
		}
		sequence, err := topic.Append(ctx, c.Messages...)
		return object{"sequence": fmt.Sprint(sequence)}, err
	case "commit":
		if c.Rewind {
			return nil, topic.Rewind(ctx, c.Consumer, c.Next)
		}
		return nil, topic.Commit(ctx, c.Consumer, c.Next)
	}
	fetched, err := topic.Fetch(ctx,
		troupe.FetchOptions{Consumer: c.Consumer, Filter: c.Filter, Wait: millis(c.WaitMs)})
	messages := []object{}
	for _, r := range fetched.Records {
		messages = append(messages, object{"sequence": fmt.Sprint(r.Sequence), "subject": r.Subject, "data": bytesOf(r.Data)})
	}
	return object{"messages": messages, "next": fmt.Sprint(fetched.Next), "skipped": fmt.Sprint(fetched.Skipped)}, err
}

func callState(ctx context.Context, pool troupe.StatePool, c command) (object, error) {
	switch c.Op {
	case "state_create":
		created, err := pool.Create(ctx, optional(c.Initial), c.QuotaBytes)
		return object{"created": created}, err
	case "state_quota":
		quota, err := pool.SetQuota(ctx, c.QuotaBytes)
		return object{"quota_bytes": quota}, err
	case "state_delete":
		deleted, err := pool.Delete(ctx)
		return object{"deleted": deleted}, err
	case "state_keys":
		keys, err := collect(pool.Keys(ctx, c.Path))
		return object{"keys": keys}, err
	case "state_get":
		value, err := pool.Get(ctx, c.Path)
		return describeState(value), err
	}
	var ops []troupe.StateOp
	for _, op := range c.Operations {
		switch op.Op {
		case "set":
			ops = append(ops, troupe.SetPath(op.Path, op.Value.json))
		case "remove":
			ops = append(ops, troupe.RemovePath(op.Path))
		case "add":
			ops = append(ops, troupe.AddPath(op.Path, json.Number(op.Value.json)))
		}
	}
	var version uint64
	if c.IfVersion != nil {
		version = *c.IfVersion
	}
	update, err := pool.UpdateIf(ctx, version, ops...)
	return object{"version": fmt.Sprint(update.Version)}, err
}

func describeState(value troupe.StateValue) object {
	return object{"version": fmt.Sprint(value.Version), "value": value.JSON}
}
