package troupe

import (
	"context"
	"regexp"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

type traceparentKey struct{}

var traceparentFormat = regexp.MustCompile(`^([0-9a-f]{2})-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(-.*)?$`)

// WithTraceparent makes a W3C traceparent the parent of the calls under the returned context. An empty or malformed one
// means no parent.
func WithTraceparent(ctx context.Context, traceparent string) context.Context {
	if traceparent = normalizeTraceparent(traceparent); traceparent == Traceparent(ctx) {
		return ctx
	}
	return context.WithValue(ctx, traceparentKey{}, traceparent)
}

// Traceparent returns the trace context of calls under ctx, or "".
func Traceparent(ctx context.Context) string {
	traceparent, _ := ctx.Value(traceparentKey{}).(string)
	return traceparent
}

// normalizeTraceparent drops the fields that later versions may append.
func normalizeTraceparent(text string) string {
	match := traceparentFormat.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	version, trace, span, flags, rest := match[1], match[2], match[3], match[4], match[5]
	if version == "ff" || (version == "00" && rest != "") || strings.Trim(trace, "0") == "" || strings.Trim(span, "0") == "" {
		return ""
	}
	return "00-" + trace + "-" + span + "-" + flags
}

// sampled tests the lowest bit of the flags.
func sampled(ctx context.Context) bool {
	traceparent := Traceparent(ctx)
	return traceparent != "" && strings.Contains("13579bdf", traceparent[len(traceparent)-1:])
}

// withTraceMetadata makes gRPC send the context's traceparent.
func withTraceMetadata(ctx context.Context) context.Context {
	traceparent := Traceparent(ctx)
	if traceparent == "" {
		return ctx
	}
	// The application's gRPC middleware may have set one already.
	outgoing, _ := metadata.FromOutgoingContext(ctx)
	outgoing = metadata.Join(outgoing)
	outgoing.Set("traceparent", traceparent)
	return metadata.NewOutgoingContext(ctx, outgoing)
}

// callUnary makes a session's call as an RPC of its own, because the calls on a session share its metadata.
func callUnary(ctx context.Context, conn grpc.ClientConnInterface, call *kvCall) (*kvAnswer, error) {
	stub := kvv1.NewKvServiceClient(conn)
	switch request := call.Request.(type) {
	case *kvv1.SessionRequest_Call_Get:
		response, err := stub.Get(ctx, request.Get)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Get{Get: response}}, err
	case *kvv1.SessionRequest_Call_BatchGet:
		response, err := stub.BatchGet(ctx, request.BatchGet)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchGet{BatchGet: response}}, err
	case *kvv1.SessionRequest_Call_BatchWrite:
		response, err := stub.BatchWrite(ctx, request.BatchWrite)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_BatchWrite{BatchWrite: response}}, err
	case *kvv1.SessionRequest_Call_Set:
		response, err := stub.Set(ctx, request.Set)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Set{Set: response}}, err
	case *kvv1.SessionRequest_Call_Delete:
		response, err := stub.Delete(ctx, request.Delete)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Delete{Delete: response}}, err
	case *kvv1.SessionRequest_Call_Increment:
		response, err := stub.Increment(ctx, request.Increment)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Increment{Increment: response}}, err
	case *kvv1.SessionRequest_Call_SetTtl:
		response, err := stub.SetTtl(ctx, request.SetTtl)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_SetTtl{SetTtl: response}}, err
	case *kvv1.SessionRequest_Call_Txn:
		response, err := stub.Txn(ctx, request.Txn)
		return &kvAnswer{Response: &kvv1.SessionResponse_Answer_Txn{Txn: response}}, err
	}
	return nil, Errorf(codes.Unimplemented, "a %T has no RPC of its own", call.Request)
}
