// This file checks that a lease lasts as long as the cluster has promised, and that a revoked lease cannot be renewed.

package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const leasePrefix = "lease/"

// A leaseGroup maps the ID of each lease to the time until which that lease must exist.
type leaseGroup map[int64]time.Duration

var leaseGroups journal[leaseGroup]

func leaseKey(id int64) string { return fmt.Sprint(leasePrefix, id) }

// holdLeases grants some leases with one key each, renews them through random members, and then revokes or abandons them.
func holdLeases(running context.Context, m *member) {
	ttl := 2 + rand.Int64N(3)
	group := grantLeases(m, ttl)
	if len(group) == 0 {
		return
	}
	for range rand.N(8) {
		if !pause(running, time.Duration(ttl)*600*time.Millisecond) {
			break
		}
		for id, end := range group.renew() {
			group[id] = end
		}
	}
	revocations := group.revokeSome()
	for id, end := range group.renew() {
		if err, attempted := revocations[id]; !attempted {
			group[id] = end
		} else if err == nil {
			report("lease", "lease %d was renewed after its revocation", id)
		}
	}
	leaseGroups.add(0, group)
}

// grantLeases returns an empty group unless the keys were attached.
func grantLeases(m *member, ttl int64) leaseGroup {
	group := leaseGroup{}
	var puts []*pb.RequestOp
	for range 1 + rand.N(12) {
		start := now()
		if lease, err := m.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttl}); err == nil {
			group[lease.ID] = start + time.Duration(lease.TTL)*time.Second
			puts = append(puts, putOp(leaseKey(lease.ID), nil, lease.ID))
		}
	}
	if len(puts) == 0 {
		return nil
	}
	if _, err := m.txn(nil, puts...); err != nil {
		return nil
	}
	return group
}

// renew renews all leases on one stream, and returns the new ends of those whose renewal was confirmed.
func (group leaseGroup) renew() leaseGroup {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	stream, err := anyMember().LeaseKeepAlive(ctx)
	if err != nil {
		return nil
	}
	start, confirmed := now(), leaseGroup{}
	for id := range group {
		stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv returns the error of a failed stream.
	}
	for range len(group) {
		response, err := stream.Recv()
		if err != nil {
			break
		}
		if response.TTL > 0 {
			confirmed[response.ID] = start + time.Duration(response.TTL)*time.Second
		} else if remaining := group[response.ID] - now(); remaining > 0 {
			report("lease", "lease %d was unknown %v before its end", response.ID, remaining)
		}
	}
	count(leaseRenewals, len(confirmed))
	return confirmed
}

// revokeSome tries to revoke a third of the leases, and returns the outcome of each attempt.
func (group leaseGroup) revokeSome() map[int64]error {
	outcomes := map[int64]error{}
	for id := range group {
		if oneIn(3) {
			group[id] = min(group[id], now())
			_, outcomes[id] = anyMember().LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id}, within(time.Second))
		}
	}
	return outcomes
}

// checkLeaseEnds checks that no watcher saw the deletion of a lease's key too early.
func checkLeaseEnds() {
	for _, group := range leaseGroups.all() {
		for id, end := range group {
			deleted, seen := deletionTime(leaseKey(id))
			if !seen {
				continue
			}
			count(endedLeases, 1)
			if deleted < end {
				report("lease", "lease %d ended %v too early, %v after the start of the run", id, end-deleted, deleted)
			}
		}
	}
}
