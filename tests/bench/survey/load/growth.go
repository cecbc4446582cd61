package main

import (
	"fmt"
	"maps"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

// These jobs start on an empty server. Their size is the flag -keys.
func init() {
	maps.Copy(ops, map[string]func() op{
		"pages of an old list after churn": pagesAfterChurn,
		"resuming watches":                 resumingWatches,
		"users with a role each":           once(usersWithOwnRoles),
		"users who share permissions":      once(usersWithOneRole),
		"queue on one lock":                queueOnOneLock,
	})
}

// inTransactions applies n operations in order, 100 to a transaction.
func inTransactions(n int, operation func(i int) etcd.Op) {
	for first := 0; first < n; first += 100 {
		must(client.Txn(ctx).Then(times(min(100, n-first), func(i int) etcd.Op { return operation(first + i) })...).Commit())
	}
}

func pagesAfterChurn() op {
	inTransactions(*keys, func(i int) etcd.Op { return etcd.OpPut(key(i), value(i, *size)) })
	old := revision()
	inTransactions(*keys, func(i int) etcd.Op {
		if i/100%2 == 0 {
			return etcd.OpDelete(key(i))
		}
		return etcd.OpPut(key(i)+"-new", "x")
	})
	return op{1, func(int) any { return pages(100, etcd.WithRev(old)) }}
}

// resumingWatches lets one watch for each key receive that key's five versions.
func resumingWatches() op {
	inTransactions(5**keys, func(i int) etcd.Op { return etcd.OpPut(key(i%*keys), value(i, *size)) })
	return op{1, func(int) any {
		stream, events := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx)), 0
		go parallel(1, *keys, func(i int) {
			check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte(key(i)), StartRevision: 1}}}))
		})
		for events < 5**keys {
			events += len(must(stream.Recv()).Events)
		}
		return events
	}}
}

func addUser(name, role string) {
	must(client.UserAddWithOptions(ctx, name, "", &etcd.UserAddOptions{NoPassword: true}))
	must(client.UserGrantRole(ctx, name, role))
}

func permit(role string, i int) {
	must(client.RoleGrantPermission(ctx, role, key(i), etcd.GetPrefixRangeEnd(key(i)), etcd.PermissionType(etcd.PermReadWrite)))
}

func usersWithOwnRoles() any {
	for i := range *keys {
		name := fmt.Sprint("app", i)
		must(client.RoleAdd(ctx, name))
		permit(name, i)
		addUser(name, name)
	}
	return must(client.UserList(ctx)).Users
}

func usersWithOneRole() any {
	must(client.RoleAdd(ctx, "shared"))
	for i := range *keys / 3 {
		addUser(fmt.Sprint("app", i), "shared")
	}
	for i := range *keys {
		permit("shared", i)
	}
	return len(must(client.RoleGet(ctx, "shared")).Perm)
}

// queueOnOneLock lets all clients line up behind a holder, and then take and release the lock.
func queueOnOneLock() op {
	grant(1, *keys+1, 3600)
	locks := lockpb.NewLockClient(client.ActiveConnection())
	lock := func(lease int) *lockpb.UnlockRequest {
		return &lockpb.UnlockRequest{Key: must(locks.Lock(ctx, &lockpb.LockRequest{Name: []byte("/lock"), Lease: int64(lease)})).Key}
	}
	return op{1, func(int) any {
		first, start := lock(*keys+1), revision()
		go func() {
			for revision() < start+int64(*keys) {
				time.Sleep(20 * time.Millisecond)
			}
			must(locks.Unlock(ctx, first))
		}()
		parallel(*keys, *keys, func(i int) { must(locks.Unlock(ctx, lock(1+i))) })
		return revision() - start
	}}
}
