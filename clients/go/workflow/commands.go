package workflow

import (
	"slices"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

const (
	maxTurnCommands = 300
	maxTurnBytes    = 512 << 10
)

// commandQueue has what the function has asked of the node, and no turn has returned yet.
type commandQueue struct {
	queued []*actorv1.RunCommand
	bytes  int
	// Only the latest value matters. It is empty if the node has it.
	progress string
	// The latest cancellation that has been reported.
	raised uint32
}

func jsonBytes(c *actorv1.RunCommand) int {
	return len(c.GetMake().GetArgumentJson()) + len(c.GetProgressJson()) + len(c.GetReturnJson()) +
		len(c.GetRestart().GetInputJson())
}

func (q *commandQueue) add(c *actorv1.RunCommand) {
	q.queued, q.bytes = append(q.queued, c), q.bytes+jsonBytes(c)
}

func (q *commandQueue) reportRaised(cancellation uint32) {
	if cancellation > q.raised {
		q.raised = cancellation
		q.add(&actorv1.RunCommand{Command: &actorv1.RunCommand_Raised{Raised: cancellation}})
	}
}

func fitOneTurn(commands, bytes int) bool {
	return commands <= 1 || (commands <= maxTurnCommands && bytes <= maxTurnBytes)
}

func (q *commandQueue) fitOneTurn() bool { return fitOneTurn(len(q.queued), q.bytes) }

// take removes as many commands as a turn can return.
func (q *commandQueue) take() *actorv1.InvocationResult_Turn {
	if q.progress != "" {
		// It goes first, because the command that ends the run must be the last.
		progress := &actorv1.RunCommand{Command: &actorv1.RunCommand_ProgressJson{ProgressJson: q.progress}}
		q.queued, q.bytes, q.progress = slices.Insert(q.queued, 0, progress), q.bytes+len(q.progress), ""
	}
	count, bytes := 0, 0
	for count < len(q.queued) && fitOneTurn(count+1, bytes+jsonBytes(q.queued[count])) {
		bytes += jsonBytes(q.queued[count])
		count++
	}
	taken := q.queued[:count]
	// The copy lets go of the arguments that have been sent.
	q.queued, q.bytes = append([]*actorv1.RunCommand(nil), q.queued[count:]...), q.bytes-bytes
	return &actorv1.InvocationResult_Turn{Commands: taken, MoreCommands: len(q.queued) > 0}
}
