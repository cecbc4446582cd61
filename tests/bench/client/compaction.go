package main

import (
	"context"
	"encoding/json"
	"flag"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var compactionLimit = flag.Duration("compaction-limit", time.Minute, "stop measuring if the compaction takes longer than this")

// overwrite puts random objects in a closed loop while the function work runs, and returns the statistics of that period.
func overwrite(m members, work func()) map[string]float64 {
	var took latencies
	var failed atomic.Int64
	var stop atomic.Bool
	start := time.Now()
	go func() {
		work()
		stop.Store(true)
	}()
	concurrently(*clients, func(worker int) {
		for !stop.Load() {
			request, sent := &pb.PutRequest{Key: key(rand.IntN(*keys)), Value: object()}, time.Now()
			if _, err := m.kv(worker).Put(ctx, request); err == nil {
				took.add(sent)
			} else {
				failed.Add(1)
			}
		}
	})
	seconds := time.Since(start).Seconds()
	return map[string]float64{"seconds": seconds, "puts_per_s": float64(len(took.ms)) / seconds,
		"p99_ms": took.quantile(.99), "failed": float64(failed.Load())}
}

// compact compacts the whole history, and returns whether the member finished within the limit.
func compact(m members) bool {
	revision := must(m.kv(0).Range(ctx, &pb.RangeRequest{Key: key(0), CountOnly: true})).Header.Revision
	limited, cancel := context.WithTimeout(ctx, *compactionLimit)
	defer cancel()
	_, err := m.kv(0).Compact(limited, &pb.CompactionRequest{Revision: revision, Physical: true})
	if status.Code(err) == codes.DeadlineExceeded || limited.Err() != nil {
		return false
	}
	return must(true, err)
}

// compaction prints one line of JSON. The warm-up and the first measurement create the revisions that the compaction deletes.
func compaction(m members) {
	overwrite(m, func() { time.Sleep(*duration / 2) })
	normal := overwrite(m, func() { time.Sleep(*duration) })
	var finished bool
	compacting := overwrite(m, func() { finished = compact(m) })
	json.NewEncoder(os.Stdout).Encode(map[string]any{"normal": normal, "compacting": compacting, "finished": finished})
}
