// Uses etcd's Go client 3.5.0, as in CoreDNS 1.8, at the endpoints in its arguments. That release sends its list of
// endpoints as the :authority.
package main

import (
	"context"
	"log"
	"os"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := must(clientv3.New(clientv3.Config{Endpoints: os.Args[1:], Context: ctx}))
	for _, endpoint := range client.Endpoints() {
		must(client.Status(ctx, endpoint))
	}

	session := must(concurrency.NewSession(client))
	put := must(client.Put(ctx, "/skydns/test/a", "127.0.0.1", clientv3.WithLease(session.Lease())))
	expect("127.0.0.1", string(must(client.Get(ctx, "/skydns/", clientv3.WithPrefix())).Kvs[0].Value))
	expect(int64(60), must(client.KeepAliveOnce(ctx, session.Lease())).TTL)
	events := client.Watch(ctx, "/skydns/", clientv3.WithPrefix(), clientv3.WithRev(put.Header.Revision))
	expect(clientv3.EventTypePut, (<-events).Events[0].Type)

	// From here on, it uses the addresses in the member list.
	expect(nil, client.Sync(ctx))
	expect(nil, concurrency.NewMutex(session, "job").Lock(ctx))
	rival := concurrency.NewMutex(must(concurrency.NewSession(client)), "job")
	expect(concurrency.ErrLocked, rival.TryLock(ctx))
	expect(nil, session.Close())
	expect(clientv3.EventTypeDelete, (<-events).Events[0].Type)
	expect(nil, rival.Lock(ctx))
	expect(nil, rival.Unlock(ctx))
}

func must[T any](value T, err error) T {
	expect(nil, err)
	return value
}

func expect(want, got any) {
	if want != got {
		log.Panicf("expected %v, but got %v", want, got)
	}
}
