package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/namespace"
)

// shared runs only the registers, in a cluster that other programs write to, compact and may be about to destroy. So it
// judges the history as far as the watches have shown it, and needs no member at the end. It ends by itself if a
// compaction overtakes all watches.
func (r *run) shared() report {
	go r.takeOrders()
	control := r.connect(r.endpoints...)
	defer control.Close()
	first := int64(0)
	for ; first == 0; time.Sleep(progressInterval) {
		if r.isStopped() {
			return report{Verdict: "undecided"}
		}
		ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
		if response, err := control.Get(ctx, "/r/"); err == nil {
			first = response.Header.Revision
		}
		cancel()
	}
	union := &union{reached: first}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for _, endpoint := range r.endpoints {
		go union.follow(ctx, r, endpoint)
	}
	registers := r.startRegisters()
	registers.wait()
	union.mutex.Lock()
	defer union.mutex.Unlock()
	shown := slices.DeleteFunc(registers.operations(), func(o *operation) bool { return o.Revision > union.reached })
	all := &watches{each: []*memberWatch{{events: union.events}}}
	return r.conclude(first, union.reached, shown, all, &readers{}, &leases{run: r}, report{})
}

// union is the events that the watches at all members have shown, each from the member that sent it first.
type union struct {
	mutex   sync.Mutex
	events  []*clientv3.Event
	reached int64
}

func (u *union) follow(ctx context.Context, r *run, endpoint string) {
	client := r.connect(endpoint)
	defer client.Close()
	for ; ctx.Err() == nil; time.Sleep(progressInterval) {
		from := u.take(clientv3.WatchResponse{})
		for response := range client.Watch(ctx, "/r/", clientv3.WithPrefix(), clientv3.WithRev(from+1)) {
			if reached := u.take(response); response.CompactRevision > reached {
				r.stop()
			}
		}
	}
}

// take returns the revision up to which all events are known.
func (u *union) take(response clientv3.WatchResponse) int64 {
	u.mutex.Lock()
	defer u.mutex.Unlock()
	before := u.reached
	for _, event := range response.Events {
		if event.Kv.ModRevision > before {
			u.events, u.reached = append(u.events, event), event.Kv.ModRevision
		}
	}
	return u.reached
}

// connectBelowPrefix waits until the user can log in. If the run stops before that, the client is anonymous.
func (r *run) connectBelowPrefix(config clientv3.Config) *clientv3.Client {
	for ; ; time.Sleep(progressInterval) {
		config.Username, config.Password, _ = strings.Cut(r.user, ":")
		if r.isStopped() {
			config.Username, config.Password, config.DialTimeout = "", "", 0
		}
		if client, err := clientv3.New(config); err == nil {
			client.KV, client.Watcher = namespace.NewKV(client.KV, r.prefix), namespace.NewWatcher(client.Watcher, r.prefix)
			return client
		}
	}
}
