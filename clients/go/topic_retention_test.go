package troupe

import (
	"errors"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

func TestNewLimitsAreNotSentToAnOldCluster(t *testing.T) {
	c := clientOf(t, fakeService(t, kvv1.KvService_GetLimits_FullMethodName,
		func(_ *kvv1.GetLimitsRequest, stream grpc.ServerStream) error {
			return stream.SendMsg(&kvv1.GetLimitsResponse{ClusterVersion: 10})
		}))
	_, age := c.DurableTopic("t").CreateWith(t.Context(), MaxAge(time.Hour))
	_, bytes := c.DurableTopic("t").CreateWith(t.Context(), MaxBytes(1))
	_, update := c.DurableTopic("t").Update(t.Context(), MaxMessages(1))
	_, quota := c.StatePool("p").Create(t.Context(), nil, 1<<20)
	for _, err := range []error{age, bytes, update, quota} {
		if !errors.Is(err, ErrConditionFailed) || !strings.Contains(err.Error(), "troupe upgrade finalize") {
			t.Error(err)
		}
	}
	if _, err := c.DurableTopic("t").Update(t.Context(), MaxAge(-1)); !errors.Is(err, ErrInvalidArgument) {
		t.Error(err)
	}
}
