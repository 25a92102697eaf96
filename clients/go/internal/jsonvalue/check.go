package jsonvalue

// This file finds what encoding/json would change silently, or refuse without saying where it is.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// flaw is a problem with the path to it, innermost step first.
type flaw struct {
	problem string
	path    []string
}

func flawf(format string, args ...any) *flaw { return &flaw{problem: fmt.Sprintf(format, args...)} }

func (f *flaw) under(format string, step any) *flaw {
	f.path = append(f.path, fmt.Sprintf(format, step))
	return f
}

func (f *flaw) describe(root string) string {
	const maxSteps = 16
	path := slices.Clone(f.path)
	slices.Reverse(path)
	if len(path) > maxSteps {
		path = append(path[:maxSteps], "...")
	}
	return root + strings.Join(path, "") + " " + f.problem
}

func tooDeep() *flaw {
	return flawf("is cyclic or nested too deeply; a state may have %d levels", maxStateDepth)
}

func checkString(text string) *flaw {
	if !utf8.ValidString(text) {
		return flawf("is not valid UTF-8; use []byte for binary data")
	}
	return nil
}

// valueCheck visits what encoding/json would encode. The argument levels is the number of objects and arrays that may
// still be nested.
type valueCheck struct {
	// A state is decoded into its own type, where an interface does not say what it held.
	isState bool
	// The state's previous text.
	stored string
	// Pointers can form a cycle without any nesting.
	pointers int
}

func (c valueCheck) value(v reflect.Value, levels int) *flaw {
	kind := v.Kind()
	if kind == reflect.Invalid || ((kind == reflect.Pointer || kind == reflect.Interface) && v.IsNil()) {
		return nil
	}
	if kind == reflect.Interface {
		if c.isState && !survivesInInterface(v.Elem().Type()) {
			return flawf("is an interface, so its %v would read back as something else; declare that type", v.Elem().Type())
		}
		return c.value(v.Elem(), levels)
	}
	if marshaler := marshalerOf(v); marshaler != nil {
		return c.marshaler(marshaler, levels)
	}
	switch kind {
	case reflect.String:
		return checkString(v.String())
	case reflect.Float32, reflect.Float64:
		if number := v.Float(); math.IsNaN(number) || math.IsInf(number, 0) {
			return flawf("is %v, which JSON cannot hold", number)
		}
	case reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return flawf("is a %v, which JSON cannot hold", v.Type())
	case reflect.Pointer:
		if c.pointers++; c.pointers > 2*maxValueDepth {
			return tooDeep()
		}
		return c.value(v.Elem(), levels)
	case reflect.Slice, reflect.Map, reflect.Array, reflect.Struct:
		return c.container(v, levels)
	}
	return nil
}

func (c valueCheck) container(v reflect.Value, levels int) *flaw {
	kind := v.Kind()
	switch {
	case kind == reflect.Map && !isKeyType(v.Type().Key()):
		return flawf("has keys of type %v, which JSON cannot hold", v.Type().Key())
	case isBytes(v.Type()) || ((kind == reflect.Slice || kind == reflect.Map) && v.IsNil()):
		return nil
	case levels == 0:
		return tooDeep()
	case kind == reflect.Struct:
		return c.fields(v, levels-1)
	case kind == reflect.Map:
		return c.entries(v, levels-1)
	}
	for i := range v.Len() {
		if f := c.value(v.Index(i), levels-1); f != nil {
			return f.under("[%d]", i)
		}
	}
	return nil
}

func (c valueCheck) fields(v reflect.Value, levels int) *flaw {
	fields := fieldsOf(v.Type())
	if len(fields) == 0 && hasUnexportedData(v) {
		return flawf(`is a %v, which has no exported fields; export them, or tag it json:"-"`, v.Type())
	}
	if c.isState {
		for _, field := range unexportedFieldsOf(v.Type()) {
			if value, err := v.FieldByIndexErr(field.Index); err == nil && !value.IsZero() {
				f := flawf(`is unexported, so its value would be lost; export it, or tag it json:"-"`)
				return f.under(".%s", field.Name)
			}
		}
	}
	for _, field := range fields {
		value, err := v.FieldByIndexErr(field.index)
		if err != nil || ((field.omitsZero || field.ambiguous) && value.IsZero()) {
			continue
		}
		f := c.value(value, levels)
		if field.ambiguous {
			f = flawf("is the JSON name of several fields, so none would be kept; rename one")
		}
		if f != nil {
			return f.under(".%s", field.name)
		}
	}
	return nil
}

func (c valueCheck) entries(v reflect.Value, levels int) *flaw {
	seen := map[string]bool{}
	for entry := v.MapRange(); entry.Next(); {
		key := entry.Key()
		var f *flaw
		switch {
		case key.Kind() == reflect.String:
			f = checkString(key.String())
		case key.Type().Implements(textMarshalerType) && (key.Kind() != reflect.Pointer || !key.IsNil()):
			text, _ := key.Interface().(encoding.TextMarshaler).MarshalText() // encoding/json reports the error.
			if f = checkString(string(text)); seen[string(text)] {
				return flawf("has two keys that encode as %.64q", text)
			}
			seen[string(text)] = true
		}
		if f == nil {
			f = c.value(entry.Value(), levels)
		}
		if f != nil {
			return f.under("[%.64q]", fmt.Sprint(key))
		}
	}
	return nil
}

var (
	marshalerType     = reflect.TypeFor[json.Marshaler]()
	textMarshalerType = reflect.TypeFor[encoding.TextMarshaler]()
)

func isMarshaler(t reflect.Type) bool {
	return t.NumMethod() > 0 && (t.Implements(marshalerType) || t.Implements(textMarshalerType))
}

func isKeyType(t reflect.Type) bool {
	isInteger := t.Kind() >= reflect.Int && t.Kind() <= reflect.Uintptr
	return isInteger || t.Kind() == reflect.String || t.Implements(textMarshalerType)
}

func isBytes(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
}

// survivesInInterface is false for what would come back as a string, or with strings for keys.
func survivesInInterface(t reflect.Type) bool {
	if isMarshaler(t) {
		return !t.Implements(textMarshalerType)
	}
	return !isBytes(t) && (t.Kind() != reflect.Map || t.Key().Kind() == reflect.String)
}

// marshalerOf returns nil unless the value encodes itself.
func marshalerOf(v reflect.Value) any {
	if v.Kind() != reflect.Pointer && v.CanAddr() {
		v = v.Addr()
	}
	if !isMarshaler(v.Type()) || !v.CanInterface() {
		return nil
	}
	return v.Interface()
}

func (c valueCheck) marshaler(marshaler any, levels int) *flaw {
	if m, ok := marshaler.(json.Marshaler); ok {
		text, err := m.MarshalJSON()
		if err != nil {
			return flawf("cannot be encoded: %v", err)
		}
		f := textCheck{text: string(text), uniqueKeys: true}.run(levels)
		var compact bytes.Buffer
		if f != nil && json.Compact(&compact, text) == nil && strings.Contains(c.stored, compact.String()) {
			return nil
		}
		return f
	}
	text, err := marshaler.(encoding.TextMarshaler).MarshalText()
	if err != nil {
		return flawf("cannot be encoded: %v", err)
	}
	return checkString(string(text))
}

// textCheck checks a value that is encoded already.
type textCheck struct {
	text       string
	uniqueKeys bool
	decoder    *json.Decoder
}

func (c textCheck) run(levels int) *flaw {
	c.decoder = json.NewDecoder(strings.NewReader(c.text))
	c.decoder.UseNumber()
	return c.value(levels)
}

func (c textCheck) token() (json.Token, *flaw) {
	start := c.decoder.InputOffset()
	token, err := c.decoder.Token()
	if err != nil {
		return nil, flawf("is not valid JSON: %v", err)
	}
	// The decoder puts U+FFFD in the place of what is invalid.
	if decoded, _ := token.(string); strings.Contains(decoded, "\uFFFD") {
		source := strings.ReplaceAll(c.text[start:c.decoder.InputOffset()], `\\`, "_")
		written := strings.Count(source, "\uFFFD") + strings.Count(strings.ToLower(source), `\ufffd`)
		if strings.Count(decoded, "\uFFFD") > written {
			return nil, flawf("has invalid UTF-8 or half a surrogate pair")
		}
	}
	return token, nil
}

func (c textCheck) value(levels int) *flaw {
	opening, f := c.token()
	if _, nests := opening.(json.Delim); !nests {
		return f
	}
	if levels == 0 {
		return tooDeep()
	}
	seen := map[json.Token]bool{}
	for i := 0; c.decoder.More(); i++ {
		format, step := "[%d]", json.Token(i)
		if opening == json.Delim('{') {
			if step, f = c.token(); f != nil {
				return f
			}
			if c.uniqueKeys && seen[step] {
				return flawf("has the key %.64q twice", step)
			}
			format, seen[step] = "[%.64q]", true
		}
		if f := c.value(levels - 1); f != nil {
			return f.under(format, step)
		}
	}
	_, f = c.token()
	return f
}
