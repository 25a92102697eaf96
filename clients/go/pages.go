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

// fetchAhead starts fetch, and returns a function that waits for its page. That function fetches again if the first
// attempt had failed before it was called, because the failure may be long past, or if ctx has ended since.
func fetchAhead[Page any](ctx context.Context, fetch func() (Page, error)) func() (Page, error) {
	var page Page
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		page, err = fetch()
	}()
	return func() (Page, error) {
		select {
		case <-done:
			if err != nil || ctx.Err() != nil {
				return fetch()
			}
		default:
			<-done
		}
		return page, err
	}
}
