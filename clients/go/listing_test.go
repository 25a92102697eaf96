package troupe

import (
	"context"
	"errors"
	"slices"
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

func TestListFetchesAheadFromTheSecondPage(t *testing.T) {
	requests := make(chan *kvv1.ListRequest, 3)
	c := clientOf(t, fakeService(t, kvv1.KvService_List_FullMethodName,
		func(request *kvv1.ListRequest, stream grpc.ServerStream) error {
			requests <- request
			key, next := request.PageToken+"k", map[string]string{"": "2", "2": "3"}[request.PageToken]
			return stream.SendMsg(&kvv1.ListResponse{Entries: []*kvv1.Entry{{Key: []byte(key)}}, NextPageToken: next})
		}))
	var keys []string
	for entry, err := range c.List(t.Context(), "", ListOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, entry.Key)
		for _, token := range map[string][]string{"k": {""}, "2k": {"2", "3"}}[entry.Key] {
			if request := <-requests; request.PageToken != token || request.PageSize != 1000 {
				t.Fatal(request)
			}
		}
	}
	if !slices.Equal(keys, []string{"k", "2k", "3k"}) || len(requests) != 0 {
		t.Fatal(keys, len(requests))
	}
}
