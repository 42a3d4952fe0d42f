package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	leaseRenewalInterval   = 10 * time.Second
	consistentListInterval = time.Second
	// The limit of pending writes per resource type. Further ones wait in the generator, and that wait counts as latency.
	pendingWritesMax = 5000
	compactionKey    = "compact_rev_key"
	// When the first compaction and the first full list begin, as shares of their intervals. A run of one interval thus
	// has one of each, and their effects.
	firstCompactionShare = 0.1
	firstListShare       = 0.5
)

// resource is one resource type, with a cache in each API server.
type resource struct {
	prefix string
	writer *writer
	caches []*cache
}

type load struct {
	settings
	// Ends when the time is over.
	ctx     context.Context
	working sync.WaitGroup

	writes, delivery, consistentLists, lists, compactions latencies
}

type runResult struct {
	Seconds   float64 `json:"seconds"`
	PodWrites int     `json:"podWrites"`
	// The latency from the planned time to the response. A write that was never sent counts with the time that it had
	// waited.
	Writes summary `json:"writes"`
	// From the planned time of a write to its event.
	Delivery        summary `json:"delivery"`
	ConsistentLists summary `json:"consistentLists"`
	Lists           summary `json:"lists"`
	Compactions     summary `json:"compactions"`
	// Watchers that fell behind a compaction and listed again.
	Relists int   `json:"relists"`
	Retries int64 `json:"retries"`
}

// run prints "running" when the load begins and "stopped" when it has ended, before the checks.
func run(s settings) (any, error) {
	l := &load{settings: s}
	pods, podsErr := l.open(podPrefix, s.podSize)
	leases, leasesErr := l.open(leasePrefix, leaseSize)
	events, eventsErr := l.open(eventPrefix, eventSize)
	if err := errors.Join(podsErr, leasesErr, eventsErr); err != nil {
		return nil, err
	}
	if count := len(pods.writer.modRevisions); count != s.pods {
		return nil, fmt.Errorf("the store has %d pods, not %d: run fill with the same flags first", count, s.pods)
	}
	ctx, cancel := context.WithTimeout(context.Background(), s.duration)
	defer cancel()
	l.ctx = ctx
	go func() {
		if bufio.NewScanner(os.Stdin).Scan() {
			cancel()
		}
	}()

	fmt.Println("running")
	began := time.Now()
	l.startWrites(pods.writer, leases.writer, events.writer)
	l.startReads(pods)
	l.startCompactions(pods.writer.clients[0])
	<-ctx.Done()
	result := runResult{Seconds: time.Since(began).Seconds()}
	pods.writer.mutex.Lock()
	result.PodWrites = len(pods.writer.acknowledged)
	pods.writer.mutex.Unlock()
	l.working.Wait()
	fmt.Println("stopped")

	for _, r := range []*resource{pods, leases, events} {
		listed, revision, err := listKeys(r.writer.clients[0], r.prefix)
		if err != nil {
			return nil, err
		}
		for _, c := range r.caches {
			if err := c.check(r.writer.acknowledged, listed, revision); err != nil {
				return nil, err
			}
			result.Relists += len(c.gaps)
		}
	}
	result.Writes, result.Delivery, result.ConsistentLists = l.writes.summary(), l.delivery.summary(), l.consistentLists.summary()
	result.Lists, result.Compactions, result.Retries = l.lists.summary(), l.compactions.summary(), retries.Load()
	return result, nil
}

// open lists the keys of a resource type, and has every API server watch it from there.
func (l *load) open(prefix string, size int) (*resource, error) {
	r := &resource{prefix: prefix, writer: newWriter(nil, size)}
	var revision int64
	for range l.apiServers {
		client, err := l.connect()
		if err != nil {
			return nil, err
		}
		if revision == 0 {
			if r.writer.modRevisions, revision, err = listKeys(client, prefix); err != nil {
				return nil, err
			}
		}
		c := &cache{client: client, prefix: prefix, delivery: &l.delivery, modRevisions: maps.Clone(r.writer.modRevisions)}
		c.revision.Store(revision)
		r.writer.clients, r.caches = append(r.writer.clients, client), append(r.caches, c)
		go func() { must(c.watch()) }()
	}
	return r, nil
}

func (l *load) startWrites(pods, leases, events *writer) {
	updatePod := func(_ int, planned time.Time) error { return pods.update(podKey(rand.IntN(l.pods)), planned) }
	if l.writers == 0 {
		l.openLoop(l.podRate, updatePod)
	}
	for range l.writers {
		l.working.Go(func() {
			for l.ctx.Err() == nil {
				began := time.Now()
				must(updatePod(0, began))
				l.writes.add(began)
			}
		})
	}
	l.openLoop(float64(l.nodes)/leaseRenewalInterval.Seconds(), func(i int, planned time.Time) error {
		return leases.update(leaseKey(i%l.nodes), planned)
	})
	l.openLoop(l.eventRate, func(i int, planned time.Time) error {
		return events.createOnLease(eventKey(i, planned), planned)
	})
}

// openLoop begins writes at a fixed rate, whatever their latency.
func (l *load) openLoop(rate float64, write func(i int, planned time.Time) error) {
	if rate <= 0 {
		return
	}
	pending := make(chan struct{}, pendingWritesMax)
	began := time.Now()
	plan := func(i int) time.Time { return began.Add(time.Duration(float64(i) / rate * float64(time.Second))) }
	l.working.Go(func() {
		next := 0
		for l.sleep(time.Until(plan(next))) {
			select {
			case pending <- struct{}{}:
				i := next
				next++
				l.working.Go(func() {
					must(write(i, plan(i)))
					l.writes.add(plan(i))
					<-pending
				})
			case <-l.ctx.Done():
			}
		}
		for end := time.Now(); plan(next).Before(end); next++ {
			l.writes.add(plan(next))
		}
	})
}

func (l *load) startReads(pods *resource) {
	for _, c := range pods.caches {
		l.every(consistentListInterval, 1, &l.consistentLists, c.awaitCurrent)
	}
	// One client lists all pods from the store, as a controller does that bypasses the cache.
	l.every(l.listInterval, firstListShare, &l.lists, func() error {
		_, _, err := list(pods.writer.clients[0], podPrefix)
		return err
	})
}

// startCompactions compacts at each interval, to the revision of one interval before.
func (l *load) startCompactions(client *clientv3.Client) {
	previous, err := currentRevision(client)
	must(err)
	if l.compactTo != 0 {
		previous = l.compactTo
	}
	l.every(l.compactionInterval, firstCompactionShare, &l.compactions, func() error {
		return retry(func(ctx context.Context) error {
			marked, err := client.Put(ctx, compactionKey, fmt.Sprint(previous))
			if err != nil {
				return err
			}
			if _, err := client.Compact(ctx, previous); err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
				return err
			}
			previous = marked.Header.Revision
			return nil
		})
	})
}

// every does something at each interval, first after a share of it, and records how long it takes. Never if the interval is 0.
func (l *load) every(interval time.Duration, firstShare float64, took *latencies, do func() error) {
	if interval == 0 {
		return
	}
	l.working.Go(func() {
		for next := time.Now().Add(time.Duration(firstShare * float64(interval))); l.sleep(time.Until(next)); {
			began := time.Now()
			must(do())
			took.add(began)
			next = began.Add(interval)
		}
	})
}

// sleep returns false if the run is over.
func (l *load) sleep(duration time.Duration) bool {
	select {
	case <-time.After(duration):
	case <-l.ctx.Done():
	}
	return l.ctx.Err() == nil
}

// must ends the program at an error: the results of such a run mean nothing.
func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
