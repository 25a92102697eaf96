package troupe

import (
	"context"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

const consumerPoll = 20 * time.Second

// ConsumeOptions modifies Consume. Its fields are those of FetchOptions.
type ConsumeOptions struct {
	Filter      string
	MaxMessages uint32
}

// Consume yields batches of records from the consumer's cursor on, and waits for more. It commits a batch when the
// loop's body has finished with it, so one that the loop breaks out of is delivered again. It follows a Rewind, and
// outlasts outages. An error ends the sequence.
func (t DurableTopic) Consume(ctx context.Context, consumer string, options ConsumeOptions) iter.Seq2[Fetched, error] {
	return func(yield func(Fetched, error) bool) {
		c := topicConsumer{
			topic:   t,
			options: FetchOptions{Consumer: consumer, Filter: options.Filter, MaxMessages: options.MaxMessages},
		}
		if err := c.run(ctx, func(batch Fetched) bool { return yield(batch, nil) }); err != nil {
			yield(Fetched{}, err)
		}
	}
}

// topicConsumer always fetches at the stored cursor, so it continues wherever a rewind has put that.
type topicConsumer struct {
	topic   DurableTopic
	options FetchOptions
	// The cursor as last seen. Nodes of release 0.3 do not report it.
	cursor    *uint64
	committed uint64
}

func (c *topicConsumer) run(ctx context.Context, handle func(Fetched) bool) error {
	if c.options.Consumer == "" {
		return Errorf(codes.InvalidArgument, "Consume needs the name of a consumer; use Fetch to read without one")
	}
	// The first fetch does not wait: without a known cursor, it would not notice a rewind.
	for ; ; c.options.Wait = consumerPoll {
		response, err := outlastOutages(ctx, func() (*messagingv1.FetchResponse, error) {
			return c.topic.fetch(ctx, c.options, c.cursor)
		})
		if err != nil {
			return err
		}
		if c.cursor = response.Cursor; c.cursor != nil {
			c.committed = *c.cursor
		}
		if (len(response.Messages) > 0 || response.Skipped > 0) && !handle(fetchedOf(response)) {
			return nil
		}
		if err := c.commit(ctx, response.Next, response.Rewinds); err != nil {
			return err
		}
	}
}

func (c *topicConsumer) commit(ctx context.Context, next uint64, rewinds *uint64) error {
	if next == c.committed {
		return nil
	}
	response, err := outlastOutages(ctx, func() (*messagingv1.CommitCursorResponse, error) {
		return c.topic.moveCursor(ctx, &messagingv1.CommitCursorRequest{
			Consumer: c.options.Consumer, Next: next, IfCursor: c.cursor, IfRewinds: rewinds,
		})
	})
	if err == nil {
		c.cursor, c.committed = response.Cursor, next
	}
	return err
}
