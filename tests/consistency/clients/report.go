// This file collects the problems that the checks find, and counts what they have covered.

package main

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

const maxPrintedPerKind = 10

// A run fails if one of these counters is zero, because a check then had nothing to examine.
const (
	listOperations     = "operations on lists"
	registerOperations = "operations on registers"
	setElements        = "acknowledged elements of the set"
	lockedUpdates      = "updates under the lock"
	sharedLocks        = "locks taken by several calls with one lease"
	abandonedQueues    = "queues that failed calls have left without a key"
	leaseRenewals      = "lease renewals"
	endedLeases        = "leases that were watched until their end"
	watchEvents        = "watch events"
)

var (
	began       = time.Now()
	reportMutex sync.Mutex
	problems    = map[string]int{}
	counters    = map[string]int{
		listOperations: 0, registerOperations: 0, setElements: 0, lockedUpdates: 0, sharedLocks: 0,
		abandonedQueues: 0, leaseRenewals: 0, endedLeases: 0, watchEvents: 0,
	}
)

// now returns the monotonic time since the program started.
func now() time.Duration { return time.Since(began) }

func count(counter string, n int) {
	reportMutex.Lock()
	defer reportMutex.Unlock()
	counters[counter] += n
}

func report(kind, format string, values ...any) {
	reportMutex.Lock()
	defer reportMutex.Unlock()
	problems[kind]++
	if problems[kind] <= maxPrintedPerKind {
		fmt.Printf("%s PROBLEM (%s): %s\n", time.Now().UTC().Format("15:04:05.000"), kind, fmt.Sprintf(format, values...))
	}
}

// summarize prints the counters and returns the exit code. All clients must have stopped.
func summarize() int {
	for _, counter := range slices.Sorted(maps.Keys(counters)) {
		fmt.Printf("%10d %s\n", counters[counter], counter)
		if counters[counter] == 0 {
			report("coverage", "there were no %s", counter)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(problems)) {
		fmt.Printf("%10d problems of the kind %q\n", problems[kind], kind)
	}
	return min(len(problems), 1)
}
