package workflow

// This file converts between the application's values and errors, and their stored forms.

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"slices"
	"strings"

	"google.golang.org/genproto/googleapis/rpc/code"
	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

const (
	// The deepest values of a state are inside the state, its log and an entry.
	valueDepth      = 3
	maxMessageBytes = 1024
)

func isNone[T any]() bool {
	_, none := any((*T)(nil)).(*troupe.None)
	return none
}

// encode turns None into null, as other languages send it.
func encode[T any](name string, value T) (json.RawMessage, error) {
	if isNone[T]() {
		return json.RawMessage("null"), nil
	}
	text, err := jsonvalue.Encode(name, value)
	return json.RawMessage(text), err
}

func encodeForState[T any](name string, value T) (json.RawMessage, error) {
	text, err := encode(name, value)
	if err != nil {
		return nil, err
	}
	return text, checkStorable(name, text)
}

// checkStorable finds a value with which the whole state would be refused.
func checkStorable(name string, text json.RawMessage) error {
	return jsonvalue.CheckStatePart(name, string(text), valueDepth)
}

// decode lets None ignore whatever arrives.
func decode[T any](name string, text json.RawMessage) (value T, err error) {
	if !isNone[T]() {
		err = jsonvalue.Decode(name, string(text), &value)
	}
	return value, err
}

func orNull(text json.RawMessage) json.RawMessage {
	if len(text) == 0 {
		return json.RawMessage("null")
	}
	return text
}

// equalJSON ignores the order of members and the spelling of numbers, in which languages differ.
func equalJSON(a, b json.RawMessage) bool {
	first, firstErr := decode[any]("input", a)
	second, secondErr := decode[any]("input", b)
	return firstErr == nil && secondErr == nil && equalValues(first, second)
}

func equalValues(a, b any) bool {
	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equalValues)
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalValues)
	case json.Number:
		b, ok := b.(json.Number)
		return ok && (a == b || equalNumbers(a, b))
	}
	return a == b
}

func equalNumbers(a, b json.Number) bool {
	const precisionBits = 256
	first, _, firstErr := big.ParseFloat(a.String(), 10, precisionBits, big.ToNearestEven)
	second, _, secondErr := big.ParseFloat(b.String(), 10, precisionBits, big.ToNearestEven)
	return firstErr == nil && secondErr == nil && first.Cmp(second) == 0
}

// failure is the stored error of an entry or a run.
type failure struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func failuref(c codes.Code, format string, args ...any) *failure {
	return &failure{Code: code.Code(c).String(), Message: shorten(fmt.Sprintf(format, args...), maxMessageBytes)}
}

func shorten(message string, maxBytes int) string {
	if len(message) > maxBytes {
		message = message[:maxBytes] + "..."
	}
	return strings.ToValidUTF8(message, "")
}

// failureOf gives nil unless the error has a *troupe.Error.
func failureOf(err error) *failure {
	var coded *troupe.Error
	switch {
	case !errors.As(err, &coded) || coded == nil:
		return nil
	case err == error(coded):
		return failuref(coded.Code, "%s", coded.Message)
	}
	// The node gives a caller without the inspect permission only the text before these words.
	return failuref(coded.Code, "%s, caused by %v", coded.Message, err)
}

// err gives the error as the outcome of a request has it: a *troupe.Error that matches troupe.ErrApplication.
func (f *failure) err() error {
	if f == nil {
		return nil
	}
	text, err := json.Marshal(map[string]*failure{"error": f})
	if err != nil {
		return err
	}
	var outcome troupe.Outcome[troupe.None, troupe.None]
	if err := outcome.UnmarshalJSON(text); err != nil {
		return err
	}
	return outcome.Err
}
