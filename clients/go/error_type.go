package troupe

import (
	"reflect"
	"strings"
)

const maxErrorTypeBytes = 128

// ErrorType names the class of an error, such as "CardDeclined". A step's error reaches its workflow as an *Error, so
// errors.As cannot find the step's own type there, but ErrorType gives the same name on both sides.
//
// The name is the Type of an *Error, or else that of the outermost Go type in err that comes from none of the packages
// errors, fmt and troupe. It is empty if there is neither.
func ErrorType(err error) string {
	if err == nil {
		return ""
	}
	if e, is := err.(*Error); is && e != nil {
		return limitErrorType(e.Type)
	}
	t := reflect.TypeOf(err)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if from := t.PkgPath(); from != "" && from != "errors" && from != "fmt" && from != reflect.TypeFor[Error]().PkgPath() {
		return limitErrorType(t.Name())
	}
	switch wrapper := err.(type) {
	case interface{ Unwrap() error }:
		return ErrorType(wrapper.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range wrapper.Unwrap() {
			if name := ErrorType(inner); name != "" {
				return name
			}
		}
	}
	return ""
}

func limitErrorType(name string) string {
	return strings.ToValidUTF8(name[:min(len(name), maxErrorTypeBytes)], "")
}
