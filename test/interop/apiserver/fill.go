package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Loading is not measured, so it uses transactions as large as etcd's default limits allow.
const (
	fillWriters  = 4
	batchPutsMax = 128
	batchSizeMax = 1 << 20
)

// batchWriter writes the objects of one resource type, many per transaction.
type batchWriter struct {
	client *clientv3.Client
	// There are this many keys, and values have this average size.
	keyCount, size int
	key            func(number int) string
	// The options of one transaction's puts.
	options func() ([]clientv3.OpOption, error)
}

type fillResult struct {
	Seconds  float64 `json:"seconds"`
	Revision int64   `json:"revision"`
}

// fill creates every pod and every node's lease.
func fill(s settings) (any, error) {
	return writeBatches(s, s.pods, s.nodes, 0)
}

// age writes the history that a run of --duration would leave, as fast as the store accepts it.
func age(s settings) (any, error) {
	count := func(rate float64) int { return int(rate * s.duration.Seconds()) }
	return writeBatches(s, count(s.podRate), count(float64(s.nodes)/leaseRenewalInterval.Seconds()), count(s.eventRate))
}

func writeBatches(s settings, podCount, leaseCount, eventCount int) (any, error) {
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	began := time.Now()
	plain := func() ([]clientv3.OpOption, error) { return nil, nil }
	onLease := func() (options []clientv3.OpOption, err error) {
		err = retry(func(ctx context.Context) error {
			granted, err := client.Grant(ctx, int64(eventLeaseTTL.Seconds()))
			if err == nil {
				options = []clientv3.OpOption{clientv3.WithLease(granted.ID)}
			}
			return err
		})
		return options, err
	}
	newEventKey := func(number int) string { return eventKey(number, began.Add(time.Duration(number))) }
	if err := errors.Join(
		batchWriter{client, s.nodes, leaseSize, leaseKey, plain}.write(leaseCount),
		batchWriter{client, eventCount, eventSize, newEventKey, onLease}.write(eventCount),
		batchWriter{client, s.pods, s.podSize, podKey, plain}.write(podCount),
	); err != nil {
		return nil, err
	}
	revision, err := currentRevision(client)
	return fillResult{time.Since(began).Seconds(), revision}, err
}

// write makes count puts. It goes through all keys in random order, so that neighbors in a list are far apart on disk.
func (w batchWriter) write(count int) error {
	if count == 0 {
		return nil
	}
	order := rand.Perm(w.keyCount)
	// A transaction may not write a key twice.
	batchPuts := max(1, min(batchPutsMax, w.keyCount, batchSizeMax/w.size))
	return inParallel((count+batchPuts-1)/batchPuts, func(batch int) error {
		options, err := w.options()
		if err != nil {
			return fmt.Errorf("granting a lease: %w", err)
		}
		var puts []clientv3.Op
		for i := batch * batchPuts; i < min(count, (batch+1)*batchPuts); i++ {
			puts = append(puts, clientv3.OpPut(w.key(order[i%w.keyCount]), newValue(w.size, time.Now()), options...))
		}
		return retry(func(ctx context.Context) error {
			_, err := w.client.Txn(ctx).Then(puts...).Commit()
			return err
		})
	})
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
