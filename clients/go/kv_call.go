package troupe

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/kvv1"
)

// A leader that sends nothing for this long may be frozen or cut off, so its calls also go through the endpoints.
const leaderPatience = 500 * time.Millisecond

// callKV tries the leader of the key's shard once, and then the endpoints. For a write, id points to the request's
// RequestId field.
func (c *Client) callKV(ctx context.Context, key string, call *kvCall, id **kvv1.RequestId) (*kvAnswer, error) {
	var setID func(*kvv1.RequestId)
	if id != nil {
		setID = func(taken *kvv1.RequestId) { *id = taken }
	}
	return c.callCheckedKV(ctx, key, call, setID, func(*kvAnswer) error { return nil })
}

// callCheckedKV is callKV where an error that check finds in an answer fails that attempt. For a write, setID prepares
// the call for its attempts under an ID.
func (c *Client) callCheckedKV(ctx context.Context, key string, call *kvCall, setID func(*kvv1.RequestId),
	check func(*kvAnswer) error) (answer *kvAnswer, err error) {
	deadline := c.deadline(ctx)
	if err := c.takeKVSlot(ctx, deadline); err != nil {
		return nil, err
	}
	defer func() { <-c.kvSlots }()
	if setID == nil {
		return c.routeKV(ctx, deadline, readOnly, key, call, check)
	}
	deadline = exactlyOnce.limit(deadline)
	err = c.withRequestID(func(id requestID) (err error) {
		setID(id.forKV())
		answer, err = c.routeKV(ctx, deadline, exactlyOnce, key, call, check)
		return err
	})
	return answer, err
}

// routeKV makes all attempts of a read, or those of a write under one ID.
func (c *Client) routeKV(ctx context.Context, deadline time.Time, policy retryPolicy, key string, call *kvCall,
	check func(*kvAnswer) error) (*kvAnswer, error) {
	var failure *Error
	leader, remaining := c.router.leader(key), time.Until(deadline)
	if leader != nil && remaining > 0 && ctx.Err() == nil && !sampled(ctx) {
		first, err := leader.startKV(call, deadline)
		if err != nil {
			return nil, err
		}
		if first.stalls(ctx, deadline, min(leaderPatience, remaining/2)) {
			c.avoid(leader)
			return c.hedge(ctx, deadline, policy, first, call, check)
		}
		answer, err := first.wait(ctx)
		responded := err == nil
		if responded {
			err = check(answer)
		}
		if err == nil {
			return answer, nil
		}
		if failure = classify(err); failure.progress == answered || failure.idInUse {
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
		if answer, err = c.callEndpoint(ctx, n, call, deadline, nil); err != nil {
			return err
		}
		return check(answer)
	})
	return answer, err
}

// hedge tries the endpoints while the first attempt stays open: it may only be waiting for a locked key, and then it
// keeps its place in the queue.
func (c *Client) hedge(ctx context.Context, deadline time.Time, policy retryPolicy, first *pendingCall,
	call *kvCall, check func(*kvAnswer) error) (answer *kvAnswer, err error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	attempt := func(ctx context.Context, n *node) (err error) {
		if answer, err = c.callEndpoint(ctx, n, call, deadline, first); err != nil {
			return err
		}
		return check(answer)
	}
	if policy == exactlyOnce {
		attempt = unlessSuspended(attempt)
	}
	err = c.retryAfter(ctx, nil, &c.preferred, policy, attempt)
	first.withdraw(context.Canceled)
	if err == nil || classify(err).progress == answered || first.progress() == refused {
		return answer, err
	}
	if first.progress() == answered && (first.err != nil || check(first.answer) == nil) {
		return first.answer, first.err
	}
	failure := classify(err)
	failure.OutcomeUnknown = policy != readOnly
	return nil, failure
}

// callEndpoint makes one attempt. If an earlier one is still open, its answer counts too.
func (c *Client) callEndpoint(ctx context.Context, n *node, call *kvCall, deadline time.Time,
	earlier *pendingCall) (*kvAnswer, error) {
	ctx, cancel := c.untilCutOff(ctx, n)
	defer cancel()
	if sampled(ctx) {
		return callUnary(ctx, n.conn, call)
	}
	open := earlier != nil && !earlier.ended()
	if open && earlier.node == n {
		return earlier.wait(ctx)
	}
	p, err := n.startKV(call, deadline)
	if err != nil {
		return nil, err
	}
	if open {
		select {
		case <-p.done:
		case <-ctx.Done():
		case <-earlier.done:
			if earlier.progress() == answered {
				p.withdraw(context.Canceled)
				return earlier.answer, earlier.err
			}
		}
	}
	return p.wait(ctx)
}
