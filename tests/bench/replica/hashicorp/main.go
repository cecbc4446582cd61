// The same service as ../service.cc, on hashicorp/raft and raft-boltdb with a log cache.
// It batches with BatchingFSM and BatchApplyCh, and has default settings otherwise.
package main

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

type state struct{ db *bbolt.DB }

func (s state) store(logs ...*raft.Log) {
	if s.db == nil {
		return
	}
	must(0, s.db.Update(func(tx *bbolt.Tx) error {
		data := must(tx.CreateBucketIfNotExists([]byte("data")))
		for _, l := range logs {
			data.Put(fmt.Append(nil, l.Index%1000), l.Data)
			data.Put([]byte("applied"), fmt.Append(nil, l.Index))
		}
		return nil
	}))
}
func (s state) Apply(l *raft.Log) any               { s.store(l); return nil }
func (s state) ApplyBatch(l []*raft.Log) []any      { s.store(l...); return make([]any, len(l)) }
func (s state) Snapshot() (raft.FSMSnapshot, error) { return s, nil }
func (state) Restore(io.ReadCloser) error           { return nil }
func (state) Persist(to raft.SnapshotSink) error    { return to.Close() }
func (state) Release()                              {}

func main() {
	id, dir := os.Args[1], os.Args[2]
	os.MkdirAll(dir, 0o700)
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(id)
	var s state
	if os.Args[3] == "bolt" {
		s.db = must(bbolt.Open(dir+"/state.db", 0o600, &bbolt.Options{NoFreelistSync: true}))
	}
	config.BatchApplyCh = true
	log := must(boltdb.NewBoltStore(dir + "/raft.db"))
	transport := must(raft.NewTCPTransport(os.Args[3+int(id[0]-'0')], nil, 3, 10*time.Second, os.Stderr))
	node := must(raft.NewRaft(config, s, must(raft.NewLogCache(512, log)), log, must(raft.NewFileSnapshotStore(dir, 2, os.Stderr)), transport))
	var members raft.Configuration
	for i, address := range os.Args[4:] {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i + 1)), Address: raft.ServerAddress(address)})
	}
	node.BootstrapCluster(members)
	for {
		var clients, seconds int
		if _, err := fmt.Scan(&clients, &seconds); err != nil {
			return
		}
		if node.State() != raft.Leader {
			fmt.Println(-1)
			continue
		}
		var commits atomic.Int64
		var all sync.WaitGroup
		end := time.Now().Add(time.Duration(seconds) * time.Second)
		for range clients {
			all.Go(func() {
				for time.Now().Before(end) && node.Apply(make([]byte, 100), 0).Error() == nil {
					commits.Add(1)
				}
			})
		}
		all.Wait()
		fmt.Println(commits.Load())
	}
}
