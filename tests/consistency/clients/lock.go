// This file checks that the server's Lock and Campaign calls exclude other clients for as long as the holder's key exists,
// and that a failed call never removes the key of a holder.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/metadata"
)

const (
	lockName     = "lock"
	protectedKey = "protected"
	// sharedLockName is the lock for which a client has several calls with one lease.
	sharedLockName = lockName + "-shared"
)

// updateUnderLock reads a key and later overwrites it. If the client still holds the lock by then, the key must be unchanged.
func updateUnderLock(m *member) {
	lease, err := m.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 2})
	if err != nil {
		return
	}
	defer m.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID}, within(time.Second))
	holderKey, err := acquireLock(m, lockName, lease.ID, defaultTimeout)
	if err != nil {
		return
	}
	before, err := m.Range(ctx, keyRequest(protectedKey))
	if err != nil {
		return
	}
	time.Sleep(rand.N(200 * time.Millisecond))
	stillHeld := &pb.Compare{Key: holderKey, Target: pb.Compare_VERSION, Result: pb.Compare_GREATER, TargetUnion: &pb.Compare_Version{}}
	response, err := m.txn([]*pb.Compare{stillHeld}, rangeOp(keyRequest(protectedKey)), putOp(protectedKey, nil, 0))
	if err != nil {
		return
	}
	count(lockedUpdates, 1)
	_, read := valueAndRevision(before)
	if _, replaced := valueAndRevision(response.Responses[0].GetResponseRange()); replaced != read {
		report("lock", "the holder read revision %d of the protected key, but replaced revision %d", read, replaced)
	}
}

// lockWithOneLease makes overlapping calls at random members, as a client does that retries. Many of them time out.
// Once any of them has succeeded, the key must exist for as long as the lease does.
func lockWithOneLease(m *member) {
	lease, err := m.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 5})
	if err != nil {
		return
	}
	defer m.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID}, within(time.Second))
	timeouts := []time.Duration{rand.N(20 * time.Millisecond), rand.N(time.Second), defaultTimeout}
	keys := make(chan []byte, len(timeouts))
	for _, timeout := range timeouts {
		go func() {
			time.Sleep(rand.N(20 * time.Millisecond))
			key, _ := acquireLock(anyMember(), sharedLockName, lease.ID, timeout)
			keys <- key
		}()
	}
	var holderKey []byte
	for i := 0; i < len(timeouts) && holderKey == nil; i++ {
		holderKey = <-keys
	}
	if holderKey == nil {
		return
	}
	time.Sleep(rand.N(300 * time.Millisecond))
	// The put fails if the lease has ended.
	absent := &pb.Compare{Key: holderKey, Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}
	response, err := m.Txn(ctx, &pb.TxnRequest{Compare: []*pb.Compare{absent}, Success: []*pb.RequestOp{putOp("lost-lock", nil, lease.ID)}})
	if err != nil {
		return
	}
	count(sharedLocks, 1)
	if response.Succeeded {
		report("lock", "the key %s was deleted while its lease held the lock", holderKey)
	}
}

// acquireLock calls Lock or Campaign, which use the same keys, and returns the key that exists while the lock is held.
// Their messages are defined in etcd's large server module, so this uses two messages with a compatible encoding.
func acquireLock(m *member, name string, lease int64, timeout time.Duration) ([]byte, error) {
	request, response := &mvccpb.KeyValue{Key: []byte(name), CreateRevision: lease}, &pb.PutRequest{}
	call, method := ctx, "/v3lockpb.Lock/Lock"
	if oneIn(2) {
		call = metadata.AppendToOutgoingContext(call, "hasleader", "true")
	}
	if oneIn(2) {
		method = "/v3electionpb.Election/Campaign"
	}
	if oneIn(2) { // The member then sees a cancellation instead of a deadline.
		var cancel context.CancelFunc
		call, cancel = context.WithCancel(call)
		defer cancel()
		defer time.AfterFunc(timeout, cancel).Stop()
		timeout += time.Minute
	}
	if err := m.Invoke(call, method, request, response, within(timeout)); err != nil {
		return nil, err
	}
	return []byte(queueKey(name, lease)), nil
}

func queueKey(name string, lease int64) string { return fmt.Sprintf("%s/%x", name, lease) }
