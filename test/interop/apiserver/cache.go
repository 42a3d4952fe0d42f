package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	pageSize = 500
	// The page size of the unmeasured lists before and after a run. It is large because etcd counts the remaining keys for
	// every page.
	keysPageSize = 100_000
	// How often kube-apiserver requests progress while a consistent list waits.
	progressInterval = 100 * time.Millisecond
)

// cache is one API server's watch cache of one resource type. It keeps only the mod revision of each key.
type cache struct {
	client   *clientv3.Client
	prefix   string
	delivery *latencies
	// It has received everything up to this revision.
	revision atomic.Int64

	mutex        sync.Mutex
	modRevisions map[string]int64
	// The revisions of all events, ascending.
	received []int64
	// The revisions (from, to] that a list replaced, because the watcher had fallen behind a compaction.
	gaps [][2]int64
}

// list reads a prefix in pages at one revision, and starts again if that revision is compacted meanwhile.
func list(client *clientv3.Client, prefix string, options ...clientv3.OpOption) (map[string]int64, int64, error) {
	found, revision := map[string]int64{}, int64(0)
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(prefix))
	for key := prefix; ; {
		var page *clientv3.GetResponse
		if err := retry(func(ctx context.Context) (err error) {
			all := append([]clientv3.OpOption{end, clientv3.WithLimit(pageSize), clientv3.WithRev(revision)}, options...)
			if page, err = client.Get(ctx, key, all...); errors.Is(err, rpctypes.ErrCompacted) {
				return nil
			}
			return err
		}); err != nil {
			return nil, 0, fmt.Errorf("listing %s: %w", prefix, err)
		}
		if page == nil {
			found, revision, key = map[string]int64{}, 0, prefix
			continue
		}
		if revision == 0 {
			revision = page.Header.Revision
		}
		for _, kv := range page.Kvs {
			found[string(kv.Key)] = kv.ModRevision
		}
		if !page.More {
			return found, revision, nil
		}
		key = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
}

func listKeys(client *clientv3.Client, prefix string) (map[string]int64, int64, error) {
	return list(client, prefix, clientv3.WithKeysOnly(), clientv3.WithLimit(keysPageSize))
}

func (c *cache) load() error {
	found, revision, err := list(c.client, c.prefix)
	if err != nil {
		return err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.gaps = append(c.gaps, [2]int64{c.revision.Swap(revision), revision})
	c.modRevisions = found
	return nil
}

// watch follows the loaded state. It returns only with an error.
func (c *cache) watch() error {
	for {
		from := clientv3.WithRev(c.revision.Load() + 1)
		err := errors.New("the channel was closed")
		for response := range c.client.Watch(context.Background(), c.prefix, from, clientv3.WithPrefix(), clientv3.WithPrevKV()) {
			if response.Err() != nil {
				err = response.Err()
			} else if wrong := c.take(response); wrong != nil {
				return wrong
			}
		}
		if !errors.Is(err, rpctypes.ErrCompacted) {
			return fmt.Errorf("watching %s: %w", c.prefix, err)
		}
		if err := c.load(); err != nil {
			return err
		}
	}
}

func (c *cache) take(response clientv3.WatchResponse) error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	before := c.revision.Load()
	last := before
	for _, event := range response.Events {
		key, revision := string(event.Kv.Key), event.Kv.ModRevision
		if revision <= before || revision < last {
			return fmt.Errorf("%s: an event of revision %d came after revision %d", key, revision, last)
		}
		// There is no previous value for a new key, or where a compaction has just removed it.
		if event.PrevKv != nil && event.PrevKv.ModRevision != c.modRevisions[key] {
			return fmt.Errorf("%s: the event of revision %d is missing", key, event.PrevKv.ModRevision)
		}
		last = revision
		c.received = append(c.received, revision)
		if event.Type == clientv3.EventTypeDelete {
			delete(c.modRevisions, key)
			continue
		}
		c.modRevisions[key] = revision
		c.delivery.add(plannedTime(event.Kv.Value))
	}
	if response.IsProgressNotify() {
		last = max(last, response.Header.Revision)
	}
	c.revision.Store(last)
	return nil
}

// awaitCurrent is a consistent list from the cache: it reads the current revision, and waits until the watch has reached it.
func (c *cache) awaitCurrent() error {
	revision, err := currentRevision(c.client)
	if err != nil {
		return err
	}
	return c.await(revision)
}

func (c *cache) await(revision int64) error {
	var requested time.Time
	for began := time.Now(); c.revision.Load() < revision; time.Sleep(time.Millisecond) {
		if time.Since(began) > retryLimit {
			return fmt.Errorf("the watch of %s stays at revision %d, before %d", c.prefix, c.revision.Load(), revision)
		}
		if time.Since(requested) >= progressInterval {
			requested = time.Now()
			// A request that fails is repeated with the next one.
			_ = c.client.RequestProgress(context.Background())
		}
	}
	return nil
}

// check compares the cache with the acknowledged writes and with a list at a revision after the last of them.
func (c *cache) check(acknowledged []int64, listed map[string]int64, revision int64) error {
	if err := c.await(revision); err != nil {
		return err
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	for _, written := range acknowledged {
		_, isReceived := slices.BinarySearch(c.received, written)
		if !isReceived && !slices.ContainsFunc(c.gaps, func(gap [2]int64) bool { return gap[0] < written && written <= gap[1] }) {
			return fmt.Errorf("the watch of %s missed the event of revision %d", c.prefix, written)
		}
	}
	// Leases that expire after the list remove keys from the cache.
	if len(c.received) > 0 && c.received[len(c.received)-1] > revision {
		return nil
	}
	if !maps.Equal(c.modRevisions, listed) {
		return fmt.Errorf("the watch of %s leads to another state than the list at revision %d", c.prefix, revision)
	}
	return nil
}

func currentRevision(client *clientv3.Client) (revision int64, err error) {
	err = retry(func(ctx context.Context) error {
		response, err := client.Get(ctx, "/registry/", clientv3.WithLimit(1))
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	return revision, err
}
