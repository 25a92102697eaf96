package main

import (
	"context"
	"errors"
)

// store is a key-value store of three servers, with the client that all callers share.
type store struct {
	name    string
	servers []*process
	// A missing key is an error.
	get func(ctx context.Context, key string) ([]byte, error)
	set func(ctx context.Context, key string, value []byte) error
	// scan returns the keys that are at least from and below to, in order. It is nil if the store has no ranges.
	scan func(ctx context.Context, from, to string) ([]keyValue, error)
	// Whether a get may miss an acknowledged write, even though no server has failed.
	staleReads bool
}

type keyValue struct {
	key   string
	value []byte
}

var errNoSuchKey = errors.New("the key does not exist")
