package main

import (
	"context"
	"fmt"
	"math"
	"math/rand"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

const (
	clientsPerTenant = 2
	meanPause        = 150 * time.Millisecond
	yieldFactor      = 4
	pageSize         = 1 << 20
	// A tenant's keys below "app/" are few and small, so that a copy of them fits into any quota.
	appKeyCount = 20
	appKeySize  = 100
)

// tenant owns the keys below /NAME/, and is the user NAME. Each key keeps its size, so the live data is constant.
type tenant struct {
	*workload
	number       int
	name, prefix string
	own          []*key
	// While holds is above 0 the tenant begins no request; busy counts those in flight.
	holds, busy atomic.Int32
	// doubts has the keys with a write whose outcome is unknown, and its time.
	doubts   sync.Map
	watchers []*watcher
}

func newTenant(w *workload, number int) *tenant {
	t := &tenant{workload: w, number: number, name: fmt.Sprintf("t%d", number)}
	t.prefix = "/" + t.name + "/"
	for i := range appKeyCount {
		t.own = append(t.own, w.newKey(fmt.Sprintf("%sapp/%02d", t.prefix, i), number, appKeySize))
	}
	random := rand.New(rand.NewSource(w.Seed*100 + int64(number)))
	left := w.LiveBytes/int64(w.Tenants) - appKeyCount*(appKeySize+rowOverhead)
	for left > int64(w.ValueSizeMin+rowOverhead) {
		size := float64(w.ValueSizeMin) * math.Pow(float64(w.ValueSizeMax)/float64(w.ValueSizeMin), random.Float64())
		k := w.newKey(fmt.Sprintf("%sdata/%06d", t.prefix, len(t.own)), number, min(int(size), int(left)-rowOverhead))
		t.own, left = append(t.own, k), left-int64(k.size+rowOverhead)
	}
	return t
}

func (t *tenant) start() {
	for i := range clientsPerTenant {
		random := rand.New(rand.NewSource(t.Seed*100 + int64(10*t.number+i)))
		go func() {
			for {
				time.Sleep(time.Duration(random.Int63n(int64(2 * meanPause))))
				began := time.Now()
				pause := t.step(random)
				// On a starved machine the steady load yields, so that the members can still catch up.
				time.Sleep(max(pause, min(yieldFactor*time.Since(began), callTimeout)))
			}
		}()
	}
	t.startWatchers()
	t.startLeases()
}

// unlessHeld runs requests that a hold must wait for. They must not wait for a member: a hold may begin while none runs.
func (t *tenant) unlessHeld(requests func()) {
	t.busy.Add(1)
	defer t.busy.Add(-1)
	if t.holds.Load() == 0 {
		requests()
	}
}

// step sends one request, and returns how long the pace requires the client to wait.
func (t *tenant) step(random *rand.Rand) (pause time.Duration) {
	m, first := t.members.any(), random.Intn(len(t.own))
	if random.Intn(10) == 0 {
		first = random.Intn(appKeyCount)
	}
	rate := t.BytesPerSecond / int64(t.Tenants*clientsPerTenant)
	t.unlessHeld(func() {
		switch die := random.Intn(100); {
		case die < 50:
			keys := t.batch(first, random.Int63n(rate/2+1))
			if t.retention.within(keys, func() { t.write(m, keys, die < 10) }) {
				pause = time.Duration(sizeOf(keys)) * time.Second / time.Duration(rate)
			}
		case die < 55:
			t.retention.within(t.own[first:first+1], func() { t.remove(m, t.own[first]) })
		case die < 70:
			t.read(m, t.batch(first, 1), clientv3.WithSerializable())
		default:
			t.read(m, t.batch(first, random.Int63n(rate/2+1)))
		}
	})
	return pause
}

// batch is a page that fits into a transaction.
func (t *tenant) batch(first int, size int64) []*key {
	keys := t.page(first, size)
	return keys[:min(len(keys), t.BatchKeysMax)]
}

// page returns consecutive keys: at least one, and no more than fit into a size.
func (t *tenant) page(first int, size int64) []*key {
	end := first + 1
	for size -= sizeOf(t.own[first:end]); end < len(t.own); end++ {
		if size -= sizeOf(t.own[end : end+1]); size < 0 {
			break
		}
	}
	return t.own[first:end]
}

func sizeOf(keys []*key) (size int64) {
	for _, k := range keys {
		size += int64(k.size + rowOverhead)
	}
	return size
}

// record sends one of the tenant's requests, which `send` completes from the response.
func (t *tenant) record(m *member, what string, call history.Call, send func(context.Context, *clientv3.Client, *history.Call) error) error {
	call.Client = t.name + " at " + m.Name
	return t.call(m, t.name, what, func(ctx context.Context, client *clientv3.Client) error {
		return t.recorder.Call(call, func(c *history.Call) error { return send(ctx, client, c) })
	})
}

// write puts new values in one revision.
func (t *tenant) write(m *member, keys []*key, isJSON bool) error {
	stamp, floor, began := t.newStamp(), t.floor(), time.Now()
	var revision int64
	var call history.Call
	var puts []clientv3.Op
	for _, k := range keys {
		put := clientv3.OpPut(k.name, valueOf(stamp, k))
		puts, call.Writes = append(puts, put), append(call.Writes, history.Entry{Key: k.name, Value: history.ValueOf(put.ValueBytes())})
	}
	err := t.record(m, "a write", call, func(ctx context.Context, client *clientv3.Client, c *history.Call) (err error) {
		defer func() { c.Revision = revision }()
		if isJSON {
			revision, err = m.putJSON(ctx, t.name, stamp, keys)
			return err
		}
		if len(keys) == 1 {
			response, err := client.Put(ctx, keys[0].name, valueOf(stamp, keys[0]), clientv3.WithPrevKV())
			if err == nil {
				revision, c.Reads = response.Header.Revision, []history.Entry{history.EntryOf(keys[0].name, response.PrevKv)}
				t.seen(m.Name, keys[0], versionOf(response.PrevKv, keys[0]), revision-1)
			}
			return err
		}
		response, err := client.Txn(ctx).Then(puts...).Commit()
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	if err != nil {
		t.doubt(keys...)
	} else if t.responded(m.Name, floor, revision) {
		t.written(keys, stamp, revision)
		t.latencies.add(time.Since(began))
	}
	return err
}

// remove deletes a key and writes it again, so that the live data keeps its size.
func (t *tenant) remove(m *member, k *key) {
	t.deleting(k)
	floor, call := t.floor(), history.Call{Writes: []history.Entry{{Key: k.name, IsAbsent: true}}}
	err := t.record(m, "a delete", call, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
		response, err := client.Delete(ctx, k.name)
		if err != nil {
			return err
		}
		hasExisted := response.Deleted > 0
		c.Revision, c.Reads = response.Header.Revision, []history.Entry{{Key: k.name, IsAbsent: !hasExisted, IsUnread: hasExisted}}
		if !hasExisted {
			c.Writes = nil
		}
		if t.responded(m.Name, floor, c.Revision) {
			t.wasDeleted(k, c.Revision, hasExisted)
		}
		return nil
	})
	if err != nil {
		t.doubt(k)
	}
	t.read(m, []*key{k})
	t.write(m, []*key{k}, false)
}

func (t *tenant) doubt(keys ...*key) {
	for _, k := range keys {
		t.doubts.Store(k.name, time.Now())
	}
}

// read checks consecutive keys.
func (t *tenant) read(m *member, keys []*key, options ...clientv3.OpOption) error {
	floor := t.floor()
	request := clientv3.OpGet(keys[0].name, append(slices.Clip(options), clientv3.WithRange(keys[len(keys)-1].name+"\x00"))...)
	call := history.Call{IsSerializable: request.IsSerializable()}
	return t.record(m, "a read", call, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
		result, err := client.Do(ctx, request)
		if err != nil {
			return err
		}
		revision := result.Get().Header.Revision
		// A serializable read may be of any age, but a history that has ended is not known any more.
		if request.IsSerializable() && 0 < revision && revision <= t.forkedAt() || !request.IsSerializable() && !t.responded(m.Name, floor, revision) {
			return nil
		}
		c.Revision = revision
		found := map[string]*mvccpb.KeyValue{}
		for _, kv := range result.Get().Kvs {
			found[string(kv.Key)] = kv
		}
		for _, k := range keys {
			v := versionOf(found[k.name], k)
			if request.IsKeysOnly() && v.stamp != deleted {
				v.stamp = unread
			}
			t.seen(m.Name, k, v, revision)
			if !request.IsKeysOnly() {
				c.Reads = append(c.Reads, history.EntryOf(k.name, found[k.name]))
			}
		}
		return nil
	})
}

func versionOf(kv *mvccpb.KeyValue, k *key) version {
	if kv == nil {
		return version{0, deleted}
	}
	return version{kv.ModRevision, stampOf(kv.Value, k)}
}

// eachPart visits all keys in the parts that `cut` returns, and repeats a visit that fails.
func (t *tenant) eachPart(ctx context.Context, cut func(int, int64) []*key, visit func([]*key) error) error {
	for first := 0; first < len(t.own); {
		keys := cut(first, min(pageSize, t.HistoryBytes))
		if err := retry(ctx, func() error { return visit(keys) }); err != nil {
			return err
		}
		first += len(keys)
	}
	return nil
}

// latencies are those of the acknowledged writes since the last `take`.
type latencies struct {
	mutex sync.Mutex
	all   []time.Duration
}

func (l *latencies) add(latency time.Duration) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.all = append(l.all, latency)
}

func (l *latencies) take() (count int, p99Ms float64) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	all := l.all
	l.all = nil
	if len(all) == 0 {
		return 0, 0
	}
	slices.Sort(all)
	return len(all), all[len(all)*99/100].Seconds() * 1000
}
