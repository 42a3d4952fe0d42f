package main

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

const (
	progressInterval   = 300 * time.Millisecond
	compactionInterval = time.Second
)

// watcher watches at one member: all keys, or in a shared cluster the load's own.
type watcher struct {
	*run
	endpoint string
	cancel   context.CancelFunc
	// reached is the revision after which the watch resumes.
	reached atomic.Int64
}

func (r *run) watch(endpoint string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{run: r, endpoint: endpoint, cancel: cancel}
	r.watchers[endpoint] = w
	w.beginAfter(r.compacted.Load())
	go func() {
		client := r.connect(endpoint)
		defer client.Close()
		for ; ctx.Err() == nil; time.Sleep(retryPause) {
			w.follow(ctx, client)
		}
	}()
}

func (r *run) unwatch(endpoint string) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.watchers[endpoint].cancel()
	delete(r.watchers, endpoint)
}

func (w *watcher) watchedPrefix() string {
	if w.isShared {
		return w.prefix
	}
	return ""
}

func (w *watcher) beginAfter(revision int64) {
	w.history.Add(history.Record{Watch: &history.Watch{Name: w.endpoint, Prefix: w.watchedPrefix(), After: revision}})
	w.reached.Store(revision)
}

// follow records responses until the stream ends.
func (w *watcher) follow(ctx context.Context, client *clientv3.Client) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithRev(w.reached.Load() + 1)}
	// Another program's compaction could remove a previous value before one member has sent it.
	if !w.isShared {
		options = append(options, clientv3.WithPrevKV())
	}
	responses := client.Watch(ctx, w.watchedPrefix(), options...)
	go requestProgress(ctx, client)
	for response := range responses {
		delivery := &history.Delivery{Watch: w.endpoint, At: w.history.Now(), Events: history.EventsOf(response.Events)}
		if response.IsProgressNotify() {
			delivery.Progress = response.Header.Revision
		}
		if !w.isShared {
			delivery.Compacted = response.CompactRevision
		}
		w.history.Add(history.Record{Delivery: delivery})
		for _, event := range response.Events {
			w.reached.Store(event.Kv.ModRevision)
		}
		if response.CompactRevision != 0 {
			w.beginAfter(response.CompactRevision)
		}
	}
}

func requestProgress(ctx context.Context, client *clientv3.Client) {
	for time.Sleep(progressInterval); ctx.Err() == nil; time.Sleep(progressInterval) {
		_ = client.RequestProgress(ctx)
	}
}

// slowest returns the revision that every watcher has reached. The caller holds the mutex.
func (r *run) slowest() int64 {
	revision := int64(math.MaxInt64)
	for _, w := range r.watchers {
		revision = min(revision, w.reached.Load())
	}
	return revision
}

// drainWatchers gives each watcher time to reach a revision.
func (r *run) drainWatchers(revision int64) {
	deadline := time.Now().Add(r.patience)
	for endpoint, w := range r.watchers {
		for w.reached.Load() < revision && time.Now().Before(deadline) {
			time.Sleep(10 * time.Millisecond)
		}
		r.history.Add(history.Record{Drained: &history.Drained{Watch: endpoint, Revision: revision}})
	}
}

// compact removes only revisions that every watcher has received.
func (r *run) compact() {
	for r.sleep(compactionInterval) {
		r.mutex.Lock()
		revision := max(r.compacted.Load(), r.slowest()-r.keptRevisions)
		isDue := r.compacted.Swap(revision) < revision
		r.mutex.Unlock()
		if isDue && r.request(func() error { return r.compactAt(revision) }) == nil {
			r.update(func(report *report) { report.Compactions++ })
		}
	}
}

func (r *run) compactAt(revision int64) error {
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	// An earlier attempt without a response may have succeeded.
	if _, err := r.client().Compact(ctx, revision); !errors.Is(err, rpctypes.ErrCompacted) {
		return err
	}
	return nil
}
