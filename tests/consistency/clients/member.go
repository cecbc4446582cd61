// This file connects to the members, and classifies the outcome of every request.

package main

import (
	"context"
	"errors"
	"log"
	"math/rand/v2"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
)

const defaultTimeout = 3 * time.Second

var (
	ctx     = context.Background()
	members []*member

	// errNoEffect marks a request that has certainly changed nothing. After any other error, the request may still take effect.
	errNoEffect = errors.New("the request had no effect")
	rejections  = regexp.MustCompile("no leader|too many requests|proposal dropped|not supported for learner")

	// newestRevision is the highest revision in any response of the KV service.
	newestRevision atomic.Int64
)

// A member is a client that uses only one server, and never repeats a request.
type member struct {
	*grpc.ClientConn
	pb.KVClient
	pb.LeaseClient
	pb.MaintenanceClient
	pb.WatchClient
}

func (m *member) String() string { return m.Target() }

func anyMember() *member { return members[rand.N(len(members))] }

func connect(endpoint string) *member {
	c, err := grpc.NewClient(endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithUnaryInterceptor(observe),
		grpc.WithInitialWindowSize(1<<16), // With a fixed, small window, a slow watcher soon stalls its stream.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1, MaxDelay: time.Second},
			MinConnectTimeout: defaultTimeout,
		}))
	if err != nil {
		log.Fatalf("invalid endpoint %q: %v", endpoint, err)
	}
	return &member{c, pb.NewKVClient(c), pb.NewLeaseClient(c), pb.NewMaintenanceClient(c), pb.NewWatchClient(c)}
}

// A timeoutOption replaces the default timeout of one request.
type timeoutOption struct {
	grpc.EmptyCallOption
	timeout time.Duration
}

func within(timeout time.Duration) grpc.CallOption { return timeoutOption{timeout: timeout} }

// observe applies the timeout, marks definite failures, and checks that no response is older than one that preceded its request.
func observe(ctx context.Context, method string, request, response any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	timeout := defaultTimeout
	for _, option := range options {
		if option, ok := option.(timeoutOption); ok {
			timeout = option.timeout
		}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	floor, receiver := newestRevision.Load(), peer.Peer{}
	if err := invoke(ctx, method, request, response, c, append(options, grpc.Peer(&receiver))...); err != nil {
		if receiver.Addr == nil || rejections.MatchString(err.Error()) {
			return errors.Join(errNoEffect, err)
		}
		return err
	}
	if !strings.Contains(method, ".KV/") {
		return nil
	}
	revision := response.(interface{ GetHeader() *pb.ResponseHeader }).GetHeader().GetRevision()
	if revision < floor {
		report("revision", "%s at %s returned revision %d after %d was acknowledged", method, c.Target(), revision, floor)
	}
	for old := floor; old < revision && !newestRevision.CompareAndSwap(old, revision); {
		old = newestRevision.Load()
	}
	return nil
}
