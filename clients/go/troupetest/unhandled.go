package troupetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
)

type sendKey struct{ from, to, method string }

// sendLog has who has sent which method to whom, also in turns that were undone.
type sendLog struct {
	mutex sync.Mutex
	sends map[sendKey]struct{}
}

func (l *sendLog) add(from string, result *actorv1.InvocationResult_Turn) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for _, s := range result.GetSends() {
		l.sends[sendKey{from, s.Actor, s.Method}] = struct{}{}
	}
}

// explain finds the message for which an inbox waits with this error. It gives "" if the error has another cause.
func (l *sendLog) explain(actor, text string) string {
	noMethod, noType := actor+" has no message ", "no node hosts the actor type "
	if !strings.HasPrefix(text, noMethod) && !strings.HasPrefix(text, noType) {
		return ""
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	for s := range l.sends {
		switch typeName, _, _ := strings.Cut(s.to, ":"); {
		case s.to == actor && strings.HasPrefix(text, fmt.Sprintf("%s%q", noMethod, s.method)):
			return fmt.Sprintf("%s sends %q to %s, but no worker has that method", s.from, s.method, s.to)
		case s.from == actor && strings.HasPrefix(text, fmt.Sprintf("%s%q", noType, typeName)):
			return fmt.Sprintf("%s sends %q to %s, but no worker has that actor type", s.from, s.method, s.to)
		}
	}
	return text
}

// AllowUnhandled implements Cluster.
func (c *connection) AllowUnhandled() { c.allowsUnhandled = true }

// unhandled takes the errors of the inboxes that wait without having failed.
func (c *connection) unhandled(waits map[string]string) (err error) {
	if c.allowsUnhandled {
		return nil
	}
	for _, actor := range slices.Sorted(maps.Keys(waits)) {
		if cause := c.sends.explain(actor, waits[actor]); cause != "" {
			err = errors.Join(err, fmt.Errorf("the inbox of %s waits: %s; if that is intended, call AllowUnhandled",
				actor, cause))
		}
	}
	return err
}
