// This file checks that watches deliver every event once and in order, and that they report progress only after its events.

package main

import (
	"context"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/metadata"
)

// firstRevision is the revision of the first write to a new cluster.
const firstRevision int64 = 2

// A view is what one watch has received. It must hold all events below the prefix in the revisions [first, next).
type view struct {
	member      *member
	prefix      string
	first, next int64
	events      map[int64][]string // Each description starts with the key and its version.
}

var (
	views     journal[*view]
	deletions sync.Map // It maps a key to the time at which any watch first saw its deletion.
)

func deletionTime(key string) (time.Duration, bool) {
	if when, seen := deletions.Load(key); seen {
		return when.(time.Duration), true
	}
	return 0, false
}

// watch watches a prefix at a random member for a few seconds, sometimes slowly. It returns the revision at which to resume.
func watch(running context.Context, prefix string, from int64) int64 {
	ctx, cancel := context.WithTimeout(running, rand.N(8*time.Second))
	defer cancel()
	if oneIn(2) { // Truss reports more progress on the streams of Kubernetes' watch cache.
		ctx = metadata.AppendToOutgoingContext(ctx, "source", "cache")
	}
	v, slow := &view{anyMember(), prefix, from, from, map[int64][]string{}}, oneIn(4)
	stream, err := v.member.Watch(ctx)
	if err != nil {
		return from
	}
	defer views.add(0, v)
	create := &pb.WatchCreateRequest{Key: []byte(prefix), RangeEnd: endOf(prefix), StartRevision: from, PrevKv: oneIn(2), ProgressNotify: true}
	stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv returns the error of a failed stream.
	for {
		response, err := stream.Recv()
		if err != nil {
			return v.next
		}
		if response.Canceled {
			count("watches that a compaction canceled", 1)
			if response.CompactRevision <= v.next {
				report("watch", "%s canceled a watch at revision %d: %v", v.member, v.next, response)
			}
			return max(v.next, response.CompactRevision)
		}
		v.receive(response)
		if oneIn(20) {
			stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}})
		} else if slow && oneIn(100) {
			pause(running, 4*time.Second)
		}
	}
}

// receive adds a response to the view, and checks the order of its events.
func (v *view) receive(response *pb.WatchResponse) {
	floor := v.next
	for _, event := range response.Events {
		kv, previous := event.Kv, event.PrevKv
		if kv.ModRevision < floor {
			report("watch", "%s sent %s at revision %d, but the watch had reached %d", v.member, kv.Key, kv.ModRevision, floor)
		}
		if event.Type == mvccpb.DELETE {
			deletions.LoadOrStore(string(kv.Key), now())
		} else if previous != nil && previous.Version != kv.Version-1 {
			report("watch", "%s sent version %d of %s with the previous version %d", v.member, kv.Version, kv.Key, previous.Version)
		}
		description := fmt.Sprintf("%s %d %d %08x", kv.Key, kv.Version, kv.Lease, crc32.ChecksumIEEE(kv.Value))
		v.events[kv.ModRevision] = append(v.events[kv.ModRevision], description)
		floor = max(floor, kv.ModRevision) // Further events of this revision may follow, but only in the same response.
		v.next = floor + 1
	}
	// In Truss, every header means that all events up to its revision have been sent. etcd promises this only for progress reports.
	if !response.Created {
		v.next = max(v.next, response.Header.Revision+1)
	}
}

// checkWatches compares all views with each other, and with the puts of the set.
func checkWatches() {
	history := observedHistory()
	for _, v := range views.all() {
		for revision := v.first; revision < v.next; revision++ {
			got := v.events[revision]
			count(watchEvents, len(got))
			if v.prefix == "" && len(got) == 0 { // Every revision has an event.
				report("watch", "%s skipped revision %d in a watch of all keys from %d", v.member, revision, v.first)
			} else if all, known := history[revision]; known {
				want := slices.DeleteFunc(slices.Clone(all), func(event string) bool { return !strings.HasPrefix(event, v.prefix) })
				if !slices.Equal(got, want) {
					report("watch", "%s sent %q instead of %q at revision %d to a watch of %q from %d", v.member, got, want, revision, v.prefix, v.first)
				}
			}
		}
	}
	for _, e := range set.all() {
		if events, known := history[e.revision]; known && !strings.HasPrefix(events[0], e.key+" 1 ") {
			report("watch", "%s was put at revision %d, but the watches received %q", e.key, e.revision, events)
		}
	}
}

// observedHistory returns the events of each revision, according to the first watch of all keys that received it.
func observedHistory() map[int64][]string {
	history := map[int64][]string{}
	for _, v := range views.all() {
		for revision, events := range v.events {
			if v.prefix == "" && history[revision] == nil {
				history[revision] = events
			}
		}
	}
	return history
}
