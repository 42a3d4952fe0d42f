// Bystanders is an application that uses etcd's client with all endpoints and its defaults, and never retries. Eight callers
// put new keys, and four make linearizable gets. A watcher at each member times the event of each put from the put's start.
//
// It prints "ready", and calls until a line arrives on standard input. It then prints all calls as one line of JSON. It fails
// if a put was lost or applied twice, or if a watcher has not got each event once.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	writerCount, readerCount = 8, 4
	// Longer than the time after which a member gives up on a write.
	deadline = 20 * time.Second
)

var (
	endpoints   = flag.String("endpoints", "", "URLs of the members")
	caFile      = flag.String("cacert", "", "CA bundle, for TLS")
	user        = flag.String("user", "", "NAME:PASSWORD")
	pause       = flag.Duration("pause", 20*time.Millisecond, "between the calls of a caller")
	hasWatchers = flag.Bool("watch", true, "watch the puts at each member")
)

// A record is a CallRecord of failover/load.ts.
type record struct {
	Kind    string  `json:"kind"`
	StartMs float64 `json:"startMs"`
	EndMs   float64 `json:"endMs"`
	Error   string  `json:"error,omitempty"`
}

var (
	mutex   sync.Mutex
	records []record
)

func note(kind string, start time.Time, err error) {
	r := record{Kind: kind, StartMs: float64(start.UnixMicro()) / 1000, EndMs: float64(time.Now().UnixMicro()) / 1000}
	if err != nil {
		r.Error = err.Error()
	}
	mutex.Lock()
	defer mutex.Unlock()
	records = append(records, r)
}

func main() {
	flag.Parse()
	urls, prefix := strings.Split(*endpoints, ","), fmt.Sprintf("bystanders/%d/", time.Now().UnixNano())
	client := connect(urls...)
	watchers := map[string]*atomic.Int64{}
	if *hasWatchers {
		for _, url := range urls {
			watchers[url] = watch(connect(url), prefix)
		}
	}

	var callers sync.WaitGroup
	var acknowledged sync.Map
	var isOver atomic.Bool
	for caller := range writerCount + readerCount {
		callers.Go(func() {
			for i := 0; !isOver.Load(); i++ {
				ctx, cancel := context.WithTimeout(context.Background(), deadline)
				key, start := fmt.Sprintf("%s%d/%d", prefix, caller, i), time.Now()
				if caller < writerCount {
					_, err := client.Put(ctx, key, fmt.Sprint(start.UnixNano()))
					if note("put", start, err); err == nil {
						acknowledged.Store(key, true)
					}
				} else {
					_, err := client.Get(ctx, prefix)
					note("get", start, err)
				}
				cancel()
				time.Sleep(*pause)
			}
		})
	}
	fmt.Println("ready")
	bufio.NewScanner(os.Stdin).Scan()
	isOver.Store(true)
	callers.Wait()

	ctx, cancel := context.WithTimeout(context.Background(), 3*deadline)
	defer cancel()
	stored := must(client.Get(ctx, prefix, clientv3.WithPrefix()))
	for _, kv := range stored.Kvs {
		if acknowledged.Delete(string(kv.Key)); kv.Version != 1 {
			log.Fatalf("the put of %s was applied %d times", kv.Key, kv.Version)
		}
	}
	for key := range acknowledged.Range {
		log.Fatalf("the put of %s was lost", key)
	}
	for url, count := range watchers {
		for count.Load() < stored.Count && ctx.Err() == nil {
			time.Sleep(*pause)
		}
		// A put that has failed may still be applied, so the keys are counted again after the events.
		if seen := count.Load(); seen < stored.Count || seen > must(client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())).Count {
			log.Fatalf("the watcher at %s has got %d events of %d puts", url, seen, stored.Count)
		}
	}
	mutex.Lock()
	fmt.Println(string(must(json.Marshal(records))))
}

// watch returns the number of events so far, once the watcher is created.
func watch(client *clientv3.Client, prefix string) *atomic.Int64 {
	var count atomic.Int64
	responses := client.Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			must(0, response.Err())
			for _, event := range response.Events {
				note("event", time.Unix(0, must(strconv.ParseInt(string(event.Kv.Value), 10, 64))), nil)
				count.Add(1)
			}
		}
	}()
	return &count
}

func connect(urls ...string) *clientv3.Client {
	config := clientv3.Config{Endpoints: urls, Logger: zap.NewNop()}
	config.Username, config.Password, _ = strings.Cut(*user, ":")
	if *caFile != "" {
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(*caFile)))
	}
	return must(clientv3.New(config))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
