package jsonvalue

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
)

// jsonField is a field of a struct, or of a struct embedded in it, as encoding/json sees it.
type jsonField struct {
	name      string
	index     []int
	tagged    bool
	omitsZero bool
	// Another field has an equal claim to the name, so encoding/json leaves out both.
	ambiguous bool
}

var fieldCache sync.Map

// fieldsOf leaves out the fields that are unexported, tagged "-", or hidden by another of their name.
func fieldsOf(t reflect.Type) []jsonField {
	if cached, found := fieldCache.Load(t); found {
		return cached.([]jsonField)
	}
	all := collectFields(t, nil, nil)
	var fields []jsonField
	for i, field := range all {
		hidden := false
		for j, other := range all {
			if i != j && other.name == field.name {
				hidden = hidden || other.rank() < field.rank()
				field.ambiguous = field.ambiguous || other.rank() == field.rank()
			}
		}
		if !hidden {
			fields = append(fields, field)
		}
	}
	fieldCache.Store(t, fields)
	return fields
}

// rank is lowest for the field that gets a name: the least nested, and among those a tagged one.
func (f jsonField) rank() int {
	if f.tagged {
		return 2 * len(f.index)
	}
	return 2*len(f.index) + 1
}

func collectFields(t reflect.Type, index []int, outer []reflect.Type) (fields []jsonField) {
	if slices.Contains(outer, t) {
		return nil
	}
	for i := range t.NumField() {
		field := t.Field(i)
		tag := strings.Split(field.Tag.Get("json"), ",")
		inner, embedded := embeddedStruct(field)
		path := append(slices.Clip(index), i)
		switch {
		case isLeftOut(field) || (!field.IsExported() && !embedded):
		case embedded && tag[0] == "":
			fields = append(fields, collectFields(inner, path, append(outer, t))...)
		default:
			fields = append(fields, jsonField{
				name: cmp.Or(tag[0], field.Name), index: path, tagged: tag[0] != "",
				omitsZero: slices.Contains(tag[1:], "omitzero"),
			})
		}
	}
	return fields
}

// embeddedStruct gives the type of a field that embeds a struct, or a pointer to one.
func embeddedStruct(field reflect.StructField) (reflect.Type, bool) {
	inner := field.Type
	if inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	return inner, field.Anonymous && inner.Kind() == reflect.Struct
}

var unexportedCache sync.Map

// unexportedFieldsOf gives the fields of a struct, and of those that it embeds, that are lost although no tag says so.
func unexportedFieldsOf(t reflect.Type) []reflect.StructField {
	cached, found := unexportedCache.Load(t)
	if !found {
		cached, _ = unexportedCache.LoadOrStore(t, collectUnexported(t, nil, nil))
	}
	return cached.([]reflect.StructField)
}

func collectUnexported(t reflect.Type, index []int, outer []reflect.Type) (fields []reflect.StructField) {
	// A type that decodes itself can restore its fields. Those of a protobuf message are its runtime's caches.
	pointer := reflect.PointerTo(t)
	if slices.Contains(outer, t) || pointer.Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		pointer.Implements(reflect.TypeFor[proto.Message]()) {
		return nil
	}
	for i := range t.NumField() {
		field := t.Field(i)
		field.Index = append(slices.Clip(index), i)
		switch inner, embedded := embeddedStruct(field); {
		case isLeftOut(field):
		case embedded && !isMarshaler(reflect.PointerTo(inner)):
			fields = append(fields, collectUnexported(inner, field.Index, append(outer, t))...)
		case !embedded && !field.IsExported():
			fields = append(fields, field)
		}
	}
	return fields
}

func isLeftOut(field reflect.StructField) bool { return field.Tag.Get("json") == "-" }

// hasUnexportedData is for a struct without JSON fields.
func hasUnexportedData(v reflect.Value) bool {
	for i := range v.NumField() {
		if field := v.Type().Field(i); !isLeftOut(field) && !v.Field(i).IsZero() {
			return true
		}
	}
	return false
}
