package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var (
	writes = flag.Float64("writes", 100, "updates per second of the task steady")
	reads  = flag.Float64("reads", 100, "reads (see -read-kind) per second of the task steady")
)

// arrivals sends one type of request at random (Poisson) intervals, without waiting for responses.
type arrivals struct {
	perSecond float64
	send      func(n int) error
	latencies // Latency counts from the time at which a request was due.
	failed    atomic.Int64
}

// schedule returns the times of the requests from the start of the run. Sorted uniform times are a Poisson process with a
// fixed number of arrivals, so every server gets the same number of requests.
func (a *arrivals) schedule() []time.Duration {
	times := make([]time.Duration, int(a.perSecond*duration.Seconds()))
	for n := range times {
		times[n] = rand.N(*duration)
	}
	slices.Sort(times)
	return times
}

// run returns when the duration has passed and all responses have arrived.
func (a *arrivals) run() {
	var pending sync.WaitGroup
	times := a.schedule()
	start := time.Now()
	for n, offset := range times {
		due := start.Add(offset)
		time.Sleep(time.Until(due))
		pending.Add(1)
		go func(due time.Time) {
			defer pending.Done()
			if a.send(n) == nil {
				a.add(due)
			} else {
				a.failed.Add(1)
			}
		}(due)
	}
	time.Sleep(time.Until(start.Add(*duration)))
	pending.Wait()
}

// update returns the transaction with which Kubernetes replaces an object that it last saw at the given revision.
func update(i int, revision int64) *pb.TxnRequest {
	return &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key(i), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key(i), Value: object()}}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key(i)}}}}}
}

// steady prints "ready" when the load begins, and one line of JSON when the load has ended.
func steady(m members) {
	revisions := make([]atomic.Int64, *keys)
	for i, pair := range must(m.kv(0).Range(ctx, &pb.RangeRequest{Key: key(0), RangeEnd: key(*keys), KeysOnly: true})).Kvs {
		revisions[i].Store(pair.ModRevision)
	}
	order := rand.Perm(*keys)
	var events, expectedEvents atomic.Int64
	write := &arrivals{perSecond: *writes, send: func(n int) error {
		i := order[n%*keys]
		response, err := m.kv(n).Txn(ctx, update(i, revisions[i].Load()))
		if err == nil && response.Succeeded {
			revisions[i].Store(response.Header.Revision)
			expectedEvents.Add(int64(len(m)))
		}
		return err
	}}
	read := &arrivals{perSecond: *reads, send: reader(m, &events)}
	fmt.Println("ready")
	concurrently(2, func(i int) { []*arrivals{write, read}[i].run() })
	for tries := 0; tries < 100 && events.Load() < expectedEvents.Load(); tries++ {
		time.Sleep(20 * time.Millisecond)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{
		"writes": len(write.ms), "reads": len(read.ms),
		"failed": write.failed.Load() + read.failed.Load(), "events_missing": expectedEvents.Load() - events.Load(),
		"write_p50_ms": write.quantile(.5), "write_p99_ms": write.quantile(.99), "write_p999_ms": write.quantile(.999),
		"read_p50_ms": read.quantile(.5), "read_p99_ms": read.quantile(.99)})
}
