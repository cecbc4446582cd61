// This file checks the state of all members after the last write.

package main

import (
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// checkFinalState checks that all leases expire, that each member has the whole set, and that the members have the same hash.
func checkFinalState() {
	retry("the expiry of all leases", func() error {
		_, err := anyMember().txn([]*pb.Compare{noKeysBelow(leasePrefix), noKeysBelow(lockName)})
		return err
	})
	var hashes []string
	for _, m := range members {
		retry(fmt.Sprint("the final list of ", m), func() error {
			request := &pb.RangeRequest{Key: []byte(setPrefix), RangeEnd: endOf(setPrefix), KeysOnly: true}
			list, err := m.Range(ctx, request, within(20*time.Second))
			if err == nil {
				checkElements(m, set.all(), list)
			}
			return err
		})
		retry(fmt.Sprint("the final hash of ", m), func() error {
			hash, err := m.HashKV(ctx, &pb.HashKVRequest{}, within(20*time.Second))
			if err == nil {
				hashes = append(hashes, fmt.Sprintf("%08x of revisions %d to %d", hash.Hash, hash.CompactRevision, hash.HashRevision))
			}
			return err
		})
	}
	if len(slices.Compact(slices.Clone(hashes))) > 1 {
		report("hash", "the members differ: %q", hashes)
	}
}

func noKeysBelow(prefix string) *pb.Compare {
	return &pb.Compare{Key: []byte(prefix), RangeEnd: endOf(prefix), Target: pb.Compare_VERSION, TargetUnion: &pb.Compare_Version{}}
}

// retry reports a problem if the attempts still fail after two minutes.
func retry(what string, attempt func() error) {
	deadline := now() + 2*time.Minute
	for err := attempt(); err != nil; err = attempt() {
		if now() > deadline {
			report("progress", "timed out waiting for %s: %v", what, err)
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}
