package troupetest_test

import (
	"encoding/json"
	"testing"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

func TestFeedDeliversToTheActorOfTheSubject(t *testing.T) {
	needNode(t)
	f := fixture{t, troupetest.StartNode(t, newType("account", nil))}
	ctx, topic := f.Context(), f.Client().DurableTopic("payments")
	_, err := topic.Create(ctx, 0)
	f.equal(err, nil)
	for _, isNew := range []bool{true, false} {
		created, err := topic.Feed(ctx, "book", "account", "add")
		f.equal([]any{created, err}, []any{isNew, nil})
	}
	_, err = topic.Feed(ctx, "book", "account", "run")
	f.equal(codeOf(err), codes.AlreadyExists)
	info, err := topic.Describe(ctx)
	f.equal([]any{info.Feeds, err}, []any{map[string]troupe.FeedInfo{"book": {ActorType: "account", Method: "add"}}, nil})
	_, err = topic.Append(ctx, troupe.Record{Subject: "a", Data: []byte("{not json")},
		troupe.Record{Subject: "a", Data: []byte("3")})
	f.equal(err, nil)
	f.advanceUntil(func() bool { return f.state("a").Balance == 3 })
	status, err := f.Client().Actor("account:a").Status(ctx)
	f.equal([]any{len(status.DeadLetters), err}, []any{1, nil})
	_, err = json.Marshal(status.DeadLetters)
	f.equal(err, nil)
}
