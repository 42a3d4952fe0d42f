package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// saturate sends the first member each kind of work as fast as it is served. Each client has a connection of its own, and its
// certificate names its user.
func saturate() {
	const keyCount, dialerCount = 10_000, 16
	endpoints = endpoints[:1]
	value := strings.Repeat("v", 256)
	must(connect(0, "").Put(ctx, configKey, value))
	clients, watches := make([]*clientv3.Client, *count), make([]clientv3.WatchChan, *count)
	inParallel(dialerCount, *count, func(i int) {
		clients[i] = connect(0, "")
		watches[i] = clients[i].Watch(ctx, configKey, clientv3.WithCreatedNotify())
		<-watches[i]
	})
	key := func() string { return fmt.Sprint("/", rand.IntN(keyCount)) }

	measure("put", *count, 1, func(i int) { must(clients[i].Put(ctx, key(), value)) })
	measure("get", *count, 1, func(i int) { must(clients[i].Get(ctx, configKey)) })
	measure("event", 1, *count, func(int) {
		must(clients[0].Put(ctx, configKey, value))
		for _, watch := range watches {
			if len((<-watch).Events) != 1 {
				fail("a watcher has missed an event")
			}
		}
	})
	// Without a call, a connection to a front thread would never reach the main thread.
	measure("handshake", dialerCount, 1, func(int) {
		c := connect(0, "")
		defer c.Close()
		must(c.Get(ctx, configKey, clientv3.WithSerializable()))
	})
}

// measure repeats an action on `width` goroutines, first as a warm-up. Each action counts `weight` times.
func measure(kind string, width, weight int, do func(i int)) {
	for _, name := range []string{"begin", kind} {
		var done atomic.Int64
		end := time.Now().Add(*duration)
		inParallel(width, width, func(i int) {
			for ; time.Now().Before(end); done.Add(int64(weight)) {
				do(i)
			}
		})
		step(name, map[string]float64{"count": float64(done.Load())})
	}
}
