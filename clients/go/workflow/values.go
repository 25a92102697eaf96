package workflow

// This file converts between the application's values and JSON.

import (
	"strings"

	"google.golang.org/grpc/codes"

	troupe "troupe.invalid/troupe.git/clients/go"
	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

func isNone[T any]() bool {
	_, none := any((*T)(nil)).(*troupe.None)
	return none
}

// encode turns None into null, as other languages send it.
func encode[T any](name string, value T) (string, error) {
	if isNone[T]() {
		return "null", nil
	}
	return jsonvalue.Encode(name, value)
}

// decode lets None ignore whatever arrives.
func decode[T any](name, text string) (value T, err error) {
	if !isNone[T]() {
		err = jsonvalue.Decode(name, text, &value)
	}
	return value, err
}

func tooLong(what, text string, limit int) error {
	return troupe.Errorf(codes.OutOfRange, "%s has %d bytes, and the limit is %d; keep large data in keys",
		what, len(text), limit)
}

func shorten(message string, maxBytes int) string {
	if len(message) > maxBytes {
		message = message[:maxBytes] + "..."
	}
	return strings.ToValidUTF8(message, "")
}
