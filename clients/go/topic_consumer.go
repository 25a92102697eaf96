package troupe

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/messagingv1"
)

const consumerPoll = 20 * time.Second

// ConsumeOptions modifies Consume and ConsumeRecords. Filter and MaxMessages are as in FetchOptions.
type ConsumeOptions struct {
	Filter      string
	MaxMessages uint32
	// HandlesGaps says that the loop reads Skipped. Otherwise the client logs a warning when retention has deleted
	// records before the consumer could fetch them.
	HandlesGaps bool
}

// Consume yields batches of records from the consumer's cursor on, and waits for more. It commits a batch when the
// loop's body has finished with it, so one that the loop breaks out of is delivered again. It follows a Rewind, and
// outlasts outages. An error ends the sequence.
func (t DurableTopic) Consume(ctx context.Context, consumer string, options ConsumeOptions) iter.Seq2[Fetched, error] {
	return func(yield func(Fetched, error) bool) {
		c := t.newConsumer(consumer, options)
		if err := c.run(ctx, func(batch Fetched) bool { return yield(batch, nil) }); err != nil {
			yield(Fetched{}, err)
		}
	}
}

// ConsumedRecord is what ConsumeRecords yields.
type ConsumedRecord struct {
	Record
	// Skipped counts the records before this one that retention deleted before they could be fetched.
	Skipped uint64
}

// ConsumeRecords is Consume for one record at a time. A record is handled when the loop's body reaches its end, so the
// one that the loop breaks out of is delivered again. The handled ones are committed after each batch, and however the
// loop ends. That last commit may take Config.Timeout, even if ctx has ended, and its failure is logged.
func (t DurableTopic) ConsumeRecords(ctx context.Context, consumer string,
	options ConsumeOptions) iter.Seq2[ConsumedRecord, error] {
	return func(yield func(ConsumedRecord, error) bool) {
		c := t.newConsumer(consumer, options)
		var skipped uint64
		var interruption error
		err := c.run(ctx, func(batch Fetched) bool {
			skipped += batch.Skipped
			for _, record := range batch.Records {
				if ctx.Err() != nil {
					interruption = interrupted(ctx)
					return false
				}
				if !yield(ConsumedRecord{record, skipped}, nil) {
					return false
				}
				c.handled, skipped = record.Sequence+1, 0
			}
			return true
		})
		if err = cmp.Or(err, interruption); err != nil {
			yield(ConsumedRecord{}, err)
		}
	}
}

// topicConsumer always fetches at the stored cursor, so it continues wherever a rewind has put that.
type topicConsumer struct {
	topic       DurableTopic
	options     FetchOptions
	handlesGaps bool
	// The cursor as last seen. It is nil before the first fetch.
	cursor    *uint64
	committed uint64
	// The number of rewinds at the last fetch.
	rewinds *uint64
	// The cursor behind the handled records of a batch that is not committed yet, or 0.
	handled uint64
}

func (t DurableTopic) newConsumer(name string, options ConsumeOptions) *topicConsumer {
	return &topicConsumer{
		topic:       t,
		options:     FetchOptions{Consumer: name, Filter: options.Filter, MaxMessages: options.MaxMessages},
		handlesGaps: options.HandlesGaps,
	}
}

func (c *topicConsumer) run(ctx context.Context, handle func(Fetched) bool) error {
	if c.options.Consumer == "" {
		return Errorf(codes.InvalidArgument, "Consume needs the name of a consumer; use Fetch to read without one")
	}
	defer c.commitHandled(ctx)
	// The first fetch does not wait: without a known cursor, it would not notice a rewind.
	for ; ; c.options.Wait = consumerPoll {
		response, err := outlastOutages(ctx, func() (*messagingv1.FetchResponse, error) {
			return c.fetchAtCursor(ctx)
		})
		if err != nil {
			return err
		}
		c.cursor, c.rewinds = response.Cursor, response.Rewinds
		c.committed = response.GetCursor()
		if response.Skipped > 0 && !c.handlesGaps {
			c.topic.client.logger.Warn("troupe: a consumer has missed records, which retention has deleted",
				"topic", c.topic.name, "consumer", c.options.Consumer, "skipped", response.Skipped)
		}
		if (len(response.Messages) > 0 || response.Skipped > 0) && !handle(fetchedOf(response)) {
			return nil
		}
		if err := c.commit(ctx, response.Next); err != nil {
			return err
		}
		c.handled = 0
	}
}

// fetchAtCursor gives a new consumer a cursor at the oldest record, so that its lag shows even if it never commits.
func (c *topicConsumer) fetchAtCursor(ctx context.Context) (*messagingv1.FetchResponse, error) {
	response, err := c.topic.fetch(ctx, c.options, c.cursor)
	if err != nil || response.GetCursor() != 0 {
		return response, err
	}
	creation := &messagingv1.CommitCursorRequest{Consumer: c.options.Consumer, IfCursor: response.Cursor}
	if _, err = c.topic.moveCursor(ctx, creation); err == nil {
		// Another client may have created the cursor first, at another record.
		return c.topic.fetch(ctx, c.options, c.cursor)
	}
	outage := classify(err).transient && !errors.Is(err, ErrOverloaded)
	if outage || ctx.Err() != nil || errors.Is(err, ErrClosed) {
		return nil, err
	}
	// A refusal, as for a full disk, must not keep the program from reading.
	c.topic.client.logger.Warn("troupe: a consumer cannot create its cursor",
		"topic", c.topic.name, "consumer", c.options.Consumer, "error", err)
	return response, nil
}

func (c *topicConsumer) commitHandled(ctx context.Context) {
	if c.handled == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.topic.client.timeout)
	defer cancel()
	if err := c.commit(ctx, c.handled); err != nil {
		c.topic.client.logger.Warn("troupe: a consumer's last commit has failed, so handled records may come again",
			"topic", c.topic.name, "consumer", c.options.Consumer, "error", err)
	}
}

func (c *topicConsumer) commit(ctx context.Context, next uint64) error {
	if next == c.committed {
		return nil
	}
	response, err := outlastOutages(ctx, func() (*messagingv1.CommitCursorResponse, error) {
		return c.topic.moveCursor(ctx, &messagingv1.CommitCursorRequest{
			Consumer: c.options.Consumer, Next: next, IfCursor: c.cursor, IfRewinds: c.rewinds,
		})
	})
	if err == nil {
		c.cursor, c.committed = response.Cursor, next
	}
	return err
}
