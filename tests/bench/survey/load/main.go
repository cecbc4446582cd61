// Command load runs one operation of the survey against a server, as a lone client.
//
// It sets the operation up, prints "ready", waits for a line on standard input, and runs the operation.
// Then it prints the number of calls, their median latency, and a digest of their results.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"log"
	"math/rand"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	etcd "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	_ "google.golang.org/grpc/encoding/gzip"
)

var (
	endpoint = flag.String("endpoint", "", "the server's URL")
	keys     = flag.Int("keys", 0, "the number of keys in the data set")
	size     = flag.Int("size", 100, "the size of the data set's values")
	padding  = flag.Int("padding", 0, "the number of bytes that are added to each key, before the part that makes it unique")
	versions = flag.Int("versions", 1, "the number of times that each key is written")
	seed     = flag.Int64("seed", 1, "the seed of the data set")
	user     = flag.String("user", "", "the user to log in as")
	ca       = flag.String("ca", "", "the CA certificate")
	cert     = flag.String("cert", "", "the client certificate, with its key")

	ctx    = context.Background()
	client *etcd.Client
	secure *tls.Config
)

const all, password = "/registry/pods/", "secret"

// An op is called `calls` times. If that is 0, it changes nothing, and is repeated for 0.4 seconds,
// and at least 300 times if it takes under 2 ms.
type op struct {
	calls int
	call  func(i int) any
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The data set has 100 namespaces of equal size.
func namespace(n int) string { return fmt.Sprintf("%sns-%02d/", all, n) }
func key(i int) string {
	return fmt.Sprintf("%s%spod-%07d", namespace(i%100), strings.Repeat("x", *padding), i)
}

// value returns a JSON object of about the given size, which compresses like a real object.
func value(i, size int) string {
	state := uint64(*seed)<<32 + uint64(i)
	text := fmt.Appendf(nil, `{"kind":"Pod","generation":%d`, i)
	for n := 0; len(text) < size-30; n++ {
		state = state*6364136223846793005 + 1442695040888963407
		text = fmt.Appendf(text, `,"example.com/label-%d":"app-%08x"`, n, state>>32)
	}
	return string(text) + "}"
}

func parallel(workers, n int, do func(i int)) {
	var group sync.WaitGroup
	for w := range workers {
		group.Go(func() {
			for i := w; i < n; i += workers {
				do(i)
			}
		})
	}
	group.Wait()
}

// write puts the first n keys in random order. Small keys go ten to a transaction, to save time.
func write(n, version int) {
	order, batch := rand.New(rand.NewSource(*seed+int64(version))).Perm(n), max(1, 1000 / *size)
	parallel(64, (n+batch-1)/batch, func(b int) {
		var puts []etcd.Op
		for _, i := range order[b*batch : min(n, (b+1)*batch)] {
			puts = append(puts, etcd.OpPut(key(i), value(version**keys+i, *size)))
		}
		must(client.Txn(ctx).Then(puts...).Commit())
	})
}

func connect() *etcd.Client {
	config := etcd.Config{Endpoints: []string{*endpoint}, TLS: secure, Logger: zap.NewNop(), DialTimeout: time.Minute,
		DialOptions: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1 << 30))}}
	if *user != "" {
		config.Username, config.Password = *user, password
	}
	return must(etcd.New(config))
}

func revision() int64 { return must(client.Get(ctx, key(0))).Header.Revision }

func get(key string, options ...etcd.OpOption) op {
	return op{0, func(int) any { return must(client.Get(ctx, key, options...)) }}
}

func list(prefix string, options ...etcd.OpOption) op {
	return get(prefix, append(options, etcd.WithPrefix())...)
}

// pages lists all keys, `limit` at a time.
func pages(limit int, options ...etcd.OpOption) (replies []any) {
	options = append(options, etcd.WithRange(etcd.GetPrefixRangeEnd(all)), etcd.WithLimit(int64(limit)))
	for from := all; ; {
		reply := must(client.Get(ctx, from, options...))
		if replies = append(replies, reply); !reply.More {
			return replies
		}
		from = string(reply.Kvs[len(reply.Kvs)-1].Key) + "\x00"
	}
}

// receive returns the events of a watch, up to the first one that satisfies `last`.
func receive(watch etcd.WatchChan, last func(*etcd.Event) bool) (kvs []*mvccpb.KeyValue) {
	for response := range watch {
		check(response.Err())
		for _, event := range response.Events {
			if kvs = append(kvs, event.Kv); event.PrevKv != nil {
				kvs = append(kvs, event.PrevKv)
			}
			if last(event) {
				return kvs
			}
		}
	}
	log.Fatal("the watch ended")
	return nil
}

// replay watches a prefix from `back` revisions ago, up to the deletion of a marker key.
func replay(prefix string, back int64, options ...etcd.OpOption) op {
	must(client.Put(ctx, prefix+"marker", ""))
	end := must(client.Delete(ctx, prefix+"marker")).Header.Revision
	return op{0, func(int) any {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		watch := client.Watch(ctx, prefix, append(options, etcd.WithPrefix(), etcd.WithRev(max(2, end-back)))...)
		return receive(watch, func(event *etcd.Event) bool { return event.Kv.ModRevision == end })
	}}
}

// watchStream returns a function that sends a request on a new watch stream, and returns the response.
func watchStream(ctx context.Context) func(*pb.WatchRequest) *pb.WatchResponse {
	stream := must(pb.NewWatchClient(client.ActiveConnection()).Watch(ctx))
	return func(request *pb.WatchRequest) *pb.WatchResponse {
		check(stream.Send(request))
		return must(stream.Recv())
	}
}

func create(prefix string) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: []byte(etcd.GetPrefixRangeEnd(prefix))}}}
}

func createAndCancel(others int) op {
	send := watchStream(ctx)
	for i := range others {
		send(create(key(i)))
	}
	return op{0, func(i int) any {
		return send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
			CancelRequest: &pb.WatchCancelRequest{WatchId: send(create(key(i))).WatchId}}}).Canceled
	}}
}

// grant creates leases with the IDs from `first` on, so that both servers have the same IDs.
func grant(first, n int, ttl int64) {
	parallel(min(n, 32), n, func(i int) {
		must(pb.NewLeaseClient(client.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: int64(first + i), TTL: ttl}))
	})
}

func lease() etcd.LeaseID { return must(client.Grant(ctx, 3600)).ID }

// leaseWithKeys returns a new lease with 1,000 keys.
func leaseWithKeys() etcd.LeaseID {
	id := lease()
	for b := range 10 {
		must(client.Txn(ctx).Then(times(100, func(i int) etcd.Op {
			return etcd.OpPut(fmt.Sprintf("/leased/%016x/%d/%d", id, b, i), "x", etcd.WithLease(id))
		})...).Commit())
	}
	return id
}

func times[T any](n int, item func(i int) T) (items []T) {
	for i := range n {
		items = append(items, item(i))
	}
	return items
}

// handover lets ten clients take turns, 20 times each. Each client's `turn` acquires and releases something.
func handover(turn func(lease int64)) op {
	leases := times(10, func(int) etcd.LeaseID { return lease() })
	return op{1, func(int) any {
		start := revision()
		parallel(10, 200, func(i int) { turn(int64(leases[i%10])) })
		return revision() - start
	}}
}

var web = &http.Client{Transport: &http.Transport{DisableCompression: true}}

func fetch(path string, body any, header ...string) io.ReadCloser {
	request := must(http.NewRequest("GET", *endpoint+path, nil))
	if body != nil {
		request = must(http.NewRequest("POST", *endpoint+path, bytes.NewReader(must(json.Marshal(body)))))
	}
	if header != nil {
		request.Header.Set(header[0], header[1])
	}
	response := must(web.Do(request))
	if response.StatusCode != 200 {
		log.Fatal(path, ": ", response.Status)
	}
	return response.Body
}

func page(path string, header ...string) op {
	return op{0, func(int) any { return must(io.Copy(io.Discard, fetch(path, nil, header...))) > 0 }}
}

func post(calls int, path string, body map[string]any) op {
	return op{calls, func(int) any { return json.RawMessage(must(io.ReadAll(fetch(path, body)))) }}
}

func span(prefix string) map[string]any {
	return map[string]any{"key": []byte(prefix), "range_end": []byte(etcd.GetPrefixRangeEnd(prefix))}
}

// digest writes the parts of a result that must be the same on both servers.
func digest(to io.Writer, result any) {
	switch r := result.(type) {
	case *etcd.GetResponse:
		digest(to, []any{r.Count, r.More, r.Kvs})
	case *etcd.TxnResponse:
		digest(to, []any{r.Succeeded, r.Header.Revision, len(r.Responses)})
		for _, response := range r.Responses {
			digest(to, response.GetResponseRange().GetKvs())
		}
	case []*mvccpb.KeyValue:
		for _, kv := range r {
			fmt.Fprint(to, kv.CreateRevision, kv.ModRevision, kv.Version)
			to.Write(kv.Key)
			to.Write(kv.Value)
		}
	case json.RawMessage:
		var reply struct {
			Kvs, Responses []map[string]any
			Result         struct{ Events any }
		}
		check(json.Unmarshal(r, &reply))
		fmt.Fprint(to, reply)
	case []any:
		for _, part := range r {
			digest(to, part)
		}
	default:
		fmt.Fprint(to, r)
	}
}

func main() {
	flag.Parse()
	time.AfterFunc(15*time.Minute, func() { log.Fatal("the operation did not finish") })
	if strings.HasPrefix(*endpoint, "https") {
		secure = must(transport.TLSInfo{TrustedCAFile: *ca, CertFile: *cert, KeyFile: *cert}.ClientConfig())
	}
	client = connect()
	revision()
	operation := ops[flag.Arg(0)]()
	fmt.Println("ready")
	bufio.NewReader(os.Stdin).ReadString('\n')

	var seconds []float64
	var results []any
	start := time.Now()
	more := func(i int) bool { return time.Since(start).Seconds() < 0.4 || i < 300 && slices.Min(seconds) < 0.002 }
	for i := 0; i < max(1, operation.calls) || operation.calls == 0 && more(i); i++ {
		began := time.Now()
		result := operation.call(i)
		seconds = append(seconds, time.Since(began).Seconds())
		if i < max(1, operation.calls) {
			results = append(results, result)
		}
	}
	slices.Sort(seconds)
	fmt.Println(len(seconds), seconds[len(seconds)/2])
	sum := crc32.NewIEEE()
	digest(sum, results)
	fmt.Println(sum.Sum32())
}
