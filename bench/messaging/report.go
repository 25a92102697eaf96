package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

const prefix = "messaging."

// result has one value for each run.
type result struct {
	name, unit string
	values     []float64
	// For a ratio, the results that it divides.
	of, to *result
}

// summary gives a ratio as that of the medians, so it agrees with the results that are printed beside it.
func (x *result) summary() (median, least, most float64) {
	median, least, most = spread(x.values)
	if x.of != nil {
		numerator, _, _ := x.of.summary()
		denominator, _, _ := x.to.summary()
		median = numerator / denominator
	}
	return median, least, most
}

// report prints results in the formats of troupe-bench.
type report struct {
	machine  string
	runs     int
	duration time.Duration
	results  []*result
	noise    []float64
	notes    []string
	errors   int
}

// add appends a run's value to the named result, and returns that.
func (r *report) add(name, unit string, value float64) *result {
	index := slices.IndexFunc(r.results, func(x *result) bool { return x.name == prefix+name })
	if index < 0 {
		index = len(r.results)
		r.results = append(r.results, &result{name: prefix + name, unit: unit})
	}
	r.results[index].values = append(r.results[index].values, value)
	return r.results[index]
}

// addRatio compares two results whose runs have alternated.
func (r *report) addRatio(name string, of, to *result) {
	ratio := &result{name: prefix + name, unit: "x", of: of, to: to}
	for run, value := range of.values {
		ratio.values = append(ratio.values, value/to.values[run])
	}
	r.results = append(r.results, ratio)
}

func (r *report) describe(peer string) {
	if !strings.Contains(r.machine, peer) {
		r.machine += "; " + peer
	}
}

func (r *report) note(format string, arguments ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, arguments...))
}

func (r *report) withNoise() []*result {
	if len(r.noise) == 0 {
		return r.results
	}
	return append(slices.Clone(r.results), &result{name: "noise.cpu_percent", unit: "%", values: r.noise})
}

func spread(values []float64) (median, least, most float64) {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	return (sorted[(n-1)/2] + sorted[n/2]) / 2, sorted[0], sorted[n-1]
}

// exact has at least four digits, for programs that compare.
func exact(value float64) string {
	decimals := 4
	for limit := 1.0; decimals > 0 && value >= limit; limit *= 10 {
		decimals--
	}
	return strconv.FormatFloat(value, 'f', decimals, 64)
}

// grouped has no more digits than a run can repeat: "81,865", "0.13".
func grouped(value float64) string {
	if value < 10 {
		return fmt.Sprintf("%.2f", value)
	} else if value < 1000 {
		return fmt.Sprintf("%.1f", value)
	}
	text := fmt.Sprintf("%.0f", value)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}

func (r *report) jsonLines() string {
	type line struct {
		Name  string      `json:"name"`
		Value any         `json:"value"`
		Unit  string      `json:"unit"`
		Min   json.Number `json:"min,omitempty"`
		Max   json.Number `json:"max,omitempty"`
	}
	lines := []line{{Name: "machine", Value: r.machine}}
	for _, x := range r.withNoise() {
		median, least, most := x.summary()
		lines = append(lines,
			line{x.name, json.Number(exact(median)), x.unit, json.Number(exact(least)), json.Number(exact(most))})
	}
	var text strings.Builder
	for _, l := range append(lines, line{Name: "errors", Value: r.errors, Unit: "1"}) {
		if err := json.NewEncoder(&text).Encode(l); err != nil {
			panic(err)
		}
	}
	return text.String()
}

func (r *report) table() string {
	var rows [][2]string
	for _, x := range r.withNoise() {
		median, least, most := x.summary()
		rows = append(rows, [2]string{x.name, fmt.Sprintf("%s (%s - %s)", grouped(median), grouped(least), grouped(most))})
	}
	rows = append(rows, [2]string{"errors", strconv.Itoa(r.errors)})
	left, right := 0, 0
	for _, row := range rows {
		left, right = max(left, len(row[0])), max(right, len(row[1]))
	}
	var text strings.Builder
	fmt.Fprintf(&text, "machine: %s\nmedian (min - max) of %d runs of %g s\n\n", r.machine, r.runs, r.duration.Seconds())
	for _, row := range rows {
		fmt.Fprintf(&text, "%-*s  %*s\n", left, row[0], right, row[1])
	}
	for _, note := range r.notes {
		fmt.Fprintln(&text, note)
	}
	return text.String()
}
