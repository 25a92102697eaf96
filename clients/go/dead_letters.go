package troupe

import (
	"context"
	"encoding/json"
	"iter"
	"time"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

// DeadLetter is a queued message that a durable actor has failed to handle.
type DeadLetter struct {
	Actor string
	// Number identifies it among the actor's dead letters.
	Number uint64
	Method string
	// Arg is nil if there is none, or if it is protobuf that no running node can convert. A feed's record that is not
	// JSON is given as a JSON string.
	Arg json.RawMessage
	// Sender and Reminder are empty for a client's message.
	Sender, Reminder string
	// Error is the message of the last failure.
	Error        string
	Sent, Failed time.Time
}

func deadLettersOf(wire []*actorv1.DeadLetterInfo) (letters []DeadLetter) {
	for _, l := range wire {
		letters = append(letters, DeadLetter{
			Actor: l.Actor, Number: l.Number, Method: l.Message.GetType(), Arg: argOf(l.Message), Sender: l.Sender,
			Reminder: l.Reminder, Error: l.Error, Sent: time.UnixMilli(l.SentMs), Failed: time.UnixMilli(l.FailedMs),
		})
	}
	return letters
}

func argOf(message *actorv1.StoredPayload) json.RawMessage {
	arg := jsonOf(message)
	if arg != nil && !json.Valid(arg) {
		arg, _ = json.Marshal(string(arg)) // Any string can be encoded.
	}
	return arg
}

// DeadLetters yields the actor's dead letters, oldest first. An error ends the sequence.
func (a ActorRef) DeadLetters(ctx context.Context) iter.Seq2[DeadLetter, error] {
	return paged(ctx, func(from uint64) ([]DeadLetter, uint64, error) {
		page, err := unary(ctx, a.client, readOnly, newVirtualStub, virtualStub.ListDeadLetters,
			&actorv1.ListDeadLettersRequest{Actor: a.name, From: from})
		return deadLettersOf(page.GetDeadLetters()), page.GetNext(), err
	})
}

// DeadLetters yields the dead letters of all actors of a type. An error ends the sequence.
func (c *Client) DeadLetters(ctx context.Context, actorType string) iter.Seq2[DeadLetter, error] {
	return paged(ctx, func(token string) ([]DeadLetter, string, error) {
		if err := requireType(actorType); err != nil {
			return nil, "", err
		}
		page, err := unary(ctx, c, readOnly, newVirtualStub, virtualStub.ListDeadLetters,
			&actorv1.ListDeadLettersRequest{Type: actorType, PageToken: token})
		return deadLettersOf(page.GetDeadLetters()), page.GetNextPageToken(), err
	})
}

// ReplayDeadLetters moves the actor's dead letters to the end of its inbox, and returns their number. That leaves out
// those of an attempt whose answer was lost. After an error, some may have been moved, and it is safe to call again.
func (a ActorRef) ReplayDeadLetters(ctx context.Context) (int, error) {
	response, err := unary(ctx, a.client, atLeastOnce, newVirtualStub, virtualStub.ReplayDeadLetters,
		&actorv1.ReplayDeadLettersRequest{Actor: a.name, All: true})
	return int(response.GetCount()), err
}

// ReplayResult counts the dead letters that were replayed, and those that remain because their actor's inbox is full.
type ReplayResult struct{ Replayed, Skipped int }

// ReplayDeadLetters is ActorRef.ReplayDeadLetters for all actors of a type. With an error, it returns the counts so far.
func (c *Client) ReplayDeadLetters(ctx context.Context, actorType string) (result ReplayResult, _ error) {
	if err := requireType(actorType); err != nil {
		return result, err
	}
	for request := (&actorv1.ReplayDeadLettersRequest{Type: actorType, All: true}); ; {
		page, err := unary(ctx, c, atLeastOnce, newVirtualStub, virtualStub.ReplayDeadLetters, request)
		if err != nil {
			return result, err
		}
		result.Replayed += int(page.Count)
		result.Skipped += int(page.Skipped)
		if request.PageToken = page.NextPageToken; request.PageToken == "" {
			return result, nil
		}
	}
}
