// This file checks that transactions on lists and on registers are strictly serializable.

package main

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	appendPrefix      = "list/"
	keysPerGeneration = 3
	// never is the return time of a transaction with an unknown outcome, which may take effect at any later time.
	never = math.MaxInt64
)

type stepKind string

const (
	readStep   stepKind = "read"
	appendStep stepKind = "append"
	writeStep  stepKind = "write"
)

// A step is one operation of a transaction. Its value is a list of transaction IDs, each of which follows a space.
type step struct {
	kind  stepKind
	key   int
	value string
}

// A transactionWorkload mixes reads with one kind of change.
type transactionWorkload struct {
	prefix  string
	change  stepKind
	counter string
	history journal[porcupine.Operation]
}

var (
	lists     = transactionWorkload{prefix: appendPrefix, change: appendStep, counter: listOperations}
	registers = transactionWorkload{prefix: "register/", change: writeStep, counter: registerOperations}
)

// transact runs one random transaction. An append reads its list first, and then requires that the list is unchanged.
func (w *transactionWorkload) transact(m *member) {
	id, generation := w.history.nextID()
	record := func(steps []step, start, end time.Duration) {
		w.history.add(generation, porcupine.Operation{Input: steps, Call: int64(start), Return: int64(end)})
	}
	steps := w.randomSteps(id)
	var guards []*pb.Compare
	var ops []*pb.RequestOp
	for _, s := range steps {
		key := fmt.Sprintf("%s%d/%d", w.prefix, generation, s.key)
		switch s.kind {
		case readStep:
			ops = append(ops, rangeOp(keyRequest(key)))
		case writeStep:
			ops = append(ops, putOp(key, []byte(s.value), 0))
		case appendStep:
			start := now()
			response, err := m.Range(ctx, keyRequest(key))
			if err != nil {
				return
			}
			list, revision := valueAndRevision(response)
			record([]step{{readStep, s.key, list}}, start, now())
			ops = append(ops, putOp(key, []byte(list+s.value), 0))
			guards = append(guards, &pb.Compare{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}})
		}
	}

	start := now()
	response, err := m.txn(guards, ops...)
	if err == nil {
		for i := range steps {
			if steps[i].kind == readStep {
				steps[i].value, _ = valueAndRevision(response.Responses[i].GetResponseRange())
			}
		}
		record(steps, start, now())
		return
	}
	changes := slices.DeleteFunc(steps, func(s step) bool { return s.kind == readStep })
	if len(changes) > 0 && !errors.Is(err, errNoEffect) {
		record(changes, start, never)
	}
}

// randomSteps returns up to four steps. A transaction may change each key only once.
func (w *transactionWorkload) randomSteps(id int) []step {
	var steps []step
	for range 1 + rand.N(4) {
		s := step{w.change, rand.N(keysPerGeneration), fmt.Sprint(" ", id)}
		if oneIn(2) || slices.Contains(steps, s) {
			s.kind, s.value = readStep, ""
		}
		steps = append(steps, s)
	}
	return steps
}

// The model treats the keys of a generation as one object, so a linearizable history is strictly serializable.
var model = porcupine.Model{
	Init: func() any { return [keysPerGeneration]string{} },
	Step: func(state, input, _ any) (bool, any) {
		values := state.([keysPerGeneration]string)
		for _, s := range input.([]step) {
			switch s.kind {
			case readStep:
				if values[s.key] != s.value {
					return false, state
				}
			case writeStep:
				values[s.key] = s.value
			case appendStep:
				values[s.key] += s.value
			}
		}
		return true, values
	},
}

// check saves each generation for which Porcupine finds no valid order, or runs out of time. All clients must have stopped.
func (w *transactionWorkload) check() {
	for generation, history := range w.history.generations {
		history = withoutUnobservedChanges(history)
		count(w.counter, len(history))
		if result := porcupine.CheckOperationsTimeout(model, history, time.Minute); result != porcupine.Ok {
			path := filepath.Join(*resultsDir, fmt.Sprintf("history-%s-%d", w.change, generation))
			report("transaction", "Porcupine's result for %s is %q", filepath.Base(path), result)
			if err := os.WriteFile(path, fmt.Appendln(nil, history), 0o644); err != nil {
				report("transaction", "the history was not saved: %v", err)
			}
		}
	}
}

// withoutUnobservedChanges shortens the search: a transaction with an unknown outcome may as well have failed if no read saw it.
func withoutUnobservedChanges(history []porcupine.Operation) []porcupine.Operation {
	observed := map[string]bool{}
	for _, operation := range history {
		for _, s := range operation.Input.([]step) {
			if s.kind == readStep {
				for id := range strings.FieldsSeq(s.value) {
					observed[id] = true
				}
			}
		}
	}
	return slices.DeleteFunc(history, func(operation porcupine.Operation) bool {
		return operation.Return == never && !observed[strings.TrimSpace(operation.Input.([]step)[0].value)]
	})
}
