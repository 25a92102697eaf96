package troupe

import (
	"cmp"
	"context"
	"io"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

const (
	defaultPageSize       = 1000
	maxScanMessageTimeout = 30 * time.Second
)

// ListOptions modifies List.
type ListOptions struct {
	KeysOnly bool
	// PageSize is the number of entries per request. The default and the limit are 1,000.
	PageSize uint32
	// From is the lowest key, and all keys are below To. An empty one is no bound.
	From, To string
	// Reverse yields the same keys in descending order.
	Reverse bool
}

// List yields the keys with a prefix in byte order. It is not a snapshot. An error ends the sequence. From the second
// page on, it fetches the next page while the loop reads the current one.
func (c *Client) List(ctx context.Context, prefix string, options ListOptions) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		fetch := func(token string) (*kvv1.ListResponse, error) {
			return unary(ctx, c, readOnly, kvv1.NewKvServiceClient, kvv1.KvServiceClient.List, &kvv1.ListRequest{
				Prefix: []byte(prefix), KeysOnly: options.KeysOnly, PageSize: cmp.Or(options.PageSize, defaultPageSize),
				Range: keyRange(options.From, options.To, options.Reverse), PageToken: token,
			})
		}
		page, err := fetch("")
		for first := true; err == nil; first = false {
			token := page.NextPageToken
			next := func() (*kvv1.ListResponse, error) { return fetch(token) }
			// Many readers want only the first page.
			if !first && token != "" {
				next = fetchAhead(ctx, next)
			}
			if !yieldEntries(page.Entries, yield) || token == "" {
				return
			}
			page, err = next()
		}
		yield(Entry{}, err)
	}
}

// ScanOptions modifies Scan.
type ScanOptions struct {
	KeysOnly bool
	// From is the lowest key, and all keys are below To. An empty one is no bound.
	From, To string
	// Reverse yields the same keys in descending order.
	Reverse bool
	// Snapshot reads all keys at one point in time.
	Snapshot bool
}

// Scan is like List, but streams the keys. After a failure it resumes behind the last key, except that a snapshot scan
// which has yielded entries ends with ErrAborted. Config.Timeout limits each wait for further entries.
func (c *Client) Scan(ctx context.Context, prefix string, options ScanOptions) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		s := &scanner{client: c, request: &kvv1.ScanRequest{
			Prefix: []byte(prefix), KeysOnly: options.KeysOnly, Snapshot: options.Snapshot,
			Range:            keyRange(options.From, options.To, options.Reverse),
			MessageTimeoutMs: millis32(min(c.timeout, maxScanMessageTimeout)),
		}}
		// A response can have thousands of entries.
		untilDone := func(entry Entry, _ error) bool {
			if ctx.Err() != nil {
				yield(Entry{}, c.giveUp(ctx, nil, false))
				return false
			}
			return yield(entry, nil)
		}
		for {
			entries, err := s.next(ctx)
			if err != nil {
				yield(Entry{}, err)
				return
			}
			if len(entries) == 0 || !yieldEntries(entries, untilDone) {
				return
			}
			s.request.After = entries[len(entries)-1].Key
		}
	}
}

// scanner is the state of a Scan. Its other fields describe the current stream, if there is one.
type scanner struct {
	client  *Client
	request *kvv1.ScanRequest

	stream      kvv1.KvService_ScanClient
	cancel      context.CancelFunc
	node        *node
	credentials *credentialSet
}

// next returns no entries at the end. A stream counts as open only once it has given some, so each one makes progress.
func (s *scanner) next(ctx context.Context) (entries []*kvv1.Entry, err error) {
	c := s.client
	if s.stream != nil {
		wait, stop := context.WithTimeout(ctx, c.timeout)
		defer stop()
		if entries, err = s.receive(wait); err == nil {
			return entries, nil
		}
		failure := c.credentials.reconsider(classify(err), s.credentials)
		if expired(ctx) || c.lifetime.Err() != nil {
			return nil, c.giveUp(ctx, nil, false)
		}
		if !failure.transient && failure.Code != codes.ResourceExhausted && failure.Code != codes.Internal {
			return nil, failure
		}
		c.leave(s.node)
		if s.request.Snapshot {
			hint := ""
			if failure.Code == codes.Canceled {
				hint = "; a busy node ends a scan that is left unread for 30 s"
			}
			return nil, Errorf(codes.Aborted, "the scan has lost its snapshot (%s); discard its entries, and scan again%s",
				failure.Message, hint)
		}
	}
	err = c.retry(ctx, readOnly, func(attempt context.Context, n *node) (err error) {
		if err = s.open(ctx, attempt, n); err == nil {
			entries, err = s.receive(attempt)
		}
		return err
	})
	return entries, err
}

// open starts a stream that outlasts the attempt.
func (s *scanner) open(ctx, attempt context.Context, n *node) (err error) {
	ctx, s.cancel = context.WithCancel(ctx)
	defer context.AfterFunc(attempt, s.cancel)()
	s.node, s.credentials = n, n.credentials.current.Load()
	if s.stream, err = kvv1.NewKvServiceClient(n.conn).Scan(withTraceMetadata(ctx), s.request); err != nil {
		s.cancel()
	}
	return err
}

// receive skips responses without entries. The stream ends if it fails, or if wait ends first.
func (s *scanner) receive(wait context.Context) (_ []*kvv1.Entry, err error) {
	defer context.AfterFunc(wait, s.cancel)()
	for err == nil {
		var response *kvv1.ScanResponse
		if response, err = s.stream.Recv(); len(response.GetEntries()) > 0 {
			return response.Entries, nil
		}
	}
	s.cancel()
	if err == io.EOF {
		return nil, nil
	}
	failure := classify(err)
	switch {
	case failure.Code == codes.Aborted: // The node no longer has its view of a shard.
		failure.progress, failure.transient = refused, true
	case failure.Code == codes.Canceled && wait.Err() != nil:
		failure = s.node.silenceError()
	}
	return nil, failure
}

func yieldEntries(entries []*kvv1.Entry, yield func(Entry, error) bool) bool {
	for _, e := range entries {
		if !yield(Entry{string(e.Key), e.Value, e.Version, fromMillis(e.TtlMs), LeaseID(e.Lease)}, nil) {
			return false
		}
	}
	return true
}

// keyRange is nil if it would change nothing.
func keyRange(from, to string, reverse bool) *kvv1.KeyRange {
	if from == "" && to == "" && !reverse {
		return nil
	}
	return &kvv1.KeyRange{FromKey: []byte(from), ToKey: []byte(to), Reverse: reverse}
}
