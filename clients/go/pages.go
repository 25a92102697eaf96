package troupe

import (
	"context"
	"iter"
)

// paged yields the items of one page after another. The zero token asks for the first page, and follows the last.
func paged[Item any, Token comparable](ctx context.Context,
	fetch func(Token) ([]Item, Token, error)) iter.Seq2[Item, error] {
	return func(yield func(Item, error) bool) {
		var none Item
		var token, end Token
		for {
			items, next, err := fetch(token)
			if err != nil {
				yield(none, err)
				return
			}
			for _, item := range items {
				if ctx.Err() != nil {
					yield(none, interrupted(ctx))
					return
				}
				if !yield(item, nil) {
					return
				}
			}
			if token = next; token == end {
				return
			}
		}
	}
}
