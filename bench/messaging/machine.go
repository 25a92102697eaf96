package main

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
)

// The unit of the times in /proc, which Linux fixes for user space.
const ticksPerSecond = 100

// readProc returns nothing for a process that has ended.
func readProc(format string, arguments ...any) string {
	content, _ := os.ReadFile("/proc/" + fmt.Sprintf(format, arguments...))
	return string(content)
}

// lineAfter returns the rest of the first line that begins with label.
func lineAfter(text, label string) (string, bool) {
	_, rest, found := strings.Cut("\n"+text, "\n"+label)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.Trim(line, "\t :"), found
}

// sumOfFields adds the numbers with these indexes.
func sumOfFields(text string, indexes ...int) (sum float64) {
	fields := strings.Fields(text)
	for _, index := range indexes {
		if index < len(fields) {
			number, _ := strconv.ParseFloat(fields[index], 64)
			sum += number
		}
	}
	return sum
}

func describeMachine() string {
	model, _ := lineAfter(readProc("cpuinfo"), "model name")
	text := fmt.Sprintf("%d x %s, Linux %s", runtime.NumCPU(), model, strings.TrimSpace(readProc("sys/kernel/osrelease")))
	const tmpfsMagic = 0x01021994
	var disk syscall.Statfs_t
	if syscall.Statfs(os.TempDir(), &disk) == nil && disk.Type == tmpfsMagic {
		fmt.Fprintf(os.Stderr, "warning: %s is in memory, so syncs cost nothing; set TMPDIR to a disk\n", os.TempDir())
		text += ", data on tmpfs"
	}
	return text
}

func cpuSeconds(pids ...int) (seconds float64) {
	for _, pid := range pids {
		// The program's name may contain anything, so the fields are counted from its end.
		stat := readProc("%d/stat", pid)
		seconds += sumOfFields(stat[strings.LastIndex(stat, ")")+1:], 11, 12) / ticksPerSecond
	}
	return seconds
}

func idleSeconds() float64 {
	line, _ := lineAfter(readProc("stat"), "cpu ")
	return sumOfFields(line, 3, 4) / ticksPerSecond
}

// residentMiB leaves out mapped files, such as the program itself.
func residentMiB(pid int) (float64, error) { return memoryMiB(pid, "RssAnon") }

// peakResidentMiB includes mapped files.
func peakResidentMiB(pid int) (float64, error) { return memoryMiB(pid, "VmHWM") }

func memoryMiB(pid int, label string) (float64, error) {
	line, found := lineAfter(readProc("%d/status", pid), label)
	if !found {
		return 0, fmt.Errorf("cannot read the memory of process %d", pid)
	}
	return sumOfFields(line, 0) / 1024, nil
}
