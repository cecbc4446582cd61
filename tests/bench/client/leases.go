package main

import (
	"context"
	"encoding/json"
	"flag"
	"os"
	"sync/atomic"
	"time"
)

var ttl = flag.Int64("ttl", 10, "TTL in seconds of the task leases")

// keepLeases grants -count leases, and then keeps them alive on one stream for -duration. It prints one line of JSON, in which
// a lease that the client has given up counts as a failure.
func keepLeases(members) {
	client := etcdClient()
	var failed failures
	var renewals atomic.Int64
	grant := func(limited context.Context) error {
		lease, err := client.Grant(limited, *ttl)
		if err != nil {
			return err
		}
		go func() {
			for range must(client.KeepAlive(ctx, lease.ID)) {
				renewals.Add(1)
			}
			failed.Add(1)
		}()
		return nil
	}
	repeat(func() { failed.try(grant) })
	renewals.Store(0)
	time.Sleep(*duration)
	json.NewEncoder(os.Stdout).Encode(map[string]any{"failed": failed.Load(), "per_s": float64(renewals.Load()) / duration.Seconds()})
}
