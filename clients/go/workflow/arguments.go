package workflow

// This file notices calls that have swapped places, as those in a loop over a map do. Their kinds and names match the
// log, so without it some effects would be repeated and others left out.

import (
	"strings"

	"github.com/zeebo/xxh3"

	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

// hashArgument is part of a step's message ID, so its values must never change. It is not 0, which means unknown.
func hashArgument(text, childID string) uint64 {
	if strings.Contains(text, "{") {
		text = sortKeys(text)
	}
	return max(1, xxh3.HashStringSeed(text, xxh3.HashString(childID)))
}

func sortKeys(text string) string {
	var value any
	if jsonvalue.Unmarshal(text, &value) == nil {
		if sorted, err := jsonvalue.Marshal(value); err == nil {
			return sorted
		}
	}
	return text
}

type argumentKey struct {
	name string
	hash uint64
}

// argumentCheck has the logged calls whose arguments have changed, which alone is allowed.
type argumentCheck struct {
	byLoggedHash, byNewHash map[argumentKey]*entry
}

// check fails if a changed or new call has the logged argument of another call that has changed too.
func (c *argumentCheck) check(e *entry, hash uint64) error {
	logged, made := argumentKey{e.name, e.logged.GetArgumentHash()}, argumentKey{e.name, hash}
	if e.logged != nil && (logged.hash == 0 || logged == made) {
		return nil
	}
	if owner := c.byLoggedHash[made]; owner != nil {
		return swapped(owner, e)
	}
	if e.logged == nil {
		return nil
	}
	if taker := c.byNewHash[logged]; taker != nil {
		return swapped(e, taker)
	}
	if c.byLoggedHash == nil {
		c.byLoggedHash, c.byNewHash = map[argumentKey]*entry{}, map[argumentKey]*entry{}
	}
	c.byLoggedHash[logged], c.byNewHash[made] = e, e
	return nil
}

func swapped(owner, taker *entry) error {
	return mismatch(owner, "the function passes its argument at entry %d, so the calls have swapped places; "+
		"a workflow must make its calls in the same order each time, so sort the keys of a map", taker.index)
}
