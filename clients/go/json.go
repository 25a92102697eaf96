package troupe

// This file gives the errors of encoding their code.

import (
	"google.golang.org/grpc/codes"

	"troupe.invalid/troupe.git/clients/go/internal/jsonvalue"
)

// encodeJSON refuses a value that would not read back as it is. The error names the field, beginning with name.
func encodeJSON(name string, value any) (string, error) {
	return encodedOrInvalid(jsonvalue.Encode(name, value))
}

// encodeOptional gives no text for nil.
func encodeOptional(name string, value any) (string, error) {
	if value == nil {
		return "", nil
	}
	return encodeJSON(name, value)
}

func encodeState(state any, stored string) (string, error) {
	return encodedOrInvalid(jsonvalue.EncodeState(state, stored))
}

func marshalJSON(value any) (string, error) { return encodedOrInvalid(jsonvalue.Marshal(value)) }

func encodedOrInvalid(text string, err error) (string, error) {
	if err != nil {
		return "", Errorf(codes.InvalidArgument, "%v", err)
	}
	return text, nil
}

func decodeJSON(name, text string, target any) error { return jsonvalue.Decode(name, text, target) }
