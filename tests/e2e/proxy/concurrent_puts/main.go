// This program sends puts of 1 MB concurrently through one etcd Go client, and fails if any of them fails:
//
//	concurrent_puts --endpoint ADDRESS --count N
//
// It has no go.mod, because the test builds it with the client of the etcd release that the tests use.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	endpoint := flag.String("endpoint", "", "the server's address")
	count := flag.Int("count", 1, "the number of puts")
	flag.Parse()
	client, err := clientv3.NewFromURL(*endpoint)
	if err != nil {
		log.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value, results := strings.Repeat("v", 1_000_000), make(chan error)
	for i := 0; i < *count; i++ {
		go func(key string) {
			_, err := client.Put(ctx, key, value)
			results <- err
		}(fmt.Sprint("k", i))
	}
	for i := 0; i < *count; i++ {
		if err := <-results; err != nil {
			log.Fatal(err)
		}
	}
}
