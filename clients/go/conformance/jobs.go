package main

import (
	"context"
	"fmt"
	"iter"

	troupe "troupe.invalid/troupe.git/clients/go"
)

func manageActors(ctx context.Context, client *troupe.Client, c command) (object, error) {
	actor := client.Actor(c.Actor)
	switch c.Op {
	case "status":
		return describeStatus(actor.Status(ctx))
	case "wait_idle":
		return describeStatus(actor.WaitIdle(ctx))
	case "actor_delete":
		deleted, err := actor.Delete(ctx)
		return object{"deleted": deleted}, err
	case "actor_list":
		actors, err := collect(client.ListActors(ctx, c.Type))
		return object{"actors": actors}, err
	case "dead_letters":
		listing := actor.DeadLetters(ctx)
		if c.Actor == "" {
			listing = client.DeadLetters(ctx, c.Type)
		}
		letters, err := collect(listing)
		return object{"dead_letters": describeDeadLetters(letters)}, err
	}
	if c.Actor == "" {
		result, err := client.ReplayDeadLetters(ctx, c.Type)
		return object{"count": result.Replayed}, err
	}
	count, err := actor.ReplayDeadLetters(ctx)
	return object{"count": count}, err
}

func collect[T any](listing iter.Seq2[T, error]) ([]T, error) {
	items := []T{}
	for item, err := range listing {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}

func describeStatus(s troupe.ActorStatus, err error) (object, error) {
	return object{
		"exists": s.Exists, "state": s.State, "idle": s.Idle, "running": s.Running, "queued": s.Queued,
		"attempt": s.Attempt, "last_error": s.LastError, "dead_letter_count": s.DeadLetterCount,
		"dead_letters": describeDeadLetters(s.DeadLetters),
	}, err
}

func describeDeadLetters(letters []troupe.DeadLetter) []object {
	described := []object{}
	for _, l := range letters {
		described = append(described,
			object{"actor": l.Actor, "number": fmt.Sprint(l.Number), "method": l.Method, "arg": l.Arg, "error": l.Error})
	}
	return described
}

func takeRecords(ctx context.Context, topic troupe.DurableTopic, c command) (object, error) {
	sequences := []string{}
	for record, err := range topic.ConsumeRecords(ctx, c.Consumer, troupe.ConsumeOptions{}) {
		if err != nil {
			return nil, err
		}
		if len(sequences) == c.Count {
			break
		}
		sequences = append(sequences, fmt.Sprint(record.Sequence))
	}
	return object{"sequences": sequences}, nil
}
