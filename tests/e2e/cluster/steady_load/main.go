// This program sends puts and linearizable gets at a fixed rate through one etcd Go client that knows all endpoints,
// and watches the keys that it writes:
//
//	steady_load --endpoints A,B,C [--rate N] [--watches N] [--cacert F --cert F --key F]
//
// It prints "ready" when its watches are established. Each line of standard input names a phase that begins at that
// moment. At the end of the input, it prints one JSON object with the results of each phase. A request belongs to the
// phase in which it began.
//
// It has no go.mod, because load.py builds it with the client of the etcd release that the tests use.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

const (
	prefix         = "load/"
	requestTimeout = 5 * time.Second
)

type phase struct {
	Requests     int            `json:"requests"`
	Failed       int            `json:"failed"`
	Errors       map[string]int `json:"errors"`
	P99Ms        float64        `json:"p99_ms"`
	WatchGapMs   float64        `json:"watch_gap_ms"`  // The longest time that any watch received nothing.
	WatchFaults  int            `json:"watch_faults"`  // Watches that ended, or that skipped or repeated a revision.
	WatchesStuck int            `json:"watches_stuck"` // Watches that received nothing during the whole phase.
	begin, end   time.Time
	latencies    []time.Duration
}

type recorder struct {
	sync.Mutex
	phases   map[string]*phase
	current  *phase
	arrivals [][]time.Time // For each watch, the times of its responses.
}

func (r *recorder) begin(name string) {
	r.Lock()
	defer r.Unlock()
	now := time.Now()
	r.current.end = now
	r.current = &phase{begin: now, Errors: map[string]int{}}
	if name != "" {
		r.phases[name] = r.current
	}
}

func (r *recorder) request(client *clientv3.Client, number int) {
	r.Lock()
	p := r.current
	r.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	began, key := time.Now(), fmt.Sprint(prefix, number/2%100)
	var err error
	if number%2 == 0 {
		_, err = client.Put(ctx, key, strings.Repeat("v", 256))
	} else {
		_, err = client.Get(ctx, key)
	}
	took := time.Since(began)
	r.Lock()
	defer r.Unlock()
	p.Requests++
	p.latencies = append(p.latencies, took)
	if err != nil {
		p.Failed++
		p.Errors[err.Error()]++
	}
}

func (r *recorder) follow(number int, responses clientv3.WatchChan) {
	var last int64
	for response := range responses {
		r.Lock()
		r.arrivals[number] = append(r.arrivals[number], time.Now())
		for _, event := range response.Events {
			if last != 0 && event.Kv.ModRevision != last+1 {
				r.current.WatchFaults++
			}
			last = event.Kv.ModRevision
		}
		r.Unlock()
	}
	r.Lock()
	defer r.Unlock()
	r.current.WatchFaults++
}

func (p *phase) summarize(arrivals [][]time.Time) {
	sort.Slice(p.latencies, func(a, b int) bool { return p.latencies[a] < p.latencies[b] })
	if len(p.latencies) > 0 {
		p.P99Ms = milliseconds(p.latencies[len(p.latencies)*99/100])
	}
	for _, times := range arrivals {
		previous := p.begin
		for _, at := range times {
			if at.After(p.begin) && at.Before(p.end) {
				p.noteGap(at.Sub(previous))
				previous = at
			}
		}
		p.noteGap(p.end.Sub(previous))
		if previous.Equal(p.begin) {
			p.WatchesStuck++
		}
	}
}

func (p *phase) noteGap(gap time.Duration) {
	if milliseconds(gap) > p.WatchGapMs {
		p.WatchGapMs = milliseconds(gap)
	}
}

func milliseconds(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func connect(endpoints string, files transport.TLSInfo) *clientv3.Client {
	config := clientv3.Config{Endpoints: strings.Split(endpoints, ","), Logger: zap.NewNop()}
	var err error
	if files.TrustedCAFile != "" {
		if config.TLS, err = files.ClientConfig(); err != nil {
			log.Fatal(err)
		}
	}
	client, err := clientv3.New(config)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// Each watch has its own stream, so that the watches spread over the members.
func (r *recorder) startWatches(client *clientv3.Client) {
	for number := range r.arrivals {
		responses := clientv3.NewWatcher(client).Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-responses
		go r.follow(number, responses)
	}
}

// send keeps to its schedule however long the requests take, until `done` is closed.
func (r *recorder) send(client *clientv3.Client, rate int, done <-chan struct{}) {
	var pending sync.WaitGroup
	defer pending.Wait()
	began := time.Now()
	for number := 0; ; number++ {
		select {
		case <-done:
			return
		case <-time.After(time.Until(began.Add(time.Duration(number) * time.Second / time.Duration(rate)))):
		}
		pending.Add(1)
		go func(number int) {
			defer pending.Done()
			r.request(client, number)
		}(number)
	}
}

func main() {
	endpoints := flag.String("endpoints", "", "client URLs, separated by commas")
	rate := flag.Int("rate", 500, "requests per second")
	watches := flag.Int("watches", 12, "number of watches")
	var files transport.TLSInfo
	flag.StringVar(&files.TrustedCAFile, "cacert", "", "CA file; enables TLS")
	flag.StringVar(&files.CertFile, "cert", "", "client certificate file")
	flag.StringVar(&files.KeyFile, "key", "", "client key file")
	flag.Parse()

	client := connect(*endpoints, files)
	r := &recorder{phases: map[string]*phase{}, current: &phase{Errors: map[string]int{}}, arrivals: make([][]time.Time, *watches)}
	for number := 0; number < 50; number++ { // The client connects to every member meanwhile.
		r.request(client, number)
	}
	r.startWatches(client)
	fmt.Println("ready")

	done := make(chan struct{})
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			r.begin(lines.Text())
		}
		r.begin("")
		close(done)
	}()
	r.send(client, *rate, done)

	r.Lock()
	for _, p := range r.phases {
		p.summarize(r.arrivals)
	}
	if err := json.NewEncoder(os.Stdout).Encode(r.phases); err != nil {
		log.Fatal(err)
	}
}
