package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var rangeOptions = flag.String("range", "{}", "the RangeRequest of the task ranges as JSON, without its keys")

// ranges repeats one request over all objects, one request at a time, and prints the number of requests.
func ranges(m members) {
	request := &pb.RangeRequest{}
	must(0, json.Unmarshal([]byte(*rangeOptions), request))
	request.Key, request.RangeEnd = key(0), key(*keys)
	sent := 0
	for start := time.Now(); time.Since(start) < *duration; sent++ {
		if count := must(m.kv(0).Range(ctx, request)).Count; count != int64(*keys) {
			log.Fatalf("the range has %d keys instead of %d", count, *keys)
		}
	}
	fmt.Println(sent)
}
