package main

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
)

type step struct {
	Op    string `json:"op"` // "get", "put", "delete" or "increment"
	Key   string `json:"key"`
	Value string `json:"value"` // for an increment, the number to add
}

// Every request is recorded as a transaction. A get is one without comparisons, and a compare-and-swap has one.
// In comparisons and results, the empty value stands for a missing key.
type request struct {
	Compare map[string]string `json:"compare"`
	Success []step            `json:"success"`
	Failure []step            `json:"failure"`
}

type reply struct {
	Succeeded bool     `json:"succeeded"`
	Results   []string `json:"results"` // for each step that ran: the value of a get or an increment, "deleted" or ""
}

// The values of the keys of one group.
type state map[string]string

// A missing key counts as 0. Histories have only numbers in the keys that they increment.
func number(value string) int64 {
	parsed, _ := strconv.ParseInt(value, 10, 64)
	return parsed
}

func execute(before state, txn request) (state, reply) {
	result := reply{Succeeded: true, Results: []string{}}
	steps := txn.Success
	for key, value := range txn.Compare {
		if before[key] != value {
			result.Succeeded, steps = false, txn.Failure
		}
	}
	after := state{}
	for key, value := range before {
		after[key] = value
	}
	for _, each := range steps {
		outcome := ""
		switch each.Op {
		case "get":
			outcome = after[each.Key]
		case "put":
			after[each.Key] = each.Value
		case "increment":
			after[each.Key] = strconv.FormatInt(number(after[each.Key])+number(each.Value), 10)
			outcome = after[each.Key]
		case "delete":
			if after[each.Key] != "" {
				outcome = "deleted"
			}
			delete(after, each.Key)
		}
		result.Results = append(result.Results, outcome)
	}
	return after, result
}

func describe(steps []step) string {
	var texts []string
	for _, each := range steps {
		texts = append(texts, strings.TrimSpace(each.Op+" "+each.Key+" "+each.Value))
	}
	return strings.Join(texts, ", ")
}

// An operation's input is a request. Its output is a *reply, which is nil if the outcome is unknown.
var model = porcupine.Model{
	Init: func() any { return state{} },
	Step: func(before, input, output any) (bool, any) {
		after, expected := execute(before.(state), input.(request))
		actual := output.(*reply)
		return actual == nil || reflect.DeepEqual(*actual, expected), after
	},
	Equal: func(a, b any) bool { return reflect.DeepEqual(a, b) },
	DescribeOperation: func(input, output any) string {
		txn := input.(request)
		text := describe(txn.Success)
		if len(txn.Compare) > 0 {
			text = fmt.Sprintf("if %v then %s else %s", txn.Compare, text, describe(txn.Failure))
		}
		if actual := output.(*reply); actual != nil {
			return fmt.Sprintf("%s -> %t %q", text, actual.Succeeded, actual.Results)
		}
		return text + " -> unknown"
	},
}
