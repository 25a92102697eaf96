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

// noState is the text of the state None. Each attempt of a step has that state, so it bypasses the encoder and the decoder.
const noState = "{}"

func encodeState(state any, stored string) (string, error) {
	if _, none := state.(*None); none {
		return noState, nil
	}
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
