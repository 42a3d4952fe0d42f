package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// A request is repeated after an error, as during an election, for at most this long.
	retryLimit = 2 * time.Minute
	retryPause = 50 * time.Millisecond
	// Events share a lease for this long, or up to this many keys, and expire after an hour.
	leaseReuse    = time.Minute
	leaseKeysMax  = 1000
	eventLeaseTTL = time.Hour + leaseReuse
)

// retries counts the requests that were repeated after an error.
var retries atomic.Int64

func retry(request func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), retryLimit)
	defer cancel()
	for {
		err := request(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		retries.Add(1)
		time.Sleep(retryPause)
	}
}

// writer writes the objects of one resource type, through each API server's client in turn.
type writer struct {
	clients []*clientv3.Client
	size    int
	turn    atomic.Int64

	mutex        sync.Mutex
	modRevisions map[string]int64
	// The revisions of all acknowledged writes.
	acknowledged []int64

	leaseMutex sync.Mutex
	lease      clientv3.LeaseID
	leaseSince time.Time
	leaseKeys  int
}

func newWriter(clients []*clientv3.Client, size int) *writer {
	return &writer{clients: clients, size: size, modRevisions: map[string]int64{}}
}

// update writes a whole object if its mod revision is the known one, and otherwise reads it and tries again.
func (w *writer) update(key string, planned time.Time, options ...clientv3.OpOption) error {
	client := w.clients[int(w.turn.Add(1))%len(w.clients)]
	put := clientv3.OpPut(key, newValue(w.size, planned), options...)
	w.mutex.Lock()
	known := w.modRevisions[key]
	w.mutex.Unlock()
	for {
		var response *clientv3.TxnResponse
		if err := retry(func(ctx context.Context) (err error) {
			unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", known)
			response, err = client.Txn(ctx).If(unchanged).Then(put).Else(clientv3.OpGet(key)).Commit()
			return err
		}); err != nil {
			return fmt.Errorf("writing %s: %w", key, err)
		}
		if response.Succeeded {
			w.mutex.Lock()
			defer w.mutex.Unlock()
			w.modRevisions[key] = response.Header.Revision
			w.acknowledged = append(w.acknowledged, response.Header.Revision)
			return nil
		}
		found := response.Responses[0].GetResponseRange().Kvs
		if len(found) == 0 {
			return fmt.Errorf("%s had revision %d and is gone", key, known)
		}
		known = found[0].ModRevision
	}
}

// createOnLease writes a new object that expires.
func (w *writer) createOnLease(key string, planned time.Time) error {
	lease, err := w.sharedLease()
	if err != nil {
		return fmt.Errorf("granting a lease: %w", err)
	}
	return w.update(key, planned, clientv3.WithLease(lease))
}

func (w *writer) sharedLease() (clientv3.LeaseID, error) {
	w.leaseMutex.Lock()
	defer w.leaseMutex.Unlock()
	var err error
	if w.leaseKeys >= leaseKeysMax || time.Since(w.leaseSince) >= leaseReuse {
		err = retry(func(ctx context.Context) error {
			granted, err := w.clients[0].Grant(ctx, int64(eventLeaseTTL.Seconds()))
			if err == nil {
				w.lease, w.leaseSince, w.leaseKeys = granted.ID, time.Now(), 0
			}
			return err
		})
	}
	w.leaseKeys++
	return w.lease, err
}
