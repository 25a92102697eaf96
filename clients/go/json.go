package troupe

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"

	"google.golang.org/grpc/codes"
)

// encodeJSON leaves <, > and & unescaped, since size limits count the text.
func encodeJSON(value any) (string, error) {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return "", Errorf(codes.InvalidArgument, "cannot encode a %T as JSON: %v", value, err)
	}
	// A json.RawMessage may hold any bytes, and protobuf would refuse them.
	return strings.ToValidUTF8(strings.TrimSuffix(text.String(), "\n"), "\uFFFD"), nil
}

// encodeOptional gives no text for nil.
func encodeOptional(value any) (string, error) {
	if value == nil {
		return "", nil
	}
	return encodeJSON(value)
}

// decodeJSON leaves target as it is if there is no text. In an `any`, numbers become json.Number, which keeps 64 bits.
func decodeJSON(text string, target any) error {
	if text == "" || target == nil {
		return nil
	}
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
