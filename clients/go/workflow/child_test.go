package workflow_test

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/workflow"
)

var leg = workflow.New[string, string]("leg")

// bookLeg waits for an approval if its input says so.
func bookLeg(flow *workflow.Flow, input string) (string, error) {
	booked, err := echo.Call(flow, input)
	if err == nil && input == "wait" {
		if booked, err = approve.Wait(flow); err != nil {
			_, undoErr := echo.Call(flow, "release")
			return "", errors.Join(err, undoErr)
		}
	}
	return booked, err
}

func startedWithLegs(t *testing.T, parent function) *fixture {
	t.Helper()
	f := newFixture(t, parent)
	f.Host(leg.Define(bookLeg))
	f.equal(f.run.Start(t.Context(), ""), nil)
	f.Settle()
	return f
}

func TestChildrenRunSideBySide(t *testing.T) {
	f := startedWithLegs(t, func(flow *workflow.Flow, _ string) (string, error) {
		named, _ := leg.StartWithID(flow, "hotel", "wait")
		unnamed, _ := leg.Start(flow, "flight")
		results, err := workflow.Results(flow, []*workflow.Handle[string]{named, unnamed})
		return strings.Join(results, " "), err
	})
	f.equal(f.status().Waiting, []workflow.Entry{{Kind: workflow.KindChild, Name: "leg", Child: "leg:hotel"}})
	hotel := leg.Run(f.Client(), "hotel")
	status, err := hotel.Status(t.Context())
	f.equal([]any{status.Parent, err}, []any{"order:1", nil})
	f.equal(approve.Send(t.Context(), hotel, "room"), nil)
	f.expectResult("room flight")
}

func TestErrorOfAChildReachesItsParent(t *testing.T) {
	f := startedWithLegs(t, func(flow *workflow.Flow, _ string) (string, error) { return leg.Call(flow, "refuse") })
	f.expectFailure(codes.NotFound, "refused")
}

func TestChildHasOneInputAndOneParent(t *testing.T) {
	for _, input := range []string{"wait", "other"} {
		f := startedWithLegs(t, func(flow *workflow.Flow, _ string) (string, error) {
			_, _ = leg.StartWithID(flow, "hotel", "wait")
			second, _ := leg.StartWithID(flow, "hotel", input)
			return second.Wait()
		})
		f.expectFailure(codes.AlreadyExists, "leg:hotel")
	}
}

func TestCancelledParentWaitsForItsChildToCompensate(t *testing.T) {
	f := startedWithLegs(t, func(flow *workflow.Flow, _ string) (string, error) {
		_, err := leg.Call(flow, "wait")
		_, refundErr := echo.Call(flow, "refund")
		return "", errors.Join(err, refundErr)
	})
	f.cancel()
	f.expectCancelled()
	f.expectEchoes("wait", "release", "refund")
}

func TestCancelledChildDoesNotCancelItsParent(t *testing.T) {
	f := startedWithLegs(t, func(flow *workflow.Flow, _ string) (string, error) {
		hotel, _ := leg.StartWithID(flow, "hotel", "wait")
		return hotel.Wait()
	})
	f.equal(leg.Run(f.Client(), "hotel").Cancel(t.Context()), nil)
	f.expectFailure(codes.Canceled, "cancelled")
}
