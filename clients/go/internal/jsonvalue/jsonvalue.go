// Package jsonvalue encodes and decodes the application's values. It refuses those that would not read back as they are,
// with an error that names the field.
package jsonvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
)

const (
	maxStateDepth = 512
	// encoding/json decodes nothing deeper.
	maxValueDepth = 10000
)

// Encoded is a text from Encode. Passed to Encode again as the whole value, it costs nothing.
type Encoded string

// Encode checks and encodes a value. The path in its error begins with name.
func Encode(name string, value any) (string, error) {
	if text, is := value.(Encoded); is {
		return string(text), nil
	}
	if flaw := (valueCheck{}).value(reflect.ValueOf(value), maxValueDepth); flaw != nil {
		return "", errors.New(flaw.describe(name))
	}
	return Marshal(value)
}

// EncodeState accepts the encoded parts, such as a json.RawMessage, that the stored text has already.
func EncodeState(state any, stored string) (string, error) {
	if flaw := (valueCheck{isState: true, stored: stored}).value(reflect.ValueOf(state), maxStateDepth); flaw != nil {
		return "", errors.New(flaw.describe("state"))
	}
	return Marshal(state)
}

// Marshal encodes without checks. It leaves <, > and & unescaped, since size limits count the text.
func Marshal(value any) (string, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return "", fmt.Errorf("cannot encode a %T as JSON: %v", value, err)
	}
	return strings.TrimSuffix(text.String(), "\n"), nil
}

// Decode leaves target as it is if there is no text.
func Decode(name, text string, target any) error {
	if text == "" || target == nil {
		return nil
	}
	// encoding/json would replace half a surrogate pair.
	if _, raw := target.(*json.RawMessage); !raw && (strings.Contains(text, `\ud`) || strings.Contains(text, `\uD`)) {
		if flaw := (textCheck{text: text}).run(maxValueDepth); flaw != nil {
			return errors.New(flaw.describe(name))
		}
	}
	return Unmarshal(text, target)
}

// Unmarshal makes the numbers in an `any` json.Number, which keeps 64 bits.
func Unmarshal(text string, target any) error {
	return decodeAll(json.NewDecoder(strings.NewReader(text)), target)
}

// UnmarshalState refuses a field that the state's type lacks, because the next write would erase it.
func UnmarshalState(text string, state any) error {
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	err := decodeAll(decoder, state)
	// encoding/json has no type for this error.
	if err != nil && strings.HasPrefix(err.Error(), "json: unknown field") {
		return fmt.Errorf("%w; run a worker that has the field, or remove it with a higher SchemaVersion and Migrate", err)
	}
	return err
}

func decodeAll(decoder *json.Decoder, target any) error {
	decoder.UseNumber()
	if err := decoder.Decode(target); err != nil {
		return err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return errors.New("there is text after the JSON value")
	}
	return nil
}
