package troupe

import (
	"context"
	"sync"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// EventType says what happened to a key.
type EventType int32

// The types of an Event.
const (
	EventPut    = EventType(kvv1.WatchEvent_PUT)
	EventDelete = EventType(kvv1.WatchEvent_DELETE)
	// EventExpire means that the key's TTL ran out, or its lease ended.
	EventExpire = EventType(kvv1.WatchEvent_EXPIRE)
)

// String gives the type's name in the gRPC API, such as PUT.
func (t EventType) String() string { return kvv1.WatchEvent_Type(t).String() }

// Event is a change of a key.
type Event struct {
	Type    EventType
	Key     string
	Value   []byte
	Version uint64
	Lease   LeaseID
	// Initial marks a key that existed when the watch began.
	Initial bool
}

// Changes are events that arrived together. Those of a transaction in one shard always do.
type Changes struct {
	Events []Event
	// Cursor resumes a watch after these events.
	Cursor string
	// Synced is false while the initial state is incomplete.
	Synced bool
}

// WatchOptions modifies Watch.
type WatchOptions struct {
	Prefix bool
	// InitialState sends the existing keys first. Its end comes as Changes with Synced, which may have no events.
	InitialState bool
	KeysOnly     bool
	Cursor       string
}

// Watch follows a key or a prefix, and sees every write that is called after it returns. No event is missed or repeated
// when it reconnects. It ends with ErrOutOfRange if it has fallen behind the retained history.
func (c *Client) Watch(ctx context.Context, key string, options WatchOptions) (*Stream[Changes], error) {
	cursor, synced := options.Cursor, !options.InitialState
	position := &watchPosition{cursors: []string{cursor}}
	watch, err := openStream(ctx, c, func(l *link, emit func(Changes) error) error {
		stream, err := kvv1.NewWatchServiceClient(l.node.conn).Watch(l.ctx, &kvv1.WatchRequest{
			Key: []byte(key), Prefix: options.Prefix, InitialState: options.InitialState, KeysOnly: options.KeysOnly,
			Cursor: cursor,
		})
		if err != nil {
			return encodingError(err)
		}
		for {
			response, err := receive(l, stream.Recv)
			if err != nil {
				return err
			}
			hasNews := len(response.Events) > 0 || (response.Synced && !synced)
			position.received(response.Cursor, hasNews)
			l.established()
			if hasNews {
				if err := emit(changesOf(response)); err != nil {
					position.withdraw()
					return err
				}
			}
			cursor, synced = response.Cursor, response.Synced
		}
	})
	if err == nil {
		watch.position = position
	}
	return watch, err
}

// watchPosition keeps the cursor that a reader sees behind the changes that still wait in the buffer.
type watchPosition struct {
	mutex sync.Mutex
	// The reader's cursor, and then the one after each Changes that it has not taken.
	cursors []string
}

func (p *watchPosition) received(cursor string, buffered bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if buffered {
		p.cursors = append(p.cursors, cursor)
	} else {
		p.cursors[len(p.cursors)-1] = cursor
	}
}

// withdraw undoes received for Changes that did not get into the buffer.
func (p *watchPosition) withdraw() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.cursors = p.cursors[:len(p.cursors)-1]
}

func (p *watchPosition) taken() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.cursors = p.cursors[1:]
}

func (p *watchPosition) cursor() string {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.cursors[0]
}

func changesOf(response *kvv1.WatchResponse) Changes {
	changes := Changes{Cursor: response.Cursor, Synced: response.Synced}
	for _, e := range response.Events {
		changes.Events = append(changes.Events,
			Event{EventType(e.Type), string(e.Key), e.Value, e.Version, LeaseID(e.Lease), e.Initial})
	}
	return changes
}
