// The driver through which clients/conformance tests the SDK. Its README.md describes the protocol.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
)

type object = map[string]any

// command has the arguments of all operations. Those whose type depends on the operation stay encoded.
type command struct {
	ID        int
	Op        string
	TimeoutMs int64 `json:"timeout_ms"`
	Stream    int

	Endpoints       []string
	EndpointsOnly   bool `json:"endpoints_only"`
	Spread          bool
	Token, CA, Cert string
	TokenFile       string `json:"token_file"`

	Scripts       [][]command
	Granted, Scan bool

	Key, Value, Data     argument
	Prefix, Initial, Arg json.RawMessage

	TTLMs     int64   `json:"ttl_ms"`
	Lease     uint64  `json:",string"`
	IfVersion *uint64 `json:"if_version,string"`
	IfAbsent  bool    `json:"if_absent"`
	By        int64   `json:",string"`
	Above     *int64  `json:",string"`
	// That of a key as a string, or that of a workflow's code as a number.
	Version          json.Number
	Compare          []command
	Success, Failure []command
	Writes           []command
	Name, Cursor     string
	Wait             bool

	Keys              [][]byte
	FromKey           []byte `json:"from_key"`
	ToKey             []byte `json:"to_key"`
	Reverse, Snapshot bool
	Count             int

	Actor, Method, Type      string
	IdempotencyKey           string `json:"idempotency_key"`
	Durable, Stall, Extended bool
	Hooks                    bool
	SchemaVersion            uint32 `json:"schema_version"`
	Concurrency              int
	InboxCapacity            int     `json:"inbox_capacity"`
	TurnTimeoutMs            int64   `json:"turn_timeout_ms"`
	PerSecond                float64 `json:"per_second"`
	Retry                    struct {
		MaxAttempts      int     `json:"max_attempts"`
		MaxDurationMs    int64   `json:"max_duration_ms"`
		InitialBackoffMs int64   `json:"initial_backoff_ms"`
		Multiplier       float64 `json:"backoff_multiplier"`
		MaxBackoffMs     int64   `json:"max_backoff_ms"`
		NoJitter         bool    `json:"no_jitter"`
	}

	Run, Status string
	Withdraw    bool
	FromEntry   *int `json:"from_entry"`
	Input       json.RawMessage
	KeepMs      int64 `json:"keep_ms"`

	Topic, To, Pattern, Group, Client, Consumer, Filter string

	MaxAttempts uint32 `json:"max_attempts"`
	Reject      int
	Ms          int64
	Rewind      bool
	Ordered     bool
	Hold        string
	MaxMessages *uint64 `json:"max_messages"`
	MaxAgeMs    *int64  `json:"max_age_ms"`
	MaxBytes    *uint64 `json:"max_bytes"`
	Messages    []troupe.Record
	WaitMs      int64  `json:"wait_ms"`
	Next        uint64 `json:",string"`

	Pool       string
	Size       uint32
	Tasks      [][]byte
	QuotaBytes uint64 `json:"quota_bytes"`
	Path       troupe.Path
	Operations []command
}

// argument is bytes, or a list of them, in most operations. Those are decoded at once, and not while a script is timed.
type argument struct {
	json  json.RawMessage
	bytes []byte
	list  [][]byte
}

func (a *argument) UnmarshalJSON(text []byte) error {
	a.json = bytes.Clone(text)
	// A failure means that the operation reads it as something else.
	if json.Unmarshal(text, &a.bytes) != nil {
		_ = json.Unmarshal(text, &a.list)
	}
	return nil
}

func decode[T any](text json.RawMessage) (value T) {
	if text != nil {
		if err := json.Unmarshal(text, &value); err != nil {
			log.Fatalf("a bad argument: %v", err)
		}
	}
	return value
}

func (c command) key() string        { return string(c.Key.bytes) }
func (c command) value() []byte      { return c.Value.bytes }
func (c command) prefix() string     { return string(decode[[]byte](c.Prefix)) }
func (c command) ttl() time.Duration { return millis(c.TTLMs) }

func (c command) keyVersion() uint64 { return decode[uint64](json.RawMessage(cmp.Or(c.Version, "0"))) }
func (c command) codeVersion() int   { return decode[int](json.RawMessage(cmp.Or(c.Version, "0"))) }

func (c command) retryPolicy() troupe.RetryPolicy {
	return troupe.RetryPolicy{
		MaxAttempts: c.Retry.MaxAttempts, MaxDuration: millis(c.Retry.MaxDurationMs), Multiplier: c.Retry.Multiplier,
		InitialBackoff: millis(c.Retry.InitialBackoffMs), MaxBackoff: millis(c.Retry.MaxBackoffMs),
		NoJitter: c.Retry.NoJitter,
	}
}

func millis(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond }

// optional turns an absent argument into an untyped nil.
func optional(text json.RawMessage) any {
	if text == nil {
		return nil
	}
	return text
}

type driver struct {
	client atomic.Pointer[troupe.Client]
	// Streams and workers by the ID of their command, leases by theirs, and locks by name.
	handles   sync.Map
	recording atomic.Pointer[recording]

	outputMutex sync.Mutex
	output      *json.Encoder
}

// stream has what later commands can do with a stream or a worker.
type stream struct {
	close, drain func(context.Context) error
	cursor       func() string
	next         func() (troupe.Entry, error, bool)
}

func (d *driver) write(line object) {
	if r := d.recording.Load(); r != nil {
		r.add(line)
	} else {
		d.print(line)
	}
}

func (d *driver) print(line object) {
	d.outputMutex.Lock()
	defer d.outputMutex.Unlock()
	if err := d.output.Encode(line); err != nil {
		log.Fatal(err)
	}
}

func (d *driver) emit(c command, event object) { d.write(object{"stream": c.ID, "event": event}) }

func handle[T any](d *driver, key any) T {
	found, _ := d.handles.Load(key)
	value, ok := found.(T)
	if !ok {
		log.Fatalf("the driver has no %T for %v", value, key)
	}
	return value
}

func describe(err error) object {
	failure := &troupe.Error{Code: codes.Unknown, Message: err.Error()}
	errors.As(err, &failure)
	return object{
		"code": code.Code(failure.Code).String(), "unknown": errors.Is(err, troupe.ErrUnknownOutcome),
		"reason": failure.Reason, "message": failure.Message,
	}
}

func (d *driver) connect(c command) (object, error) {
	config := troupe.Config{
		Endpoints: c.Endpoints, EndpointsOnly: c.EndpointsOnly, OrderedEndpoints: !c.Spread,
		Token: c.Token, TokenFile: c.TokenFile, Timeout: 30 * time.Second,
	}
	if c.CA != "" {
		var err error
		if config.TLS, err = troupe.LoadTLS(c.CA, c.Cert, decode[string](c.Key.json)); err != nil {
			return nil, err
		}
	}
	client, err := troupe.New(config)
	if err == nil {
		d.client.Store(client)
	}
	return nil, err
}

// run writes the command's reply, and returns it unless it is an error.
func (d *driver) run(c command) object {
	ctx, cancel := context.WithTimeout(context.Background(), millis(c.TimeoutMs))
	defer cancel()
	reply, err := d.dispatch(ctx, c)
	if err != nil {
		d.write(object{"id": c.ID, "error": describe(err)})
		return nil
	}
	if reply == nil {
		reply = object{}
	}
	d.write(object{"id": c.ID, "ok": reply})
	return reply
}

func main() {
	d := &driver{output: json.NewEncoder(os.Stdout)}
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 32<<20)
	for lines.Scan() {
		switch c := decode[command](lines.Bytes()); c.Op {
		case "load", "play", "flush":
			d.runScripts(c)
		default:
			go d.run(c)
		}
	}
	if err := lines.Err(); err != nil {
		log.Fatal(err)
	}
}
