package main

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const fillWriters = 64

// fill writes each object with its own transaction, so that the store has as many revisions as a real one.
func fill(s settings) (any, error) {
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	clients := []*clientv3.Client{client}
	pods, leases := newWriter(clients, s.podSize), newWriter(clients, leaseSize)
	err = inParallel(s.nodes, func(i int) error { return leases.update(leaseKey(i), time.Now()) })
	for version := 0; version < s.versions && err == nil; version++ {
		err = inParallel(s.pods, func(i int) error { return pods.update(podKey(i), time.Now()) })
	}
	return map[string]float64{"seconds": time.Since(began).Seconds()}, err
}

// inParallel calls do with every number below count. A goroutine ends at its first error.
func inParallel(count int, do func(i int) error) error {
	var next atomic.Int64
	var working sync.WaitGroup
	failures := make([]error, fillWriters)
	for worker := range fillWriters {
		working.Go(func() {
			for i := int(next.Add(1)) - 1; i < count && failures[worker] == nil; i = int(next.Add(1)) - 1 {
				failures[worker] = do(i)
			}
		})
	}
	working.Wait()
	return errors.Join(failures...)
}
