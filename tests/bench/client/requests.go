package main

import (
	"context"
	"encoding/json"
	"flag"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	operationName = flag.String("operation", "put", "the request of the task requests")
	rate          = flag.Float64("rate", 0, "requests per second of the tasks failover, which requires it, and requests (default: -clients callers that never pause)")
	count         = flag.Int("count", 0, "without -rate, the number of requests to send (default: as many as fit into -duration)")
	timeout       = flag.Duration("timeout", 10*time.Second, "time after which a request of the tasks requests, leases and failover fails")
	warmUp        = flag.Duration("warm-up", 0, "duration of small reads on the connection before the task requests measures")
	besideList    = flag.String("beside-list", "", "a prefix that the task requests also lists once, on the same connection")
)

// etcdClient returns etcd's own Go client, with its load balancing, retries and lease renewals. It does not use TLS.
func etcdClient() *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop()}))
}

type operation func(context.Context) error

func list(client *clientv3.Client, prefix string) operation {
	return func(ctx context.Context) error { return errorOf(client.Get(ctx, prefix, clientv3.WithPrefix())) }
}

func operations(client *clientv3.Client) map[string]operation {
	value := string(object())
	anyKey := func() string { return string(key(rand.IntN(*keys))) }
	lease := sync.OnceValue(func() clientv3.LeaseID { return must(client.Grant(ctx, 600)).ID })
	return map[string]operation{
		"put":   func(ctx context.Context) error { return errorOf(client.Put(ctx, anyKey(), value)) },
		"get":   func(ctx context.Context) error { return errorOf(client.Get(ctx, anyKey())) },
		"renew": func(ctx context.Context) error { return errorOf(client.KeepAliveOnce(ctx, lease())) },
		"list":  list(client, *keyPrefix),
		"put-batch": func(ctx context.Context) error {
			var puts []clientv3.Op
			for _, i := range rand.Perm(*keys)[:*batch] {
				puts = append(puts, clientv3.OpPut(string(key(i)), value))
			}
			return errorOf(client.Txn(ctx).Then(puts...).Commit())
		},
		"snapshot": func(ctx context.Context) error {
			stream, err := client.Snapshot(ctx)
			if err != nil {
				return err
			}
			defer stream.Close()
			return errorOf(io.Copy(io.Discard, stream))
		},
	}
}

// failures counts failed requests, and logs the first error.
type failures struct{ atomic.Int64 }

func (f *failures) try(send operation) {
	limited, cancel := context.WithTimeout(ctx, *timeout)
	defer cancel()
	if err := send(limited); err != nil && f.Add(1) == 1 {
		log.Print(err)
	}
}

// repeat calls send as -rate, -clients, -count and -duration prescribe.
func repeat(send func()) *latencies {
	if *rate > 0 {
		open := &arrivals{perSecond: *rate, send: func(int) error { send(); return nil }}
		open.run()
		return &open.latencies
	}
	var took latencies
	var taken atomic.Int64
	end := time.Now().Add(*duration)
	concurrently(*clients, func(int) {
		for taken.Add(1) <= int64(*count) || *count == 0 && time.Now().Before(end) {
			sent := time.Now()
			send()
			took.add(sent)
		}
	})
	return &took
}

// requests repeats one operation, and prints one line of JSON. A failed request counts with the time that it took.
func requests(members) {
	client := etcdClient()
	send := operations(client)[*operationName]
	if send == nil {
		log.Fatalf("unknown operation %q", *operationName)
	}
	for start := time.Now(); time.Since(start) < *warmUp; time.Sleep(50 * time.Millisecond) {
		must(client.Get(ctx, "warm-up"))
	}
	var failed failures
	start, listSeconds := time.Now(), make(chan float64)
	go func() {
		if *besideList != "" {
			failed.try(list(client, *besideList))
		}
		listSeconds <- time.Since(start).Seconds()
	}()
	took := repeat(func() { failed.try(send) })
	seconds := time.Since(start).Seconds()
	figures := map[string]float64{"seconds": seconds, "beside_list_seconds": <-listSeconds, "p50_ms": took.quantile(.5), "p99_ms": took.quantile(.99)}
	figures["failed"] = float64(failed.Load())
	figures["per_s"] = (float64(len(took.ms)) - figures["failed"]) / seconds
	json.NewEncoder(os.Stdout).Encode(figures)
}
