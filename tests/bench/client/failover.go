package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"time"
)

// failover sends -rate puts per second with etcd's own client. It never waits for a response before it sends the next put, so a
// put that is lost with the leader does not extend the gap by -timeout.
//
// It prints "ready" after the first acknowledgement. The caller then causes a fault, and closes the standard input. The task ends
// when one second's worth of later puts has been acknowledged, or fails after -duration. It prints one line of JSON with the
// longest time without an acknowledgement.
func failover(members) {
	if *rate < 1 {
		log.Fatal("the task failover needs a -rate of at least 1")
	}
	put := operations(etcdClient())["put"]
	send := func() error {
		limited, cancel := context.WithTimeout(ctx, *timeout)
		defer cancel()
		return put(limited)
	}
	must(0, send())
	fmt.Println("ready")

	inputClosed := make(chan struct{})
	go func() {
		io.Copy(io.Discard, os.Stdin)
		inputClosed <- struct{}{}
	}()
	acknowledged := make(chan bool) // The value is whether the put was sent after the fault.
	ticks, limit := time.Tick(time.Duration(float64(time.Second) / *rate)), time.After(*duration)
	last, gap, afterFault, missing, failed := time.Now(), time.Duration(0), false, int(*rate), 0
	for missing > 0 && failed == 0 {
		select {
		case <-inputClosed:
			afterFault = true
		case <-ticks:
			go func(afterFault bool) {
				if send() == nil {
					acknowledged <- afterFault
				}
			}(afterFault)
		case sentAfterFault := <-acknowledged:
			gap, last = max(gap, time.Since(last)), time.Now()
			if sentAfterFault {
				missing--
			}
		case <-limit:
			gap, failed = max(gap, time.Since(last)), 1
		}
	}
	json.NewEncoder(os.Stdout).Encode(map[string]any{"gap_seconds": gap.Seconds(), "failed": failed})
}
