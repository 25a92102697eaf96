// Package cron computes a reminder's ticks as a node does. actor/timers/cron.h has the rules. The common libraries
// differ from them when the clocks change, and in how they combine the two day fields.
package cron

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

var nicknames = map[string]string{
	"@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *", "@monthly": "0 0 1 * *", "@weekly": "0 0 * * 0",
	"@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@hourly": "0 * * * *",
}

type field struct {
	label       string
	first, last int
	names       []string
}

const minute, hour, day, month, weekday = 0, 1, 2, 3, 4

var fields = [...]field{
	{"minute", 0, 59, nil},
	{"hour", 0, 23, nil},
	{"day of month", 1, 31, nil},
	{"month", 1, 12, strings.Fields("jan feb mar apr may jun jul aug sep oct nov dec")},
	{"day of week", 0, 7, strings.Fields("sun mon tue wed thu fri sat")},
}

// Schedule is a parsed cron expression.
type Schedule struct {
	// For each field, one bit for each value.
	values [len(fields)]uint64
	// Both day fields are restricted, so a day has to match only one.
	eitherDay bool
	// It ticks by elapsed time when the clocks change, and not once for each time of day.
	realTime bool
}

// Parse reads five fields, or a nickname such as "@daily".
func Parse(text string) (*Schedule, error) {
	if len(text) > 256 {
		return nil, errors.New("a schedule has at most 256 bytes")
	}
	text = strings.ToLower(strings.TrimSpace(text))
	parts := strings.FieldsFunc(cmp.Or(nicknames[text], text), func(r rune) bool { return r == ' ' || r == '\t' })
	if len(parts) != len(fields) {
		return nil, errors.New("a schedule has five fields (minute, hour, day of month, month, day of week), " +
			"or is one of @yearly, @annually, @monthly, @weekly, @daily, @midnight and @hourly")
	}
	s := &Schedule{
		eitherDay: parts[day][0] != '*' && parts[weekday][0] != '*',
		realTime:  parts[minute][0] == '*' || parts[hour][0] == '*',
	}
	for index, part := range parts {
		for item := range strings.SplitSeq(part, ",") {
			if err := s.add(index, item); err != nil {
				return nil, fmt.Errorf("%s: %w", fields[index].label, err)
			}
		}
	}
	if !s.eitherDay && !s.hasDate() {
		return nil, errors.New("day of month: none of the given months has that day")
	}
	return s, nil
}

func (s *Schedule) add(index int, item string) error {
	span, stepText, hasStep := strings.Cut(item, "/")
	begin, end, err := parseSpan(index, span, hasStep)
	if err != nil {
		return err
	}
	step := 1
	if hasStep {
		if step = number(stepText); step < 1 {
			return fmt.Errorf("%q is not a valid step; it must be at least 1", stepText)
		}
	}
	for value := begin; value <= end; value += min(step, 64) {
		if index == weekday {
			s.values[index] |= 1 << (value % 7)
		} else {
			s.values[index] |= 1 << value
		}
	}
	return nil
}

func parseSpan(index int, span string, hasStep bool) (begin, end int, err error) {
	f := fields[index]
	if begin, end = f.first, f.last; index == weekday {
		end = 6
	}
	if span == "*" {
		return begin, end, nil
	}
	from, to, isRange := strings.Cut(span, "-")
	switch begin, err = f.parse(from); {
	case err != nil || (!isRange && !hasStep):
		return begin, begin, err
	case !isRange && begin > end: // Sunday as 7
		return 0, end, nil
	case !isRange:
		return begin, end, nil
	}
	if end, err = f.parse(to); index == weekday && end == 0 && begin > 0 {
		end = 7
	}
	if err == nil && end < begin {
		err = fmt.Errorf("the range %q ends before it begins", span)
	}
	return begin, end, err
}

func (f field) parse(text string) (int, error) {
	if place := slices.Index(f.names, text); place >= 0 {
		return f.first + place, nil
	}
	if value := number(text); value >= f.first && value <= f.last {
		return value, nil
	}
	return 0, fmt.Errorf("%q is not between %d and %d", text, f.first, f.last)
}

// number gives -1 unless the text has only digits.
func number(text string) int {
	value, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return -1
	}
	return int(value)
}

func (s *Schedule) has(index, value int) bool { return s.values[index]>>value&1 != 0 }

func (s *Schedule) hasDate() bool {
	const leapYear = 2000
	for t := time.Date(leapYear, 1, 1, 0, 0, 0, 0, time.UTC); t.Year() == leapYear; t = t.AddDate(0, 0, 1) {
		if s.has(month, int(t.Month())) && s.has(day, t.Day()) {
			return true
		}
	}
	return false
}

// Next gives the first tick that is later than after.
func (s *Schedule) Next(after time.Time, zone *time.Location) time.Time {
	// Each pass covers a stretch of time with one UTC offset. What a clock shows is written as a time in UTC.
	begin := after.In(zone)
	from := shown(begin).Truncate(time.Minute).Add(time.Minute)
	if jump, _ := begin.ZoneBounds(); !s.realTime && !jump.IsZero() {
		// Times that were shown before the clock was set back have had their tick.
		from = later(from, shown(jump.Add(-time.Nanosecond)).Truncate(time.Minute).Add(time.Minute))
	}
	for {
		match := s.firstFrom(from)
		tick := later(begin, begin.Add(match.Sub(shown(begin))))
		_, end := begin.ZoneBounds()
		if !end.IsZero() && !end.After(begin) {
			end = begin.Add(24 * time.Hour) // ZoneBounds can miss the last day of a leap year.
		}
		if end.IsZero() || tick.Before(end) {
			return tick
		}
		if begin, from = end, match; s.realTime {
			from = shown(begin).Add(time.Minute - 1).Truncate(time.Minute)
		}
	}
}

func shown(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

func later(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

func (s *Schedule) firstFrom(t time.Time) time.Time {
	for {
		byDate, byWeek := s.has(day, t.Day()), s.has(weekday, int(t.Weekday()))
		switch {
		case !s.has(month, int(t.Month())) || !((byDate && byWeek) || (s.eitherDay && (byDate || byWeek))):
			t = t.Truncate(24*time.Hour).AddDate(0, 0, 1)
		case !s.has(hour, t.Hour()):
			t = t.Truncate(time.Hour).Add(time.Hour)
		case !s.has(minute, t.Minute()):
			t = t.Add(time.Minute)
		default:
			return t
		}
	}
}
