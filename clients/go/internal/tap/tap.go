// Package tap lets the test kit see the results of a worker's turns.
package tap

import (
	"context"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Func gets each turn's result before the node does. It is called concurrently.
type Func func(actor string, result *actorv1.InvocationResult_Turn)

type key struct{}

// With makes a context for Client.Host.
func With(ctx context.Context, f Func) context.Context { return context.WithValue(ctx, key{}, f) }

// From gives nil if the context has no Func.
func From(ctx context.Context) Func {
	f, _ := ctx.Value(key{}).(Func)
	return f
}
