package main

import (
	"context"
	"fmt"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

type etcdCaller struct {
	client *etcd.Client
	out    *output
	// All locks use this session, which outlasts the scripts. Callers cannot share one, or they would share their locks.
	session *concurrency.Session
	mutex   *concurrency.Mutex
	granted etcd.LeaseID
	watches map[int]context.CancelFunc
}

func connectEtcd(endpoints []string, out *output) func(int) caller {
	client, err := etcd.New(etcd.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	check(err)
	var callers []*etcdCaller
	return func(script int) caller {
		if script == len(callers) {
			session, err := concurrency.NewSession(client)
			check(err)
			callers = append(callers, &etcdCaller{
				client: client, out: out, session: session, watches: map[int]context.CancelFunc{},
			})
		}
		return callers[script].call
	}
}

func (e *etcdCaller) call(ctx context.Context, c command) (object, error) {
	switch c.Op {
	case "get":
		response, err := e.client.Get(ctx, string(c.Key))
		if err != nil || len(response.Kvs) == 0 {
			return nil, err
		}
		return object{"value": response.Kvs[0].Value}, nil
	case "set":
		var lease etcd.LeaseID
		if c.Granted {
			lease = e.granted
		}
		_, err := e.client.Put(ctx, string(c.Key), string(c.Value), etcd.WithLease(lease))
		return nil, err
	case "batch_get":
		return e.batchGet(ctx, c)
	case "batch_write":
		_, err := e.client.Txn(ctx).Then(puts(c.Writes)...).Commit()
		return nil, err
	case "txn":
		return e.txn(ctx, c)
	case "tally":
		return e.tally(ctx, c)
	case "delete_range":
		response, err := e.client.Delete(ctx, string(c.Prefix), etcd.WithPrefix())
		if err != nil {
			return nil, err
		}
		return object{"deleted": fmt.Sprint(response.Deleted)}, nil
	case "watch":
		return nil, e.watch(c)
	case "close":
		e.watches[c.Stream]()
		return nil, nil
	case "grant":
		response, err := e.client.Grant(ctx, c.TTLMs/1000)
		if err == nil {
			e.granted = response.ID
		}
		return nil, err
	case "revoke":
		_, err := e.client.Revoke(ctx, e.granted)
		return nil, err
	case "lock":
		e.mutex = concurrency.NewMutex(e.session, c.Name)
		if err := e.mutex.Lock(ctx); err != nil {
			return nil, err
		}
		return object{"token": fmt.Sprint(e.mutex.Header().Revision)}, nil
	case "unlock":
		return nil, e.mutex.Unlock(ctx)
	}
	return nil, fmt.Errorf("unknown operation %q", c.Op)
}

func puts(writes []command) (ops []etcd.Op) {
	for _, w := range writes {
		ops = append(ops, etcd.OpPut(string(w.Key), string(w.Value)))
	}
	return ops
}

func (e *etcdCaller) batchGet(ctx context.Context, c command) (object, error) {
	var gets []etcd.Op
	for _, key := range c.Keys {
		gets = append(gets, etcd.OpGet(string(key)))
	}
	response, err := e.client.Txn(ctx).Then(gets...).Commit()
	if err != nil {
		return nil, err
	}
	var entries []object
	for _, each := range response.Responses {
		for _, kv := range each.GetResponseRange().Kvs {
			entries = append(entries, object{"value": kv.Value})
		}
	}
	return object{"entries": entries}, nil
}

func (e *etcdCaller) txn(ctx context.Context, c command) (object, error) {
	var compares []etcd.Cmp
	for _, each := range c.Compare {
		compares = append(compares, etcd.Compare(etcd.ModRevision(string(each.Key)), "=", each.Version))
	}
	response, err := e.client.Txn(ctx).If(compares...).Then(puts(c.Success)...).Commit()
	if err != nil {
		return nil, err
	}
	return object{"succeeded": response.Succeeded}, nil
}

func (e *etcdCaller) tally(ctx context.Context, c command) (object, error) {
	response, err := e.client.Get(ctx, string(c.Prefix), etcd.WithPrefix())
	if err != nil || len(response.Kvs) == 0 {
		return nil, err
	}
	bytes := 0
	for _, kv := range response.Kvs {
		bytes += len(kv.Value)
	}
	last := response.Kvs[len(response.Kvs)-1]
	return object{"count": len(response.Kvs), "bytes": bytes, "key": last.Key, "value": last.Value}, nil
}

func (e *etcdCaller) watch(c command) error {
	ctx, cancel := context.WithCancel(context.Background())
	e.watches[c.ID] = cancel
	responses := e.client.Watch(ctx, string(c.Key), etcd.WithPrefix(), etcd.WithCreatedNotify())
	if first := <-responses; !first.Created {
		return fmt.Errorf("the watch was not created: %w", first.Err())
	}
	go func() {
		for response := range responses {
			for _, event := range response.Events {
				e.out.emit(c.ID, object{"key": event.Kv.Key, "value": event.Kv.Value})
			}
		}
	}()
	return nil
}
