package troupe

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"troupe.invalid/troupe.git/clients/go/internal/actorv1"
	"troupe.invalid/troupe.git/clients/go/internal/tap"
)

const (
	defaultConcurrency = 1024
	maxConcurrency     = 16384
	defaultTurnTimeout = 30 * time.Second
	// The node enforces the time limit. A handler's deadline is later by this much, and is there for its calls.
	turnDeadlineMargin = 2 * time.Second
)

// Hostable is an *ActorType with any state, or a workflow with its function.
type Hostable interface {
	declaration() (*actorv1.HostRequest_Type, error)
	newInstance() instance
}

// HostOptions modifies HostWith.
type HostOptions struct {
	// Concurrency is the number of handlers that run at once. Other turns wait, which does not count against their time
	// limit. The default is 1,024, and the limit 16,384.
	Concurrency int
}

// Host runs the handlers of actor types in this process. Different actors run concurrently. The types must not be
// changed afterwards.
func (c *Client) Host(ctx context.Context, types ...Hostable) (*Worker, error) {
	return c.HostWith(ctx, HostOptions{}, types...)
}

// HostWith is Host with options.
func (c *Client) HostWith(ctx context.Context, options HostOptions, types ...Hostable) (*Worker, error) {
	concurrency := cmp.Or(options.Concurrency, defaultConcurrency)
	if err := checkConcurrency(concurrency); err != nil {
		return nil, err
	}
	h := &actorHost{
		open:    &actorv1.HostRequest_Open{Client: c.name, Concurrency: uint32(concurrency)},
		types:   map[string]hostedType{},
		client:  c,
		places:  newPlaces(concurrency),
		hooks:   newPassivator(c.logger),
		tap:     tap.From(ctx),
		running: map[*invocationRun]*hostLink{},
	}
	for _, t := range types {
		declared, err := t.declaration()
		if err != nil {
			return nil, err
		}
		h.open.Types = append(h.open.Types, declared)
		limit := time.Duration(declared.TurnTimeoutMs) * time.Millisecond
		h.types[declared.Name] = hostedType{t, cmp.Or(limit, defaultTurnTimeout) + turnDeadlineMargin}
	}
	return c.startWorker(ctx, h.serve)
}

func checkConcurrency(concurrency int) error {
	if concurrency < 1 || concurrency > maxConcurrency {
		return Errorf(codes.InvalidArgument, "Concurrency is %d; use 1 to %d, or 0 for the default",
			concurrency, maxConcurrency)
	}
	return nil
}

type hostedType struct {
	Hostable
	deadline time.Duration
}

// actorHost has what outlasts a link: the declaration, and the handlers that have not returned.
type actorHost struct {
	open   *actorv1.HostRequest_Open
	types  map[string]hostedType
	client *Client
	hooks  *passivator
	tap    tap.Func
	// The node keeps to the declared concurrency, but two links may send for the same place.
	places *places

	// Also orders the reports of leftover.
	mutex   sync.Mutex
	running map[*invocationRun]*hostLink
	// More than one is open while the worker moves to new credentials.
	links []*hostLink
}

// hostLink has the instances of one link, with which they end. Only the goroutine that receives changes it.
type hostLink struct {
	*link
	stream    *duplex[actorv1.HostRequest, actorv1.HostResponse]
	instances map[uint64]*hostedInstance
	// Its share of actorHost.running, whose mutex guards it and the next.
	running int
	// The messages that earlier links are running, as far as the node knows.
	leftover map[*invocationRun]string
}

type hostedInstance struct {
	instance
	actor    string
	deadline time.Duration
	// Cancels the latest invocation.
	abandon context.CancelFunc
	// Counts the link, until it drops the instance, and a running invocation. The last of them passivates it. This also
	// orders the memory accesses of one invocation before those of the next.
	users atomic.Int32
}

func (h *actorHost) serve(l *link) error {
	hosting, err := h.attach(l)
	if err != nil {
		return err
	}
	defer h.detach(hosting)
	h.nameLeftover(nil)
	defer context.AfterFunc(l.draining, func() { hosting.stream.send(&actorv1.HostRequest{Drain: true}) })()
	for {
		response, err := hosting.stream.recv()
		if err != nil {
			return err
		}
		if response.Opened {
			l.established()
		}
		for _, number := range response.Passivated {
			h.drop(hosting, number)
		}
		for _, invocation := range response.Invocations {
			if err := h.start(hosting, invocation); err != nil {
				return err
			}
		}
		h.nameLeftover(hosting)
	}
}

func (h *actorHost) attach(l *link) (*hostLink, error) {
	// Connecting may take seconds, during which another link goes on.
	count, leftover := h.unfinished()
	stream, err := openDuplex(l, actorv1.NewHostServiceClient(l.node.conn).Host, &actorv1.HostRequest{
		Open: h.open, Leftover: proto.Uint32(uint32(count)), LeftoverMessages: slices.Collect(maps.Values(leftover)),
	})
	if err != nil {
		return nil, err
	}
	hosting := &hostLink{link: l, stream: stream, instances: map[uint64]*hostedInstance{}, leftover: leftover}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.links = append(h.links, hosting)
	announced := slices.Collect(maps.Keys(leftover))
	ended := slices.DeleteFunc(announced, func(run *invocationRun) bool { return h.running[run] != nil })
	if len(h.running) != count || len(ended) > 0 {
		h.reportLeftover(hosting, ended...)
	}
	return hosting, nil
}

// unfinished counts the invocations of all links, and gives the IDs of the messages that they are running.
func (h *actorHost) unfinished() (int, map[*invocationRun]string) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	messages := map[*invocationRun]string{}
	for run := range h.running {
		if id := run.messageID(); id != "" && len(messages) < maxConcurrency {
			messages[run] = id
		}
	}
	return len(h.running), messages
}

func (h *actorHost) detach(l *hostLink) {
	h.mutex.Lock()
	h.links = slices.DeleteFunc(h.links, func(other *hostLink) bool { return other == l })
	h.mutex.Unlock()
	for number := range l.instances {
		h.drop(l, number)
	}
	h.nameLeftover(l)
	if l.draining.Err() != nil {
		h.hooks.awaitAll(l.ctx)
	}
}

func (h *actorHost) drop(l *hostLink, number uint64) {
	if target := l.instances[number]; target != nil {
		target.abandon()
		delete(l.instances, number)
		h.leave(target)
	}
}

func (h *actorHost) leave(target *hostedInstance) {
	if target.users.Add(-1) > 0 {
		return
	}
	target.close()
	if hook := target.passivation(target.actor); hook != nil {
		h.hooks.start(target.actor, hook)
	}
}

func (h *actorHost) start(l *hostLink, invocation *actorv1.Invocation) error {
	target := l.instances[invocation.Instance]
	// If the instance is busy, the node has given up on its invocation.
	isNew := target == nil || target.users.Load() > 1
	if isNew {
		h.drop(l, invocation.Instance)
		name, _, _ := strings.Cut(invocation.Actor, ":")
		if h.types[name].Hostable == nil {
			return Errorf(codes.Internal, "the node sent a turn of %q, whose type was not declared", invocation.Actor)
		}
		target = &hostedInstance{
			instance: h.types[name].newInstance(), actor: invocation.Actor, deadline: h.types[name].deadline,
		}
		target.users.Store(1)
		l.instances[invocation.Instance] = target
	}
	ctx, cancel := context.WithCancel(l.ctx)
	target.abandon = cancel
	target.users.Add(1)
	run := &invocationRun{
		invocation: invocation, logger: h.client.logger, client: h.client, tap: h.tap, sendPartial: l.sendResult,
	}
	h.began(l, run)
	go func() {
		if isNew {
			h.hooks.awaitActor(ctx, invocation.Actor)
		}
		// Its callers may hold the place that it would wait for.
		if !slices.ContainsFunc(invocation.Turns, hasCallers) {
			h.places.acquire(ctx, run)
		}
		defer func() {
			// The node may answer the result with another invocation at once.
			cancel()
			h.places.release(run)
			h.leave(target)
			h.ended(l, run)
			l.sendResult(run.finalResult())
		}()
		limited, stop := context.WithTimeout(ctx, target.deadline)
		defer stop()
		run.run(limited, target.instance)
	}()
	return nil
}

func (l *hostLink) sendResult(result *actorv1.InvocationResult) {
	l.stream.send(&actorv1.HostRequest{Results: []*actorv1.InvocationResult{result}})
}

func hasCallers(turn *actorv1.Invocation_Turn) bool { return len(turn.Callers) > 0 }

func (h *actorHost) began(l *hostLink, run *invocationRun) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.running[run] = l
	l.running++
	h.reportToOthers(l)
}

func (h *actorHost) ended(l *hostLink, run *invocationRun) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	delete(h.running, run)
	l.running--
	h.reportToOthers(l, run)
}

// reportToOthers follows a change in the invocations of l. For the other links, they are leftover.
func (h *actorHost) reportToOthers(l *hostLink, ended ...*invocationRun) {
	for _, other := range h.links {
		if other != l {
			h.reportLeftover(other, ended...)
		}
	}
}

// nameLeftover tells the newest link of the messages that others have started since it was opened.
func (h *actorHost) nameLeftover(besides *hostLink) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if len(h.links) == 0 || h.links[len(h.links)-1] == besides {
		return
	}
	newest, report := h.links[len(h.links)-1], &actorv1.HostRequest{}
	for run, owner := range h.running {
		id, known := run.messageID(), newest.leftover[run]
		if owner == newest || id == known {
			continue
		}
		if known != "" {
			report.EndedMessages = append(report.EndedMessages, known)
		}
		report.LeftoverMessages = append(report.LeftoverMessages, id)
		newest.leftover[run] = id
	}
	if len(report.LeftoverMessages) > 0 {
		newest.stream.send(report)
	}
}

func (h *actorHost) reportLeftover(l *hostLink, ended ...*invocationRun) {
	report := &actorv1.HostRequest{Leftover: proto.Uint32(uint32(len(h.running) - l.running))}
	for _, run := range ended {
		if id, known := l.leftover[run]; known {
			report.EndedMessages = append(report.EndedMessages, id)
			delete(l.leftover, run)
		}
	}
	l.stream.send(report)
}
