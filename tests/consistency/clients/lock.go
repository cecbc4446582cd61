// This file checks that the server's lock service excludes other clients for as long as the holder's key exists.

package main

import (
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

const (
	lockName     = "lock"
	protectedKey = "protected"
)

// updateUnderLock reads a key and later overwrites it. If the client still holds the lock by then, the key must be unchanged.
func updateUnderLock(m *member) {
	lease, err := m.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 2})
	if err != nil {
		return
	}
	defer m.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID}, within(time.Second))
	holderKey, err := acquireLock(m, lease.ID)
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

// acquireLock returns the key that exists while the lock is held.
// LockRequest and LockResponse are defined in etcd's large server module, so this uses two messages with the same encoding.
func acquireLock(m *member, lease int64) ([]byte, error) {
	request, response := &mvccpb.KeyValue{Key: []byte(lockName), CreateRevision: lease}, &pb.PutRequest{}
	err := m.Invoke(ctx, "/v3lockpb.Lock/Lock", request, response)
	return response.Value, err
}
