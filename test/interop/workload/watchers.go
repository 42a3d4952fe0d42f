package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

// watcher follows a tenant's keys. When its stream ends it resumes at another member, and after a compaction it begins
// again at the present, as an informer does.
type watcher struct {
	*tenant
	isJSON  bool
	reached atomic.Int64
	// Until pausedUntil it reads nothing.
	pausedUntil atomic.Int64
}

func (t *tenant) startWatchers() {
	for _, isJSON := range []bool{false, true} {
		w := &watcher{tenant: t, isJSON: isJSON}
		w.beginAfter(t.floor())
		t.watchers = append(t.watchers, w)
		go func() {
			for ; ; time.Sleep(retryPause) {
				if isJSON {
					w.followJSON(t.members.any())
				} else {
					w.follow(t.members.any())
				}
			}
		}()
	}
}

func (w *watcher) label() string {
	return fmt.Sprintf("the watch of %s (JSON: %t)", w.name, w.isJSON)
}

func (w *watcher) beginAfter(revision int64) {
	w.recorder.Add(history.Record{Watch: &history.Watch{Name: w.label(), Prefix: w.prefix, After: revision}})
	w.reached.Store(revision)
}

func (w *watcher) follow(m *member) {
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(m.life))
	defer cancel()
	for response := range m.client(w.name).Watch(ctx, w.prefix, clientv3.WithPrefix(), clientv3.WithRev(w.reached.Load()+1)) {
		if response.CompactRevision != 0 {
			w.wasCompacted(m)
		} else if err := response.Err(); err != nil {
			m.tokens.Delete(w.name)
			w.failed(m, w.name, "a watch", time.Now(), err)
		}
		w.take(m, response.Events)
	}
}

func (w *watcher) isPaused() bool {
	return time.Now().UnixNano() < w.pausedUntil.Load()
}

func (w *watcher) wasCompacted(m *member) {
	if revision, err := w.revisionAt(m); err == nil {
		w.beginAfter(revision)
	}
}

// take records the events of one response, and returns when the watcher reads again.
func (w *watcher) take(m *member, events []*clientv3.Event) {
	w.recorder.Add(history.Record{Delivery: &history.Delivery{Watch: w.label(), At: w.recorder.Now(), Events: history.EventsOf(events)}})
	for _, event := range events {
		revision := event.Kv.ModRevision
		w.reached.Store(revision)
		// A watcher that was paused during a restore still reads the history that has ended.
		if k := w.byName[string(event.Kv.Key)]; k != nil && revision > w.forkedAt() {
			v := version{0, deleted}
			if event.Type == mvccpb.PUT {
				v = versionOf(event.Kv, k)
			}
			w.seen(m.Name, k, v, revision)
		}
	}
	for w.isPaused() && m.life.Err() == nil {
		time.Sleep(retryPause)
	}
}
