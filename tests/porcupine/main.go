// Checks with Porcupine that a history of key-value requests is linearizable.
//
//	check-history [-timeout=60s] [-visualize=FILE.html] HISTORY
//
// HISTORY has one JSON object per line, as tests/process/harness/coordination_history.py writes them. All keys start out
// missing. Exit codes: 0 linearizable, 1 not linearizable, 2 bad input, 3 undecided at the timeout.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

const (
	exitLinearizable = iota
	exitViolation
	exitBadInput
	exitUndecided
)

type record struct {
	Group   string  `json:"group"`
	Client  int     `json:"client"`
	Call    int64   `json:"call"`
	Return  int64   `json:"return"`
	Request request `json:"request"`
	Reply   *reply  `json:"reply"` // null if the outcome is unknown
}

func (r record) validate() error {
	if r.Client < 0 || r.Return < r.Call || len(r.Request.Success) == 0 {
		return errors.New("it needs a client from 0 on, a return after its call, and a request with steps")
	}
	for _, steps := range [][]step{r.Request.Success, r.Request.Failure} {
		for _, each := range steps {
			if each.Op != "get" && each.Op != "put" && each.Op != "delete" && each.Op != "increment" {
				return fmt.Errorf("unknown op %q", each.Op)
			}
		}
	}
	return nil
}

// Returns the operations by group of keys. No request spans groups, so the history is linearizable if each group's is.
func readHistory(path string) (map[string][]porcupine.Operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	decoder := json.NewDecoder(file)
	decoder.DisallowUnknownFields()
	var records []record
	var end int64
	for {
		var next record
		if err = decoder.Decode(&next); err == io.EOF {
			break
		} else if err == nil {
			err = next.validate()
		}
		if err != nil {
			return nil, fmt.Errorf("%s, record %d: %w", path, len(records)+1, err)
		}
		records = append(records, next)
		if next.Return > end {
			end = next.Return
		}
	}
	if len(records) == 0 {
		return nil, fmt.Errorf("%s is empty", path)
	}
	history := map[string][]porcupine.Operation{}
	for _, each := range records {
		// It may take effect at any later time. Taking effect after all others is the same as never.
		if each.Reply == nil {
			each.Return = end + 1
		}
		history[each.Group] = append(history[each.Group], porcupine.Operation{
			ClientId: each.Client, Input: each.Request, Call: each.Call, Output: each.Reply, Return: each.Return,
		})
	}
	return history, nil
}

// Stops at the first group that fails, and draws its history.
func check(history map[string][]porcupine.Operation, timeout time.Duration, visualization string) int {
	var groups []string
	for group := range history {
		groups = append(groups, group)
	}
	sort.Strings(groups)
	for _, group := range groups {
		result, info := porcupine.CheckOperationsVerbose(model, history[group], timeout)
		fmt.Printf("%s: %d operations: %s\n", group, len(history[group]), result)
		if result == porcupine.Ok {
			continue
		}
		if err := porcupine.VisualizePath(model, info, visualization); err != nil {
			fmt.Fprintln(os.Stderr, "error:", err)
		} else {
			fmt.Println("see", visualization)
		}
		if result == porcupine.Illegal {
			return exitViolation
		}
		return exitUndecided
	}
	return exitLinearizable
}

func main() {
	timeout := flag.Duration("timeout", time.Minute, "the time for each group, after which the check fails")
	visualization := flag.String("visualize", "history.html", "where to draw a history that fails")
	flag.Parse()
	if flag.NArg() != 1 || *timeout <= 0 {
		fmt.Fprintln(os.Stderr, "usage: check-history [-timeout=60s] [-visualize=FILE.html] HISTORY")
		os.Exit(exitBadInput)
	}
	history, err := readHistory(flag.Arg(0))
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(exitBadInput)
	}
	os.Exit(check(history, *timeout, *visualization))
}
