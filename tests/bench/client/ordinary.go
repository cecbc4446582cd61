package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// samples collects latencies by name. A failed request counts with the time that it took.
type samples struct {
	sync.Mutex
	ms     map[string][]float64
	failed int
}

func (s *samples) add(name string, due time.Time, err error) {
	s.Lock()
	defer s.Unlock()
	s.ms[name] = append(s.ms[name], float64(time.Since(due).Microseconds())/1000)
	if err != nil {
		s.failed++
	}
}

// ordinary sends 50 puts and 50 gets a second with a 5 s timeout, watches its own keys, and holds a lease that it abandons after 3 s.
func ordinary(m members) {
	conn, background := m[0], context.Background()
	kv, leases := pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	results := samples{ms: map[string][]float64{}}
	watch := must(pb.NewWatchClient(conn).Watch(background))
	watch.Send(watchRequest("/ordinary", 0))
	must(watch.Recv())
	kept := must(leases.LeaseGrant(background, &pb.LeaseGrantRequest{TTL: 5})).ID
	abandoned := must(leases.LeaseGrant(background, &pb.LeaseGrantRequest{TTL: 3})).ID
	must(kv.Put(background, &pb.PutRequest{Key: []byte("/ordinary/abandoned"), Lease: abandoned}))
	renewals := must(leases.LeaseKeepAlive(background))
	fmt.Println("ready")
	start := time.Now()
	var expiry, abandonedAt, events, acknowledged atomic.Int64
	go func() {
		for response, err := watch.Recv(); err == nil; response, err = watch.Recv() {
			for _, event := range response.Events {
				if strings.HasSuffix(string(event.Kv.Key), "abandoned") {
					if event.Kv.Version == 0 {
						expiry.Store(time.Now().UnixMilli())
					}
				} else if due, err := time.Parse(time.RFC3339Nano, string(event.Kv.Value)); err == nil {
					results.add("event", due, nil)
					events.Add(1)
				}
			}
		}
	}()
	go func() {
		for ; ; time.Sleep(time.Second) {
			renewals.Send(&pb.LeaseKeepAliveRequest{ID: kept})
			if time.Since(start) < 3500*time.Millisecond {
				renewals.Send(&pb.LeaseKeepAliveRequest{ID: abandoned})
				abandonedAt.Store(time.Now().UnixMilli())
			}
		}
	}()
	var pending sync.WaitGroup
	for i, due := 0, start.Add(time.Second); due.Sub(start) < *duration; i, due = i+1, due.Add(10*time.Millisecond) {
		time.Sleep(time.Until(due))
		pending.Add(1)
		go func() {
			defer pending.Done()
			ctx, cancel := context.WithTimeout(background, 5*time.Second)
			defer cancel()
			key := fmt.Sprint("/ordinary/", i%100/2)
			if i%2 == 0 {
				err := errorOf(kv.Put(ctx, put(key, []byte(due.Format(time.RFC3339Nano)))))
				results.add("put", due, err)
				if err == nil {
					acknowledged.Add(1)
				}
			} else {
				results.add("get", due, errorOf(kv.Range(ctx, &pb.RangeRequest{Key: []byte(key)})))
			}
		}()
	}
	pending.Wait()
	for limit := time.Now().Add(30 * time.Second); time.Now().Before(limit) && (expiry.Load() == 0 || events.Load() < acknowledged.Load()); {
		time.Sleep(20 * time.Millisecond)
	}
	expiry.CompareAndSwap(0, time.Now().UnixMilli())
	ctx, cancel := context.WithTimeout(background, 20*time.Second)
	defer cancel()
	left, err := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: kept})
	results.Lock()
	figures := map[string]float64{"failed": float64(results.failed), "lease_lost": 0, "events_missing": float64(max(0, acknowledged.Load()-events.Load())),
		"expiry_late_ms": float64(expiry.Load() - abandonedAt.Load() - 3000)}
	if err != nil || left.TTL < 0 {
		figures["lease_lost"] = 1
	}
	for name, ms := range results.ms {
		slices.Sort(ms)
		figures[name+"_p50_ms"], figures[name+"_p99_ms"] = ms[len(ms)/2], ms[len(ms)*99/100]
	}
	json.NewEncoder(os.Stdout).Encode(figures)
}
