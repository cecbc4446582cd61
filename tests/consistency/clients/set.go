// This file checks that an acknowledged put is never lost, that a rejected put never appears, and that no put is applied twice.

package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	setPrefix        = "set/"
	meanElementBytes = 1000
	maxElementBytes  = 1 << 20
)

// An element of the set is a key that is put once.
type element struct {
	key      string
	revision int64 // The revision is zero unless the put was acknowledged.
	err      error
}

var set journal[element]

// addElement puts a new key. Occasionally, the same transaction also lists the keys of its generation.
func addElement(m *member) {
	id, generation := set.nextID()
	prefix := fmt.Sprintf("%s%d/", setPrefix, generation)
	key := fmt.Sprint(prefix, id)
	size := min(int(rand.ExpFloat64()*rand.ExpFloat64()*meanElementBytes), maxElementBytes) // The sizes have a long tail.
	ops := []*pb.RequestOp{putOp(key, bytes.Repeat([]byte{byte(id)}, size), 0)}
	var earlier []element
	if oneIn(40) {
		ops, earlier = append(ops, rangeOp(prefixRequest(prefix))), set.entries(generation)
	}

	response, err := m.txn(nil, ops...)
	added := element{key, response.GetHeader().GetRevision(), err}
	set.add(generation, added)
	if err != nil {
		return
	}
	count(setElements, 1)
	if len(ops) > 1 {
		checkElements(m, append(earlier, added), response.Responses[1].GetResponseRange())
	}
}

// checkElements compares a list of keys with the puts that had ended before the list was requested.
func checkElements(m *member, elements []element, list *pb.RangeResponse) {
	present := map[string]*mvccpb.KeyValue{}
	for _, kv := range list.GetKvs() {
		present[string(kv.Key)] = kv
	}
	for _, e := range elements {
		kv := present[e.key]
		switch {
		case e.err == nil && kv.GetModRevision() != e.revision:
			report("set", "%s has %s at revision %d, but its put returned %d", m, e.key, kv.GetModRevision(), e.revision)
		case kv.GetVersion() > 1:
			report("set", "%s has applied the put of %s %d times", m, e.key, kv.Version)
		case kv != nil && errors.Is(e.err, errNoEffect):
			report("set", "%s has %s, although its put was rejected: %v", m, e.key, e.err)
		}
	}
}
