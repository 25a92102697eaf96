// Package tap lets the test kit see the results of a worker's turns, and reach its own node.
package tap

import (
	"context"
	"crypto/tls"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// Plaintext, as Config.TLS, makes a client ignore TROUPE_TLS_CA, which is meant for a real cluster.
var Plaintext = new(tls.Config)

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
