package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
)

var noiseName = flag.String("noise", "", "the client that the task noisy runs")

const storedKeys = 50000

// discard is a codec that does not parse responses, so that the noisy client leaves the CPU to the servers.
type discard struct{}

func (discard) Marshal(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) }
func (discard) Unmarshal([]byte, any) error   { return nil }
func (discard) Name() string                  { return "proto" }

var unparsed = grpc.ForceCodec(discard{})

func put(key string, value []byte) *pb.PutRequest {
	return &pb.PutRequest{Key: []byte(key), Value: value}
}

func putOp(key string, value []byte) *pb.RequestOp {
	return &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put(key, value)}}
}

func allStored() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte("/stored/"), RangeEnd: []byte("/stored0")}
}

func newestStored() *pb.RangeRequest {
	request := allStored()
	request.Limit, request.SortTarget, request.SortOrder = 1, pb.RangeRequest_MOD, pb.RangeRequest_DESCEND
	return request
}

func watchRequest(prefix string, revision int64) *pb.WatchRequest {
	create := &pb.WatchCreateRequest{Key: []byte(prefix + "/"), RangeEnd: []byte(prefix + "0"), StartRevision: revision}
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}
}

// store creates the keys that the noisy clients read.
func store(m members) {
	kv, value := m.kv(0), make([]byte, 500)
	for first := 0; first < storedKeys; first += 100 {
		var ops []*pb.RequestOp
		for i := first; i < first+100; i++ {
			ops = append(ops, putOp(fmt.Sprintf("/stored/%06d", i), value))
		}
		must(kv.Txn(context.Background(), &pb.TxnRequest{Success: ops}))
	}
}

func errorOf[T any](_ T, err error) error { return err }

// A noise is one request that `workers` goroutines repeat on a single connection, without a pause.
type noise struct {
	workers int
	send    func(ctx context.Context, conn *grpc.ClientConn, worker int) error
}

var megabyte = make([]byte, 1<<20)

var noises = map[string]noise{
	"lists": {16, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		return errorOf(pb.NewKVClient(conn).Range(ctx, allStored(), unparsed))
	}},
	"sorted-reads": {64, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		return errorOf(pb.NewKVClient(conn).Range(ctx, newestStored(), unparsed))
	}},
	"reads-in-writes": {16, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: newestStored()}}
		return errorOf(pb.NewKVClient(conn).Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{putOp("/noisy/lock", nil), read}}, unparsed))
	}},
	"large-puts": {64, func(ctx context.Context, conn *grpc.ClientConn, worker int) error {
		return errorOf(pb.NewKVClient(conn).Put(ctx, put(fmt.Sprint("/noisy/", worker), megabyte), unparsed))
	}},
	"many-puts": {3000, func(ctx context.Context, conn *grpc.ClientConn, worker int) error {
		return errorOf(pb.NewKVClient(conn).Put(ctx, put(fmt.Sprint("/noisy/", worker), megabyte[:1000]), unparsed))
	}},
	"watch-replays": {64, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		stream, err := pb.NewWatchClient(conn).Watch(ctx, unparsed)
		if err != nil {
			return err
		}
		stream.Send(watchRequest("/stored", 1))
		stream.Recv() // The first response only confirms the watch.
		return errorOf(stream.Recv())
	}},
	"many-watchers": {20, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		stream, err := pb.NewWatchClient(conn).Watch(ctx, unparsed)
		for i := 0; i < 2500 && err == nil; i++ {
			err = stream.Send(watchRequest("/ordinary", 0))
		}
		for err == nil {
			err = errorOf(stream.Recv())
		}
		return err
	}},
	"reconnects": {64, func(ctx context.Context, _ *grpc.ClientConn, _ int) error {
		conn := dial()[0]
		defer conn.Close()
		return errorOf(pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte("/noisy/0")}, unparsed))
	}},
	"lease-storm": {256, func(ctx context.Context, conn *grpc.ClientConn, _ int) error {
		return errorOf(pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 2}, unparsed))
	}},
}

// noisy runs the client that -noise names, and prints its rate of successful requests.
func noisy(m members) {
	n, known := noises[*noiseName]
	if !known {
		log.Fatalf("unknown noise %q", *noiseName)
	}
	ctx, cancel := context.WithTimeout(context.Background(), *duration)
	defer cancel()
	conn := m[0]
	var done, rejected atomic.Int64
	var workers sync.WaitGroup
	for worker := range n.workers {
		workers.Add(1)
		go func() {
			defer workers.Done()
			for ctx.Err() == nil {
				if n.send(ctx, conn, worker) == nil {
					done.Add(1)
				} else if ctx.Err() == nil {
					rejected.Add(1)
					time.Sleep(10 * time.Millisecond)
				}
			}
		}()
	}
	workers.Wait()
	json.NewEncoder(os.Stdout).Encode(map[string]float64{"noisy_per_s": float64(done.Load()) / duration.Seconds(), "noisy_rejected": float64(rejected.Load())})
}
