package troupe

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

func TestCancelledScanYieldsNoFurtherEntry(t *testing.T) {
	c := clientOf(t, fakeService(t, kvv1.KvService_Scan_FullMethodName,
		func(_ *kvv1.ScanRequest, stream grpc.ServerStream) error {
			return stream.SendMsg(&kvv1.ScanResponse{Entries: []*kvv1.Entry{{Key: []byte("a")}, {Key: []byte("b")}}})
		}))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var results []error
	for _, err := range c.Scan(ctx, "", ScanOptions{}) {
		results = append(results, err)
		cancel()
	}
	if len(results) != 2 || results[0] != nil || !errors.Is(results[1], context.Canceled) {
		t.Fatal(results)
	}
}
