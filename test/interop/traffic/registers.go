package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand"
	"slices"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

const (
	registerCount     = 6
	serializablePause = 15 * time.Millisecond
	pastReadOneIn     = 5
)

// worker sends one request after the other to the registers, which all workers share.
type worker struct {
	*run
	name   string
	client *clientv3.Client
	// seen has the state that the worker expects of each register, which may be outdated.
	seen map[string]history.Entry
}

func (r *run) registers() (keys []string) {
	for n := range registerCount {
		keys = append(keys, fmt.Sprintf("%sregisters/%d", r.prefix, n))
	}
	return keys
}

func (r *run) work(number int) {
	w := &worker{run: r, name: fmt.Sprintf("worker %d", number), seen: map[string]history.Entry{}}
	if number%2 == 0 {
		w.client = r.client()
	} else {
		w.client = r.clientAt(number / 2)
	}
	random, keys := r.random(number), r.registers()
	for r.sleep(time.Duration(random.Int63n(2*int64(r.pause) + 1))) {
		die, order := random.Intn(100), random.Perm(registerCount)
		key, other := keys[order[0]], keys[order[1]]
		_ = r.request(func() error {
			switch value := r.newValue(); {
			case die < 25:
				return w.put(key, value)
			case die < 50:
				return w.swap(key, value, random.Intn(4))
			case die < 60:
				return w.putBoth(key, other, value)
			case die < 65:
				return w.remove(key)
			case die < 90:
				return w.read(key)
			}
			return w.read(keys...)
		})
	}
}

// send records a call, and remembers what a later swap may expect.
func (w *worker) send(call history.Call, send func(context.Context, *history.Call) error) error {
	call.Client = w.name
	return w.call(call, func(ctx context.Context, c *history.Call) error {
		if err := send(ctx, c); err != nil {
			return err
		}
		for _, read := range c.Reads {
			w.seen[read.Key] = read
		}
		for _, write := range c.Writes {
			before := w.seen[write.Key]
			write.Mod, write.Create, write.Version = c.Revision, cmp.Or(before.Create, c.Revision), before.Version+1
			if w.seen[write.Key] = write; write.IsAbsent {
				delete(w.seen, write.Key)
			}
		}
		return nil
	})
}

func (w *worker) put(key, value string) error {
	return w.send(history.Call{Writes: []history.Entry{{Key: key, Value: value}}}, func(ctx context.Context, c *history.Call) error {
		return put(ctx, w.client, c)
	})
}

func (w *worker) putBoth(first, second, value string) error {
	writes := []history.Entry{{Key: first, Value: value}, {Key: second, Value: value}}
	return w.send(history.Call{Writes: writes}, func(ctx context.Context, c *history.Call) error {
		response, err := w.client.Txn(ctx).Then(clientv3.OpPut(first, value), clientv3.OpPut(second, value)).Commit()
		if err == nil {
			c.Revision = response.Header.Revision
		}
		return err
	})
}

// comparisonOf compares one of the four fields of a key with its expected state. An absent key has no value to compare.
func comparisonOf(key string, expected history.Entry, field int) (clientv3.Cmp, history.Entry) {
	isAbsent := expected.Mod == 0
	condition := history.Entry{Key: key, IsAbsent: isAbsent, IsUnread: !isAbsent}
	switch {
	case field == 0 && !isAbsent:
		return clientv3.Compare(clientv3.Value(key), "=", expected.Value), history.Entry{Key: key, Value: expected.Value, IsPartial: true}
	case field == 1:
		condition.Version = expected.Version
		return clientv3.Compare(clientv3.Version(key), "=", expected.Version), condition
	case field == 2:
		condition.Create = expected.Create
		return clientv3.Compare(clientv3.CreateRevision(key), "=", expected.Create), condition
	}
	condition.Mod = expected.Mod
	return clientv3.Compare(clientv3.ModRevision(key), "=", expected.Mod), condition
}

// swap puts a register if one of its fields is as the worker expects, and otherwise reads it.
func (w *worker) swap(key, value string, field int) error {
	comparison, condition := comparisonOf(key, w.seen[key], field)
	call := history.Call{Reads: []history.Entry{condition}, Writes: []history.Entry{{Key: key, Value: value}}}
	return w.send(call, func(ctx context.Context, c *history.Call) error {
		response, err := w.client.Txn(ctx).If(comparison).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		if c.Revision = response.Header.Revision; !response.Succeeded {
			c.Refuted, c.Writes = &condition, nil
			c.Reads = entriesOf([]string{key}, response.Responses[0].GetResponseRange().Kvs)
		}
		return nil
	})
}

func (w *worker) remove(key string) error {
	return w.send(history.Call{Writes: []history.Entry{{Key: key, IsAbsent: true}}}, func(ctx context.Context, c *history.Call) error {
		response, err := w.client.Delete(ctx, key, clientv3.WithPrevKV())
		if err != nil {
			return err
		}
		c.Revision, c.Reads = response.Header.Revision, entriesOf([]string{key}, response.PrevKvs)
		if response.Deleted != int64(len(response.PrevKvs)) {
			w.fail("a deletion of %s counts %d keys, and returns %d", key, response.Deleted, len(response.PrevKvs))
		}
		if response.Deleted == 0 {
			c.Writes = nil
		}
		return nil
	})
}

// read gets consecutive keys.
func (w *worker) read(keys ...string) error {
	return w.send(history.Call{}, func(ctx context.Context, c *history.Call) error { return get(ctx, w.client, c, keys) })
}

// readSerializably reads the present and the past at one member, whose revision must not go back while its process lives.
func (r *run) readSerializably(endpoint string, starts *atomic.Int64, random *rand.Rand) {
	client, first, latest := r.connect(endpoint), r.compacted.Load(), int64(0)
	for r.sleep(serializablePause) {
		start := starts.Load()
		call := history.Call{Client: "reader at " + endpoint, IsSerializable: true}
		// Half of the reads of the past may ask for a compacted revision, which the member must refuse or serve correctly.
		if oldest := []int64{first, r.compacted.Load()}[random.Intn(2)]; latest > oldest && random.Intn(pastReadOneIn) == 0 {
			call.ReadAt = oldest + random.Int63n(latest-oldest)
		}
		_ = r.call(call, func(ctx context.Context, c *history.Call) error {
			err := get(ctx, client, c, r.registers(), clientv3.WithSerializable(), clientv3.WithRev(c.ReadAt))
			if errors.Is(err, rpctypes.ErrCompacted) {
				r.update(func(report *report) { report.CompactedReads++ })
			}
			if latest = c.Revision; starts.Load() == start {
				c.Sequence = fmt.Sprintf("%s, start %d", endpoint, start)
			}
			return err
		})
	}
}

func get(ctx context.Context, client *clientv3.Client, c *history.Call, keys []string, options ...clientv3.OpOption) error {
	if len(keys) > 1 {
		options = append(options, clientv3.WithRange(keys[len(keys)-1]+"\x00"))
	}
	response, err := client.Get(ctx, keys[0], options...)
	if err == nil {
		c.Revision, c.Reads = response.Header.Revision, entriesOf(keys, response.Kvs)
	}
	return err
}

// entriesOf has an absent entry for each key that the response lacks.
func entriesOf(keys []string, kvs []*mvccpb.KeyValue) (entries []history.Entry) {
	for _, key := range keys {
		var found *mvccpb.KeyValue
		if i := slices.IndexFunc(kvs, func(kv *mvccpb.KeyValue) bool { return string(kv.Key) == key }); i >= 0 {
			found = kvs[i]
		}
		entries = append(entries, history.EntryOf(key, found))
	}
	return entries
}
