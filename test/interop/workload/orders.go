package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

// A write whose outcome is unknown may take effect for this long.
const doubtPeriod = time.Minute

// order is a line of the input. test/drill/workload.ts documents each.
type order struct {
	ID        int
	Name      string
	TimeoutMs int
	Members   []process
	Tenant    int
	IsOn      bool
	Revision  int64
	Size      int64
	Count     int
	Ms        int
	Text      string
}

func (w *workload) execute(o order) (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(o.TimeoutMs)*time.Millisecond)
	defer cancel()
	t := w.tenants[o.Tenant]
	switch o.Name {
	case "members":
	case "start":
		return len(w.keys), w.start(ctx)
	case "verify":
		return w.verify(ctx)
	case "audit":
		return nil, w.audit(ctx)
	case "survey":
		return w.survey(), nil
	case "hold":
		w.hold(o.IsOn, t)
	case "holdAll":
		w.hold(o.IsOn, w.tenants...)
	case "retain":
		w.retention.retains.Add(map[bool]int32{true: 1, false: -1}[o.IsOn])
	case "expectRefusals":
		w.expectsRefusals.Store(o.IsOn)
	case "compact":
		return w.retention.compactAll(ctx)
	case "fork":
		unknown := w.fork(o.Revision)
		w.recorder.Add(history.Record{Restore: &history.Restore{At: w.recorder.Now(), Revision: w.forkedAt()}})
		for _, number := range unknown {
			w.lend(number)
			go w.tenants[number].takeBack(context.Background())
		}
	case "lend":
		w.lend(t.number)
	case "takeBack":
		return nil, t.takeBack(ctx)
	case "dump":
		return t.dump(ctx, o.Text)
	case "churn":
		t.churn(time.Duration(o.Ms) * time.Millisecond)
	case "burst":
		t.burst(o.Count)
	case "greed":
		return w.retention.greed(ctx, o.Text, o.Size)
	case "flood":
		return w.flood(ctx), nil
	case "drain":
		return nil, w.drain(ctx)
	case "visit":
		return nil, w.visit(ctx, o.Count)
	case "moveLeader":
		return nil, w.moveLeader(ctx)
	case "pauseWatchers":
		for _, each := range t.watchers {
			each.pausedUntil.Store(time.Now().Add(time.Duration(o.Ms) * time.Millisecond).UnixNano())
		}
	case "countCompacted":
		return w.countCompacted(o.Text, o.Revision)
	case "latency":
		count, p99Ms := w.latencies.take()
		return map[string]any{"count": count, "p99Ms": p99Ms}, nil
	case "endHistory":
		return nil, w.endHistory()
	default:
		return nil, fmt.Errorf("no order is called %q", o.Name)
	}
	return nil, nil
}

func (w *workload) endHistory() error {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	for _, lent := range w.windows {
		w.recorder.Add(history.Record{Foreign: &history.Foreign{Prefix: w.tenants[lent.tenant].prefix, From: lent.from, To: lent.to}})
	}
	return w.recorder.Close()
}

func (w *workload) eachTenant(action func(*tenant) error) error {
	failures := make([]error, len(w.tenants))
	var group sync.WaitGroup
	for i, t := range w.tenants {
		group.Go(func() { failures[i] = action(t) })
	}
	group.Wait()
	return errors.Join(failures...)
}

func (w *workload) start(ctx context.Context) error {
	go w.retention.run()
	return w.eachTenant(func(t *tenant) error {
		defer t.start()
		return t.eachPart(ctx, t.batch, func(keys []*key) error {
			// The first value of a key is live data, not history. That of a second attempt may be.
			err := t.write(w.members.any(), keys, false)
			if err != nil {
				w.retention.compactAll(ctx)
			}
			return err
		})
	})
}

func (w *workload) hold(isOn bool, tenants ...*tenant) {
	for _, t := range tenants {
		t.holds.Add(map[bool]int32{true: 1, false: -1}[isOn])
	}
	for _, t := range tenants {
		for isOn && t.busy.Load() > 0 {
			time.Sleep(10 * time.Millisecond)
		}
	}
}

// revisionAt returns the revision of a linearizable read.
func (w *workload) revisionAt(m *member) (revision int64, err error) {
	err = w.call(m, "root", "a read", func(ctx context.Context, client *clientv3.Client) error {
		response, err := client.Get(ctx, "/")
		if err == nil {
			revision = response.Header.Revision
		}
		return err
	})
	return revision, err
}

// view is what a member says of its cluster, in a linearizable response.
type view struct {
	Name      string   `json:"name"`
	Error     string   `json:"error,omitempty"`
	ClusterID string   `json:"clusterId"`
	Voters    []string `json:"voters"`
	Learners  int      `json:"learners"`
	Alarms    []string `json:"alarms"`
}

func (w *workload) survey() []view {
	running := w.members.list()
	views := make([]view, len(running))
	var group sync.WaitGroup
	for i, m := range running {
		group.Go(func() {
			v := view{Name: m.Name, Voters: []string{}, Alarms: []string{}}
			err := w.call(m, "root", "a survey", func(ctx context.Context, client *clientv3.Client) error {
				list, err := client.MemberList(ctx)
				if err != nil {
					return err
				}
				status, err := pb.NewMaintenanceClient(client.ActiveConnection()).Status(ctx, &pb.StatusRequest{})
				if err != nil {
					return err
				}
				v.ClusterID = fmt.Sprintf("%x", list.Header.ClusterId)
				v.Alarms = append(v.Alarms, status.Errors...)
				for _, each := range list.Members {
					if each.IsLearner {
						v.Learners++
					} else {
						v.Voters = append(v.Voters, each.Name)
					}
				}
				return nil
			})
			if err != nil {
				v.Error = err.Error()
			}
			views[i] = v
		})
	}
	group.Wait()
	return views
}

// touch writes the tenant's first key. That is too small to need space in the history.
func (t *tenant) touch(m *member) (err error) {
	t.unlessHeld(func() { err = t.write(m, t.own[:1], false) })
	return err
}

// verify requires that every member accepts a write and has every key, and that the watchers catch up. It reads the
// values from one member, and returns the revision.
func (w *workload) verify(ctx context.Context) (int64, error) {
	running := w.members.list()
	for i, index := range rand.Perm(len(running)) {
		m, options := running[index], []clientv3.OpOption{clientv3.WithKeysOnly()}[:min(i, 1)]
		err := w.eachTenant(func(t *tenant) error {
			if err := retry(ctx, func() error { return t.touch(m) }); err != nil {
				return err
			}
			return t.eachPart(ctx, t.page, func(keys []*key) error { return t.read(m, keys, options...) })
		})
		if err != nil {
			return 0, fmt.Errorf("%s does not serve: %w", m.Name, err)
		}
	}
	for _, t := range w.tenants {
		w.mutex.Lock()
		written := t.own[0].at(w.highest).revision
		w.mutex.Unlock()
		for _, each := range t.watchers {
			err := retry(ctx, func() error {
				if reached := each.reached.Load(); reached < written && !each.isPaused() {
					return fmt.Errorf("%s stays at revision %d of %d", each.label(), reached, written)
				}
				return nil
			})
			if err != nil {
				return 0, err
			}
		}
	}
	w.retention.isGreedy.Store(false)
	// A fault may have made them invalid.
	for _, m := range running {
		m.tokens.Clear()
	}
	return w.floor(), nil
}

// list reads a prefix as root, at one revision.
func (w *workload) list(ctx context.Context, prefix string) (response *clientv3.GetResponse, err error) {
	err = retry(ctx, func() error {
		m, floor, began := w.members.any(), w.floor(), time.Now()
		limited, cancel := context.WithTimeout(ctx, 3*callTimeout)
		defer cancel()
		if response, err = m.client("root").Get(limited, prefix, clientv3.WithPrefix()); err != nil {
			w.failed(m, "root", "a list", began, err)
		} else {
			w.responded(m.Name, floor, response.Header.Revision)
		}
		return err
	})
	return response, err
}

func (t *tenant) takeBack(ctx context.Context) error {
	response, err := t.list(ctx, t.prefix)
	if err != nil {
		return err
	}
	state := map[*key]version{}
	for _, k := range t.own {
		state[k] = version{0, deleted}
	}
	for _, kv := range response.Kvs {
		if k := t.byName[string(kv.Key)]; k != nil {
			state[k] = versionOf(kv, k)
		}
	}
	if !t.reclaim(t.number, state, response.Header.Revision) {
		return t.takeBack(ctx)
	}
	return nil
}

// dump returns a checksum for each key below a prefix, by the rest of its name. Keys with leases come and go by
// themselves, so they are only checked to have one.
func (t *tenant) dump(ctx context.Context, prefix string) (any, error) {
	response, err := t.list(ctx, prefix)
	if err != nil {
		return nil, err
	}
	values, doubtful := map[string]uint32{}, []string{}
	for _, kv := range response.Kvs {
		if name := string(kv.Key); !strings.Contains(name, leasedPart) {
			values[name[len(prefix):]] = crc32.ChecksumIEEE(kv.Value)
		} else if kv.Lease == 0 {
			t.fail(4, "a key has lost its lease", "%s was written with a lease, and is permanent since revision %d", name, kv.ModRevision)
		}
	}
	t.doubts.Range(func(name, since any) bool {
		if rest, isBelow := strings.CutPrefix(name.(string), prefix); isBelow && time.Since(since.(time.Time)) < doubtPeriod {
			doubtful = append(doubtful, rest)
		}
		return true
	})
	return map[string]any{"revision": response.Header.Revision, "values": values, "doubtful": doubtful}, nil
}

// churn writes as fast as the history's limit allows.
func (t *tenant) churn(duration time.Duration) {
	for deadline := time.Now().Add(duration); time.Now().Before(deadline); time.Sleep(20 * time.Millisecond) {
		m, keys := t.members.any(), t.batch(rand.Intn(len(t.own)), min(pageSize, t.HistoryBytes/4))
		t.unlessHeld(func() { t.retention.within(keys, func() { t.write(m, keys, false) }) })
	}
}

// burst sends large requests at once, on one connection: reads, and writes. Those writes for which the history has no
// space have a comparison that fails.
func (t *tenant) burst(count int) {
	m := t.members.any()
	var group sync.WaitGroup
	for i := range count {
		keys := t.batch(appKeyCount+rand.Intn(len(t.own)-appKeyCount), min(pageSize, t.HistoryBytes/2))
		group.Go(func() {
			t.unlessHeld(func() {
				switch {
				case i%3 == 0:
					t.read(m, keys)
				case t.retention.within(keys, func() { t.write(m, keys, false) }):
				default:
					t.call(m, t.name, "a transaction", func(ctx context.Context, client *clientv3.Client) error {
						never, read := clientv3.Compare(clientv3.Value(t.prefix), "=", string(filler[:pageSize/2])), clientv3.OpGet(t.prefix)
						_, err := client.Txn(ctx).If(never).Then(clientv3.OpDelete(t.prefix)).Else(read).Commit()
						return err
					})
				}
			})
		})
	}
	group.Wait()
}

// keyToValueSizeMax bounds a row's key and the fields between it and the value.
const keyToValueSizeMax = 64

// countCompacted counts the values in a file that a compaction at this revision has removed.
func (w *workload) countCompacted(path string, revision int64) (count int, err error) {
	data, err := os.ReadFile(path)
	for _, at := range headerPattern.FindAllSubmatchIndex(data, -1) {
		stamp, _ := strconv.ParseInt(string(data[at[2]:at[3]]), 16, 64)
		number, _ := strconv.ParseInt(string(data[at[4]:at[5]]), 16, 64)
		if !w.isCompacted(int(number), stamp, revision) {
			continue
		}
		// An import may have copied the value to another key, where it is still live.
		if bytes.Contains(data[max(0, at[0]-keyToValueSizeMax):at[0]], []byte(w.keys[number].name)) {
			count++
		}
	}
	return count, err
}
