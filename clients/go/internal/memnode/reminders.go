package memnode

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/cron"
)

var zoneNameFormat = regexp.MustCompile(`^[\w+-]+(/[\w+-]+)*$`)

type reminder struct {
	*actorv1.InvocationResult_Reminder
	due time.Time
	// Gives the tick after one. It is nil if the reminder fires once.
	next func(time.Time) time.Time
	// The ticks since the last one that entered the inbox.
	unsent uint64
}

func (n *Node) remindersAfter(t *turn, changes []*actorv1.InvocationResult_Reminder) ([]*reminder, *failure) {
	reminders := slices.Clone(t.actor.reminders)
	for _, change := range changes {
		if slices.ContainsFunc(reminders, func(r *reminder) bool { return r.isSameCron(change) }) {
			continue
		}
		reminders = slices.DeleteFunc(reminders, func(r *reminder) bool { return r.Name == change.Name })
		if change.Name == "" || len(change.Name) > maxReminderName {
			return nil, refusal(malformed, "invalid reminder %.100q: a name has 1 to %d bytes", change.Name, maxReminderName)
		}
		if change.Method == "" {
			continue
		}
		r := &reminder{InvocationResult_Reminder: change}
		err := r.plan(n.now.Truncate(time.Millisecond))
		if findMethod(t.declared, change.Method) == nil {
			err = fmt.Errorf("%s has no method %.100q", t.declared.Name, change.Method)
		}
		if err != nil {
			return nil, refusal(malformed, "invalid reminder %q: %v", change.Name, err)
		}
		reminders = append(reminders, r)
	}
	bytes := 0
	for _, r := range reminders {
		bytes += proto.Size(r.InvocationResult_Reminder)
	}
	if len(reminders) > maxReminders || bytes > maxReminderBytes {
		return nil, refusal(tooLarge, "%s would have %d reminders with %d bytes, and the limits are %d and %d",
			t.actor.name, len(reminders), bytes, maxReminders, maxReminderBytes)
	}
	return reminders, nil
}

func (r *reminder) isSameCron(change *actorv1.InvocationResult_Reminder) bool {
	return r.GetCron() != "" && r.GetCron() == change.GetCron() && r.Zone == cmp.Or(change.Zone, "UTC") &&
		r.Name == change.Name && r.Method == change.Method && r.Json == change.Json
}

func (r *reminder) plan(now time.Time) error {
	switch schedule := r.Schedule.(type) {
	case *actorv1.InvocationResult_Reminder_EveryMs:
		period := millis(schedule.EveryMs)
		if period < minReminderInterval {
			return fmt.Errorf("its interval must be at least %v", minReminderInterval)
		}
		r.next = func(last time.Time) time.Time { return last.Add(period) }
	case *actorv1.InvocationResult_Reminder_Cron:
		if r.Zone = cmp.Or(r.Zone, "UTC"); r.Zone == "Local" || r.Zone == "localtime" {
			return fmt.Errorf("%q may differ between nodes: name the time zone", r.Zone)
		}
		parsed, err := cron.Parse(schedule.Cron)
		if err != nil {
			return err
		}
		zone, err := time.LoadLocation(r.Zone)
		// LoadLocation also takes paths, and zones with leap seconds.
		if err != nil || !zoneNameFormat.MatchString(r.Zone) || strings.HasPrefix(r.Zone, "right/") {
			return fmt.Errorf("no time zone %.70q", r.Zone)
		}
		r.next = func(last time.Time) time.Time { return parsed.Next(last, zone) }
	default:
		if r.due = time.UnixMilli(r.GetAtMs()); r.due.UTC().Year() > 9999 {
			return errors.New("it is due after the year 9999")
		}
		return nil
	}
	r.due = r.next(now)
	return nil
}

// fireReminders merges a tick into the next one while the last is still in the inbox.
func (n *Node) fireReminders(a *actor) {
	for _, r := range slices.SortedStableFunc(slices.Values(a.reminders), earliestFirst) {
		if r.due.After(n.now) {
			break
		}
		r.unsent++
		if r.next == nil || !slices.ContainsFunc(a.inbox, func(m *message) bool { return m.tickOf == r.Name }) {
			n.deliver(a, &message{method: r.Method, json: r.Json, reminder: r.Name, tickOf: r.Name, missedTicks: r.unsent - 1})
			r.unsent = 0
		}
		if r.next != nil {
			r.due = r.next(r.due)
		} else {
			a.reminders = slices.DeleteFunc(a.reminders, func(other *reminder) bool { return other == r })
		}
	}
}

func earliestFirst(a, b *reminder) int { return a.due.Compare(b.due) }

// setReminders also removes the waiting ticks of those that the changes have replaced or cancelled.
func (a *actor) setReminders(reminders []*reminder, changes []*actorv1.InvocationResult_Reminder) {
	for _, change := range changes {
		isKept := func(r *reminder) bool { return r.Name == change.Name && slices.Contains(a.reminders, r) }
		if !slices.ContainsFunc(reminders, isKept) {
			a.removeQueued(func(m *message) bool { return m.tickOf == change.Name })
		}
	}
	a.reminders = reminders
}
