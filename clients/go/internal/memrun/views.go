package memrun

import "troupe.invalid/troupe.git/clients/go/internal/actorv1"

// History gives what a new instance needs.
func (r *Run) History() *actorv1.RunHistory {
	history := &actorv1.RunHistory{
		Beginning: &actorv1.RunHistory_Beginning{
			TimeMs: r.beganMs, InputJson: r.input, IsNew: r.seen == nil && r.epoch == 0, ReplayedOutcomes: r.seen,
		},
		Outcomes: r.outcomes,
	}
	for _, e := range r.entries {
		history.Entries = append(history.Entries,
			&actorv1.RunHistory_Entry{Kind: e.Kind, Name: e.Name, ArgumentHash: e.ArgumentHash})
	}
	return history
}

// Result gives the result of a finished run, or its error.
func (r *Run) Result() (string, *actorv1.Run_Error) { return r.result, r.err }

// Describe gives the run as GetRun does, but without its parent.
func (r *Run) Describe() *actorv1.Run {
	run := &actorv1.Run{
		Actor: r.actor, Status: r.status, StartedMs: r.startedMs, EndedMs: r.endedMs, Epoch: r.epoch, InputJson: r.input,
		ResultJson: r.result, Error: r.err, CancelRequested: r.cancels > 0, ProgressJson: r.progress,
	}
	for _, e := range r.entries {
		described := &actorv1.Run_Entry{
			Kind: e.Kind, Name: e.Name, UntilMs: e.UntilMs, Compensates: e.Compensates, Withdrawn: e.withdrawn,
			Replaced: e.replaced, DoneMs: e.outcome.GetTimeMs(), TimedOut: e.outcome.GetTimedOut(),
			ResultJson: e.outcome.GetJson(), Error: e.outcome.GetError(),
		}
		if e.Kind == actorv1.Run_Entry_CHANGED {
			described.DoneMs = e.madeMs
		} else if e.isChild() {
			described.Child, _ = r.target(e)
		}
		run.Entries = append(run.Entries, described)
	}
	for _, s := range r.unread {
		run.UnreadSignals = append(run.UnreadSignals, &actorv1.Run_Signal{Name: s.name, ValueJson: s.json})
	}
	return run
}
