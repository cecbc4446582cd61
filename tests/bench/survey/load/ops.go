package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	etcd "go.etcd.io/etcd/client/v3"
	electionpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
)

func once(call func() any) func() op   { return fixed(1, func(int) any { return call() }) }
func repeat(call func() any) func() op { return fixed(0, func(int) any { return call() }) }
func fixed(calls int, call func(i int) any) func() op {
	return func() op { return op{calls, call} }
}

func gzipped(request *pb.RangeRequest) op {
	kv := pb.NewKVClient(client.ActiveConnection())
	return op{0, func(int) any { return must(kv.Range(ctx, request, grpc.UseCompressor("gzip"))).Kvs }}
}

// ops maps the name of each operation to its set-up, which is not timed.
var ops = map[string]func() op{
	// These prepare data for other operations.
	"fill": once(func() any {
		for version := range *versions {
			write(*keys, version)
		}
		return nil
	}),
	"churn":   once(func() any { write(*keys/10, *versions); return nil }),
	"trickle": once(func() any { write(min(200, *keys, 1_000_000 / *size), *versions+1); return nil }),
	"enable auth": once(func() any {
		for _, name := range []string{"root", "app"} {
			must(client.UserAdd(ctx, name, password))
			must(client.RoleAdd(ctx, name))
			must(client.UserGrantRole(ctx, name, name))
		}
		for n := range 100 {
			must(client.RoleGrantPermission(ctx, "app", namespace(n), etcd.GetPrefixRangeEnd(namespace(n)), etcd.PermissionType(etcd.PermReadWrite)))
		}
		return must(client.AuthEnable(ctx)) != nil
	}),

	"get":                 func() op { return get(key(1)) },
	"get serializable":    func() op { return get(key(1), etcd.WithSerializable()) },
	"get gzip":            func() op { return gzipped(&pb.RangeRequest{Key: []byte(key(1))}) },
	"put":                 fixed(300, func(i int) any { return must(client.Put(ctx, key(i), value(i, *size))).Header.Revision }),
	"range count-only":    func() op { return list(all, etcd.WithCountOnly()) },
	"range keys-only":     func() op { return list(all, etcd.WithKeysOnly()) },
	"range first 500":     func() op { return list(all, etcd.WithLimit(500)) },
	"range 1%":            func() op { return list(namespace(1)) },
	"range 1% at old rev": func() op { return list(namespace(1), etcd.WithRev(revision()/2)) },
	"range 1% sorted":     func() op { return list(namespace(1), etcd.WithSort(etcd.SortByValue, etcd.SortAscend)) },
	"range all":           func() op { return list(all) },
	"range last 10 keys":  func() op { return list(all, etcd.WithSort(etcd.SortByKey, etcd.SortDescend), etcd.WithLimit(10)) },
	"range top 10 values": func() op { return list(all, etcd.WithSort(etcd.SortByValue, etcd.SortDescend), etcd.WithLimit(10)) },
	"range min mod rev":   func() op { return list(all, etcd.WithMinModRev(revision()-100)) },
	"range 1% gzip": func() op {
		return gzipped(&pb.RangeRequest{Key: []byte(namespace(1)), RangeEnd: []byte(namespace(2))})
	},
	"range all in pages": repeat(func() any { return pages(max(500, *keys/50)) }),
	"range stream": repeat(func() any {
		var chunks []any
		for chunk := range must(client.GetStream(ctx, all, etcd.WithPrefix())) {
			check(chunk.Err())
			chunks = append(chunks, chunk.Kvs)
		}
		return chunks
	}),

	"delete one key": fixed(100, func(i int) any { return must(client.Delete(ctx, key(300+i))).Deleted }),
	"delete 1%":      fixed(5, func(i int) any { return must(client.Delete(ctx, namespace(90+i), etcd.WithPrefix())).Deleted }),
	"delete 1% prev_kv": fixed(5, func(i int) any {
		return must(client.Delete(ctx, namespace(95+i), etcd.WithPrefix(), etcd.WithPrevKV())).PrevKvs
	}),
	"delete 40%": once(func() any { return must(client.Delete(ctx, namespace(50), etcd.WithRange(namespace(90)))).Deleted }),
	"compact":    once(func() any { return must(client.Compact(ctx, revision(), etcd.WithCompactPhysical())) != nil }),
	"compact 100 writes": func() op {
		must(client.Txn(ctx).Then(times(100, func(i int) etcd.Op { return etcd.OpPut(key(i*100), "x") })...).Commit())
		return op{1, func(int) any { return must(client.Compact(ctx, revision(), etcd.WithCompactPhysical())) != nil }}
	},
	"defragment": once(func() any { return must(client.Defragment(ctx, *endpoint)) != nil }),
	"hashkv": repeat(func() any {
		return must(pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{})).Hash
	}),
	"hash": repeat(func() any {
		return must(pb.NewMaintenanceClient(client.ActiveConnection()).Hash(ctx, &pb.HashRequest{})).Header.Revision
	}),
	"snapshot": repeat(func() any { return must(io.Copy(io.Discard, must(client.Snapshot(ctx)))) > int64(*keys**size) }),

	"txn 128 gets": repeat(func() any {
		return must(client.Txn(ctx).Then(times(128, func(i int) etcd.Op { return etcd.OpGet(key(i)) })...).Commit())
	}),
	"txn 128 compares": repeat(func() any {
		return must(client.Txn(ctx).If(times(128, func(i int) etcd.Cmp { return etcd.Compare(etcd.Version(key(i)), ">", 0) })...).Commit())
	}),
	"txn compare 1%": repeat(func() any {
		return must(client.Txn(ctx).If(etcd.Compare(etcd.Version(namespace(1)), ">", 0).WithPrefix()).Commit())
	}),
	"txn 128 puts": fixed(50, func(n int) any {
		return must(client.Txn(ctx).Then(times(128, func(i int) etcd.Op { return etcd.OpPut(key(i), value(n, *size)) })...).Commit())
	}),
	"txn nested 8x8": fixed(100, func(n int) any {
		return must(client.Txn(ctx).Then(times(8, func(a int) etcd.Op {
			return etcd.OpTxn(nil, times(8, func(b int) etcd.Op {
				k := key(a*8 + b)
				return etcd.OpTxn([]etcd.Cmp{etcd.Compare(etcd.Version(k), ">", 0)}, []etcd.Op{etcd.OpPut(k, "x")}, []etcd.Op{etcd.OpGet(k)})
			}), nil)
		})...).Commit())
	}),

	"watch create+cancel":             func() op { return createAndCancel(0) },
	"watch create+cancel beside 5000": func() op { return createAndCancel(5000) },
	"watch new stream": repeat(func() any {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		return watchStream(ctx)(create(key(1))).Created
	}),
	"watch progress": func() op {
		send := watchStream(ctx)
		send(create(all))
		request := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}
		return op{0, func(int) any { return send(request).Header.Revision }}
	},
	"watch put to 100 streams": func() op {
		watches := times(100, func(int) etcd.WatchChan {
			watch := etcd.NewWatcher(client).Watch(ctx, key(1), etcd.WithCreatedNotify())
			<-watch
			return watch
		})
		return op{100, func(i int) any {
			must(client.Put(ctx, key(1), value(i, *size)))
			return times(100, func(w int) any { return receive(watches[w], func(*etcd.Event) bool { return true }) })
		}}
	},
	"replay 2000 revs":          func() op { return replay(all, 2000) },
	"replay 2000 revs prev_kv":  func() op { return replay(all, 2000, etcd.WithPrevKV()) },
	"replay 2000 revs fragment": func() op { return replay(all, 2000, etcd.WithFragment()) },
	"replay 2000 revs no puts":  func() op { return replay(all, 2000, etcd.WithFilterPut()) },
	"replay all for one key":    func() op { return replay(key(1), 1<<40) },

	"lease grant": fixed(300, func(int) any { return must(client.Grant(ctx, 3600)).TTL }),
	"lease renew": func() op {
		stream, request := must(pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)), &pb.LeaseKeepAliveRequest{ID: int64(lease())}
		return op{0, func(int) any { check(stream.Send(request)); return must(stream.Recv()).TTL }}
	},
	"lease renew 1000 at once": func() op {
		stream, ids := must(pb.NewLeaseClient(client.ActiveConnection()).LeaseKeepAlive(ctx)), make([]etcd.LeaseID, 1000)
		parallel(32, 1000, func(i int) { ids[i] = lease() })
		return op{0, func(int) any {
			go parallel(1, 1000, func(i int) { check(stream.Send(&pb.LeaseKeepAliveRequest{ID: int64(ids[i])})) })
			return times(1000, func(int) int64 { return must(stream.Recv()).TTL })
		}}
	},
	"lease renew new stream": func() op {
		id := lease()
		return op{0, func(int) any { return must(client.KeepAliveOnce(ctx, id)).TTL }}
	},
	"lease ttl": func() op {
		id := lease()
		return op{0, func(int) any { return must(client.TimeToLive(ctx, id)).GrantedTTL }}
	},
	"lease ttl 1000 keys": func() op {
		id := leaseWithKeys()
		return op{0, func(int) any { return len(must(client.TimeToLive(ctx, id, etcd.WithAttachedKeys())).Keys) }}
	},
	"lease list 5000": func() op {
		parallel(32, 5000-len(must(client.Leases(ctx)).Leases), func(int) { lease() })
		return op{0, func(int) any { return len(must(client.Leases(ctx)).Leases) }}
	},
	"lease revoke": func() op {
		grant(1, 300, 3600)
		return op{300, func(i int) any { return must(client.Revoke(ctx, etcd.LeaseID(1+i))).Header.Revision }}
	},
	"lease revoke 1000 keys": func() op {
		ids := times(10, func(int) etcd.LeaseID { return leaseWithKeys() })
		return op{10, func(i int) any { return must(client.Revoke(ctx, ids[i])).Header.Revision }}
	},
	"lock 200 handovers": func() op {
		locks := lockpb.NewLockClient(client.ActiveConnection())
		return handover(func(lease int64) {
			held := must(locks.Lock(ctx, &lockpb.LockRequest{Name: []byte("/lock"), Lease: lease}))
			must(locks.Unlock(ctx, &lockpb.UnlockRequest{Key: held.Key}))
		})
	},
	"election 200 handovers": func() op {
		elections := electionpb.NewElectionClient(client.ActiveConnection())
		return handover(func(lease int64) {
			won := must(elections.Campaign(ctx, &electionpb.CampaignRequest{Name: []byte("/election"), Lease: lease}))
			must(elections.Resign(ctx, &electionpb.ResignRequest{Leader: won.Leader}))
		})
	},

	"member list": repeat(func() any { return len(must(client.MemberList(ctx)).Members) }),
	"alarm list":  repeat(func() any { return len(must(client.AlarmList(ctx)).Alarms) }),
	"status": repeat(func() any {
		return must(pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})).Header.Revision
	}),
	"/metrics":      func() op { return page("/metrics") },
	"/metrics gzip": func() op { return page("/metrics", "Accept-Encoding", "gzip") },
	"/health":       func() op { return page("/health") },
	"/readyz":       func() op { return page("/readyz") },
	"/livez":        func() op { return page("/livez") },

	"json get":      func() op { return post(0, "/v3/kv/range", span(key(1))) },
	"json range 1%": func() op { return post(0, "/v3/kv/range", span(namespace(1))) },
	"json put": func() op {
		return post(300, "/v3/kv/put", map[string]any{"key": []byte(key(1)), "value": []byte(value(1, *size))})
	},
	"json put 1 MB": func() op {
		return post(10, "/v3/kv/put", map[string]any{"key": []byte("/large"), "value": []byte(value(1, 1e6))})
	},
	"json watch put": func() op {
		lines := bufio.NewReader(fetch("/v3/watch", map[string]any{"create_request": span(key(1))}))
		must(lines.ReadBytes('\n'))
		return op{300, func(i int) any {
			must(client.Put(ctx, key(1), value(i, *size)))
			return json.RawMessage(must(lines.ReadBytes('\n')))
		}}
	},

	"connect and get": repeat(func() any {
		fresh := connect()
		defer fresh.Close()
		return must(fresh.Get(ctx, key(1)))
	}),
	"handshake": repeat(func() any {
		config := secure.Clone()
		config.NextProtos = []string{"http/1.1"}
		connection := must(tls.Dial("tcp", strings.TrimPrefix(*endpoint, "https://"), config))
		defer connection.Close()
		fmt.Fprint(connection, "GET /version HTTP/1.1\r\nHost: server\r\n\r\n")
		return must(bufio.NewReader(connection).ReadString('\n'))
	}),
	"user add": fixed(5, func(i int) any { return must(client.UserAdd(ctx, fmt.Sprint("added", i), password)) != nil }),
	"authenticate first time": func() op {
		parallel(1, 5, func(i int) { must(client.UserAdd(ctx, fmt.Sprint("new", i), password)) })
		return op{5, func(i int) any { return must(client.Authenticate(ctx, fmt.Sprint("new", i), password)).Token != "" }}
	},
	"authenticate again": fixed(5, func(int) any { return must(client.Authenticate(ctx, "app", password)).Token != "" }),
	"role grant": fixed(100, func(i int) any {
		return must(client.RoleGrantPermission(ctx, "app", fmt.Sprint("/other/", i), "", etcd.PermissionType(etcd.PermRead))) != nil
	}),
}
