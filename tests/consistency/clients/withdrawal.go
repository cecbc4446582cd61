// This file checks that Lock and Campaign calls that fail leave no key that would block other clients.

package main

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"regexp"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// withdrawalLimit exceeds every episode of faults. The lease lasts longer, so its expiry cannot hide a key.
const withdrawalLimit = 3 * time.Minute

var (
	metricsClient = http.Client{Transport: &http.Transport{}, Timeout: defaultTimeout}
	epochMetrics  = regexp.MustCompile(`(?m)^(process_start_time_seconds|etcd_network_snapshot_receive_success)\b.*`)
)

// abandonQueue makes one or two calls with one lease fail behind a holder, and then removes the holder.
// Their key must disappear, unless one of their members restarts or receives a snapshot. See libs/node/api/README.md.
func abandonQueue(m *member) {
	callees := []*member{m, anyMember()}[:1+rand.N(2)]
	before, err := epochs(callees)
	if err != nil {
		return
	}
	lease, err := m.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(2 * withdrawalLimit / time.Second)})
	if err != nil {
		return
	}
	defer m.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID}, within(time.Second))
	name := fmt.Sprintf("queue-%x", lease.ID)
	holder := []byte(name + "/holder")
	if _, err := m.Put(ctx, &pb.PutRequest{Key: holder, Lease: lease.ID}); err != nil {
		return
	}
	if !failCalls(callees, name, lease.ID) {
		return
	}
	retry("the removal of a holder", func() error {
		_, err := anyMember().DeleteRange(ctx, &pb.DeleteRangeRequest{Key: holder})
		return err
	})
	key := queueKey(name, lease.ID)
	for deadline := now() + withdrawalLimit; now() < deadline; time.Sleep(250 * time.Millisecond) {
		if found, err := anyMember().Range(ctx, &pb.RangeRequest{Key: []byte(key)}); err == nil && found.Count == 0 {
			count(abandonedQueues, 1)
			return
		}
		if after, err := epochs(callees); err == nil && !slices.Equal(before, after) {
			count("keys of failed calls that a restart or a snapshot may have left", 1)
			return
		}
	}
	report("lock", "the key %s of failed calls at %v still blocks its queue", key, callees)
}

// failCalls makes a call at each member while the lock is held. It returns whether all members know that their calls have ended.
// Otherwise, a member could still grant the lock.
func failCalls(callees []*member, name string, lease int64) bool {
	var calls sync.WaitGroup
	known := make([]bool, len(callees))
	for i, m := range callees {
		calls.Go(func() {
			timeout := rand.N([]time.Duration{20 * time.Millisecond, 2 * defaultTimeout}[rand.N(2)])
			if _, err := acquireLock(m, name, lease, timeout); err == nil {
				report("lock", "%s granted %s although an older key exists", m, name)
			}
			// This request follows the cancellation on the connection.
			_, err := m.Status(ctx, &pb.StatusRequest{})
			known[i] = err == nil
		})
	}
	calls.Wait()
	return !slices.Contains(known, false)
}

// epochs returns metrics that change when one of the members restarts or receives a snapshot.
func epochs(callees []*member) ([]string, error) {
	var lines []string
	for _, m := range callees {
		response, err := metricsClient.Get("http://" + m.Target() + "/metrics")
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("no metrics from %s: status %d, %v", m, response.StatusCode, err)
		}
		lines = append(lines, epochMetrics.FindAllString(string(text), -1)...)
	}
	return lines, nil
}
