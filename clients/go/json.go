package troupe

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"strings"

	"google.golang.org/grpc/codes"
)

const (
	maxStateDepth = 512
	// encoding/json decodes nothing deeper.
	maxValueDepth = 10000
)

// encodeJSON refuses a value that would not read back as it is. The error names the field, beginning with name.
func encodeJSON(name string, value any) (string, error) {
	if flaw := (valueCheck{}).value(reflect.ValueOf(value), maxValueDepth); flaw != nil {
		return "", Errorf(codes.InvalidArgument, "%s", flaw.describe(name))
	}
	return marshalJSON(value)
}

// encodeOptional gives no text for nil.
func encodeOptional(name string, value any) (string, error) {
	if value == nil {
		return "", nil
	}
	return encodeJSON(name, value)
}

// encodeState accepts the encoded parts, such as a json.RawMessage, that the stored text has already.
func encodeState(state any, stored string) (string, error) {
	if flaw := (valueCheck{isState: true, stored: stored}).value(reflect.ValueOf(state), maxStateDepth); flaw != nil {
		return "", Errorf(codes.InvalidArgument, "%s", flaw.describe("state"))
	}
	return marshalJSON(state)
}

// marshalJSON leaves <, > and & unescaped, since size limits count the text.
func marshalJSON(value any) (string, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return "", Errorf(codes.InvalidArgument, "cannot encode a %T as JSON: %v", value, err)
	}
	return strings.TrimSuffix(text.String(), "\n"), nil
}

// decodeJSON leaves target as it is if there is no text.
func decodeJSON(name, text string, target any) error {
	if text == "" || target == nil {
		return nil
	}
	// encoding/json would replace half a surrogate pair.
	if _, raw := target.(*json.RawMessage); !raw && (strings.Contains(text, `\ud`) || strings.Contains(text, `\uD`)) {
		if flaw := (textCheck{text: text}).run(maxValueDepth); flaw != nil {
			return errors.New(flaw.describe(name))
		}
	}
	return unmarshalJSON(text, target)
}

// unmarshalJSON makes the numbers in an `any` json.Number, which keeps 64 bits.
func unmarshalJSON(text string, target any) error {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(target); err != nil {
		return err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return errors.New("there is text after the JSON value")
	}
	return nil
}
