// Exactly the lines that are marked as wrong must fail to compile.
package main

import (
	"context"

	troupe "troupe.invalid/troupe.git/clients/go"
)

type (
	cart  struct{}
	stock struct{}
)

var (
	reserve  = troupe.NewMethod[stock, int, bool]("stock", "reserve")
	reserved = troupe.NewMethod[cart, troupe.Outcome[string, bool], troupe.None]("cart", "reserved")
	counted  = troupe.NewMethod[cart, troupe.Outcome[string, int], troupe.None]("cart", "counted")
)

func handler(context.Context, *troupe.Turn[stock], int) (bool, error) { return true, nil }

func use(ctx context.Context, client *troupe.Client, turn *troupe.Turn[cart]) (ok bool, text string) {
	reserve.Handle(&troupe.ActorType[stock]{}, handler)
	reserve.Handle(&troupe.ActorType[cart]{}, handler)  // wrong
	reserved.Handle(&troupe.ActorType[cart]{}, handler) // wrong
	ok, _ = reserve.Ask(ctx, client, "tea", 1)
	ok, _ = reserve.Ask(ctx, turn, "tea", 1)
	ok, _ = reserve.Ask(ctx, client, "tea", "one") // wrong
	text, _ = reserve.Ask(ctx, client, "tea", 1)   // wrong
	reserve.Send(turn, "tea", 1)
	reserve.Send(turn, "tea", true)          // wrong
	reserve.RemindAt(turn, "r", turn.Now, 1) // wrong
	troupe.Request(turn, reserve, "tea", 1, reserved, "context")
	troupe.Request(turn, reserve, "tea", 1, counted, "context") // wrong
	troupe.Request(turn, reserve, "tea", 1, reserved, 7)        // wrong
	return ok, text
}

func main() {}
