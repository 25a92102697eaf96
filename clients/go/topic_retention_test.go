package troupe

import (
	"errors"
	"testing"
)

func TestNegativeAgeIsRefused(t *testing.T) {
	c := clientOf(t, deadNode(t))
	if _, err := c.DurableTopic("t").Update(t.Context(), MaxAge(-1)); !errors.Is(err, ErrInvalidArgument) {
		t.Error(err)
	}
}
