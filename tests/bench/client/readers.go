package main

import (
	"context"
	"errors"
	"flag"
	"log"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

var readKind = flag.String("read-kind", "direct", "the reads of the tasks fill and steady: direct, cache or renewal; see readers.go")

const (
	progressPeriod = 100 * time.Millisecond // Kubernetes asks for watch progress at most this often.
	cacheTimeout   = 3 * time.Second        // Kubernetes waits this long for its cache.
	quietPrefix    = "/registry/configmaps/"
)

// reader starts the watches of the simulated API servers, which count their events. It returns the function that sends read number n.
func reader(m members, events *atomic.Int64) func(n int) error {
	if *readKind == "cache" {
		return cacheReader(m, events)
	}
	for _, connection := range m {
		watch(ctx, connection, &pb.WatchCreateRequest{Key: key(0), RangeEnd: key(*keys), PrevKv: true},
			func(response *pb.WatchResponse) { events.Add(int64(len(response.Events))) })
	}
	if *readKind == "renewal" {
		return renewer(m)
	}
	if *readKind != "direct" {
		log.Fatalf("unknown -read-kind %q", *readKind)
	}
	return func(n int) error { return errorOf(m.kv(n).Range(ctx, &pb.RangeRequest{Key: key(rand.IntN(*keys))})) }
}

// watch opens a stream with one watch, and passes each later response to receive.
func watch(ctx context.Context, connection *grpc.ClientConn, create *pb.WatchCreateRequest, receive func(*pb.WatchResponse)) pb.Watch_WatchClient {
	stream := must(pb.NewWatchClient(connection).Watch(ctx))
	must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	must(stream.Recv())
	go func() {
		for response, err := stream.Recv(); err == nil; response, err = stream.Recv() {
			receive(response)
		}
	}()
	return stream
}

// watchCache models the watch cache of one resource in a Kubernetes 1.38 API server.
type watchCache struct {
	sync.Mutex
	revision int64         // The cache has all events up to this revision.
	awaited  int64         // This is the highest revision that a read has waited for.
	advanced chan struct{} // It is closed and replaced when revision changes.
	wanted   chan struct{} // It wakes the goroutine that asks for progress.
}

func newWatchCache(connection *grpc.ClientConn, from, to []byte, events *atomic.Int64) *watchCache {
	c := &watchCache{advanced: make(chan struct{}), wanted: make(chan struct{}, 1)}
	create := &pb.WatchCreateRequest{Key: from, RangeEnd: to, ProgressNotify: true}
	stream := watch(metadata.AppendToOutgoingContext(ctx, "source", "cache"), connection, create, func(response *pb.WatchResponse) {
		events.Add(int64(len(response.Events)))
		if count := len(response.Events); count > 0 {
			c.advance(response.Events[count-1].Kv.ModRevision)
		} else {
			c.advance(response.Header.Revision)
		}
	})
	go func() {
		for range c.wanted {
			for c.lags() {
				must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
				time.Sleep(progressPeriod)
			}
		}
	}()
	return c
}

func (c *watchCache) advance(revision int64) {
	c.Lock()
	defer c.Unlock()
	c.revision = max(c.revision, revision)
	close(c.advanced)
	c.advanced = make(chan struct{})
}

func (c *watchCache) lags() bool {
	c.Lock()
	defer c.Unlock()
	return c.revision < c.awaited
}

// await returns when the cache has reached the revision.
func (c *watchCache) await(revision int64) error {
	for expired := time.After(cacheTimeout); ; {
		c.Lock()
		c.awaited = max(c.awaited, revision)
		reached, advanced := c.revision >= revision, c.advanced
		c.Unlock()
		if reached {
			return nil
		}
		select {
		case c.wanted <- struct{}{}:
		default:
		}
		select {
		case <-advanced:
		case <-expired:
			return errors.New("the cache did not reach the revision")
		}
	}
}

// cacheReader reads as Kubernetes 1.38 does: it asks the store only for its revision, and waits until a watch without prev_kv has
// reached that revision. Half of the reads are of the objects that are being written, and half of a resource that does not change.
func cacheReader(m members, events *atomic.Int64) func(n int) error {
	var caches [][2]*watchCache
	for _, connection := range m {
		caches = append(caches, [2]*watchCache{newWatchCache(connection, key(0), key(*keys), events),
			newWatchCache(connection, []byte(quietPrefix), []byte(quietPrefix+"\xff"), events)})
	}
	return func(n int) error {
		response, err := m.kv(n).Range(ctx, &pb.RangeRequest{Key: []byte(quietPrefix), Limit: 1})
		if err != nil {
			return err
		}
		return caches[n%len(m)][n/len(m)%2].await(response.Header.Revision)
	}
}

// grantLeases grants one lease for each object, with the IDs from 1 on.
func grantLeases(m members) {
	concurrently(*clients, func(worker int) {
		for i := worker; i < *keys; i += *clients {
			must(pb.NewLeaseClient(m[i%len(m)]).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(i + 1), TTL: 24 * 3600}))
		}
	})
}

// renewer renews the leases of grantLeases in turn, on one stream for each member.
func renewer(m members) func(n int) error {
	ttls := make([]chan int64, *keys)
	for i := range ttls {
		ttls[i] = make(chan int64, 1)
	}
	streams, sending := make([]pb.Lease_LeaseKeepAliveClient, len(m)), make([]sync.Mutex, len(m))
	for i, connection := range m {
		streams[i] = must(pb.NewLeaseClient(connection).LeaseKeepAlive(ctx))
		go func() {
			for response, err := streams[i].Recv(); err == nil; response, err = streams[i].Recv() {
				ttls[response.ID-1] <- response.TTL
			}
		}()
	}
	return func(n int) error {
		sending[n%len(m)].Lock()
		err := streams[n%len(m)].Send(&pb.LeaseKeepAliveRequest{ID: int64(n%*keys + 1)})
		sending[n%len(m)].Unlock()
		if err != nil {
			return err
		}
		select {
		case ttl := <-ttls[n%*keys]:
			if ttl > 0 {
				return nil
			}
		case <-time.After(*timeout):
		}
		return errors.New("the lease was not renewed")
	}
}
