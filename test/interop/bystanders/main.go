// Bystanders is an application that uses etcd's client with all endpoints and its defaults, and never retries. Eight callers
// put new keys, and four make linearizable gets. A watcher at each member times the event of each put from the put's start.
//
// It prints "ready", and calls until a line arrives on standard input. It then prints all calls as one line of JSON. It
// also records a history for test/interop/judge, which ends with a read of all keys.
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

	"keelson.test/interop/history"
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
	historyFile = flag.String("history", "", "the file to record into")
)

// A record is a CallRecord of failover/load.ts.
type record struct {
	Kind    string  `json:"kind"`
	StartMs float64 `json:"startMs"`
	EndMs   float64 `json:"endMs"`
	Error   string  `json:"error,omitempty"`
}

var (
	mutex    sync.Mutex
	records  []record
	recorder *history.Recorder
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
	recorder = history.NewRecorder(must(os.Create(*historyFile)))
	urls, prefix := strings.Split(*endpoints, ","), fmt.Sprintf("bystanders/%d/", time.Now().UnixNano())
	client := connect(urls...)
	watchers := map[string]*atomic.Int64{}
	if *hasWatchers {
		for _, url := range urls {
			watchers[url] = watch(url, prefix)
		}
	}

	var callers sync.WaitGroup
	var written sync.Map
	var isOver atomic.Bool
	for caller := range writerCount + readerCount {
		callers.Go(func() {
			for i := 0; !isOver.Load(); i++ {
				ctx, cancel := context.WithTimeout(context.Background(), deadline)
				key, start := fmt.Sprintf("%s%d/%d", prefix, caller, i), time.Now()
				if caller < writerCount {
					value := fmt.Sprint(start.UnixNano())
					written.Store(key, true)
					note("put", start, recorder.Call(history.Call{Writes: []history.Entry{{Key: key, Value: value}}}, func(c *history.Call) error {
						response, err := client.Put(ctx, key, value)
						if err == nil {
							c.Revision = response.Header.Revision
						}
						return err
					}))
				} else {
					note("get", start, recorder.Call(history.Call{}, func(c *history.Call) error {
						response, err := client.Get(ctx, prefix)
						if err == nil {
							c.Revision, c.Reads = response.Header.Revision, []history.Entry{{Key: prefix, IsAbsent: response.Count == 0}}
						}
						return err
					}))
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
	last := int64(0)
	_ = recorder.Call(history.Call{}, func(c *history.Call) error {
		stored := must(client.Get(ctx, prefix, clientv3.WithPrefix()))
		c.Revision = stored.Header.Revision
		for _, kv := range stored.Kvs {
			written.Delete(string(kv.Key))
			c.Reads, last = append(c.Reads, history.EntryOf(string(kv.Key), kv)), max(last, kv.ModRevision)
		}
		for key := range written.Range {
			c.Reads = append(c.Reads, history.EntryOf(key.(string), nil))
		}
		return nil
	})
	for url, reached := range watchers {
		for reached.Load() < last && ctx.Err() == nil {
			time.Sleep(*pause)
		}
		recorder.Add(history.Record{Drained: &history.Drained{Watch: url, Revision: last}})
	}
	must(0, recorder.Close())
	mutex.Lock()
	fmt.Println(string(must(json.Marshal(records))))
}

// watch returns the revision of the latest event, once the watcher is created.
func watch(url, prefix string) *atomic.Int64 {
	var reached atomic.Int64
	recorder.Add(history.Record{Watch: &history.Watch{Name: url, Prefix: prefix}})
	responses := connect(url).Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			must(0, response.Err())
			recorder.Add(history.Record{Delivery: &history.Delivery{Watch: url, At: recorder.Now(), Events: history.EventsOf(response.Events)}})
			for _, event := range response.Events {
				note("event", time.Unix(0, must(strconv.ParseInt(string(event.Kv.Value), 10, 64))), nil)
				reached.Store(event.Kv.ModRevision)
			}
		}
	}()
	return &reached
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
