package troupe

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// A leader that sends nothing for this long may be frozen or cut off, so its calls go through the endpoints.
const leaderPatience = 500 * time.Millisecond

// callKV tries the leader of the key's shard once, and then the endpoints. For a write, id points to the request's
// RequestId field.
func (c *Client) callKV(ctx context.Context, key string, call *kvCall, id **kvv1.RequestId) (*kvAnswer, error) {
	return c.callCheckedKV(ctx, key, call, id, func(*kvAnswer) error { return nil })
}

// callCheckedKV is callKV where an error that check finds in an answer fails that attempt.
func (c *Client) callCheckedKV(ctx context.Context, key string, call *kvCall, id **kvv1.RequestId,
	check func(*kvAnswer) error) (*kvAnswer, error) {
	deadline := c.deadline(ctx)
	if err := c.takeKVSlot(ctx, deadline); err != nil {
		return nil, err
	}
	defer func() { <-c.kvSlots }()
	policy := readOnly
	if id != nil {
		taken := c.ids.take()
		defer taken.release()
		*id, policy = taken.forKV(), exactlyOnce
	}
	deadline = policy.limit(deadline)

	var failure *Error
	leader, remaining := c.router.leader(key), time.Until(deadline)
	if leader != nil && remaining > 0 && ctx.Err() == nil && !sampled(ctx) {
		answer, err := leader.kvSession().call(ctx, leader, call, deadline, min(leaderPatience, remaining/2))
		responded := err == nil
		if responded {
			err = check(answer)
		}
		if err == nil {
			return answer, nil
		}
		if failure = classify(err); failure.progress == answered {
			return nil, failure
		}
		if !responded && ctx.Err() == nil && failure.Code != codes.ResourceExhausted &&
			failure.Code != codes.PermissionDenied {
			c.avoid(leader)
		}
	}
	return c.callEndpoints(ctx, deadline, policy, failure, call, check)
}

func (c *Client) takeKVSlot(ctx context.Context, deadline time.Time) error {
	select {
	case c.kvSlots <- struct{}{}:
		return nil
	default:
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case c.kvSlots <- struct{}{}:
		return nil
	case <-ctx.Done():
		return interrupted(ctx)
	}
}

func (c *Client) avoid(leader *node) {
	leader.reachability.revoke()
	c.leave(leader)
}

// leave makes later calls begin at the next endpoint, if they would begin at n.
func (c *Client) leave(n *node) {
	if index := c.preferred.Load(); c.nodes[index] == n {
		c.moveOn(&c.preferred, index)
	}
}

func (c *Client) callEndpoints(ctx context.Context, deadline time.Time, policy retryPolicy, earlier *Error,
	call *kvCall, check func(*kvAnswer) error) (answer *kvAnswer, err error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err = c.retryAfter(ctx, earlier, &c.preferred, policy, func(ctx context.Context, n *node) (err error) {
		if sampled(ctx) {
			answer, err = callUnary(ctx, n.conn, call)
		} else {
			answer, err = n.kvSession().call(ctx, n, call, deadline, 0)
		}
		if err != nil {
			return err
		}
		return check(answer)
	})
	return answer, err
}
