// Package mocks implements the Go SDK's interfaces as release 0.4 declares them. Never edit a type to make it compile
// (docs/internals/releasing.md). Hostable is absent, because its methods are not exported.
package mocks

import (
	"context"
	"time"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/troupetest"
)

var (
	_ troupe.Asker       = asker{}
	_ troupe.Sender      = sender{}
	_ troupetest.Cluster = cluster{}
)

type asker struct{}

func (asker) Ask(context.Context, string, string, any, any, ...troupe.CallOption) error { return nil }

type sender struct{}

func (sender) Send(string, string, any) {}
func (sender) Tell(string, string, any) {}

type cluster struct{}

func (cluster) Client() *troupe.Client                     { return nil }
func (cluster) Host(...troupe.Hostable) *troupe.Worker     { return nil }
func (cluster) Now() time.Time                             { return time.Time{} }
func (cluster) Settle()                                    {}
func (cluster) AllowUnhandled()                            {}
func (cluster) Advance(time.Duration)                      {}
func (cluster) State(string, any) bool                     { return false }
func (cluster) Reminders(string) []troupetest.Reminder     { return nil }
func (cluster) DeadLetters(string) []troupetest.DeadLetter { return nil }
func (cluster) Replay(string) int                          { return 0 }
