package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
)

const (
	compactionTick = 250 * time.Millisecond
	// Unless writers wait for space, this many ticks of history are kept, so that watchers can resume.
	keptTicks     = 12
	greedySize    = 256 << 10
	greedyTimeout = 90 * time.Second
)

// retention keeps the uncompacted writes within HistoryBytes. So the retained data always fits, however slow the machine is.
// If the members compact by themselves, it only limits the bytes that are written in a tick.
type retention struct {
	*workload
	mutex sync.Mutex
	// All three count bytes since the start: of writes that have begun, that have ended, and that are compacted.
	reserved, spent, compacted int64
	isShort                    bool
	// While retains is above 0, only the order "compact" compacts.
	retains  atomic.Int32
	isGreedy atomic.Bool
}

// mark is a revision, and the bytes that were written up to it.
type mark struct{ revision, spent int64 }

// within runs a write of these keys if the history has space for it, and returns whether it had.
func (r *retention) within(keys []*key, write func()) bool {
	size := sizeOf(keys)
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.reserved+size-r.compacted > r.HistoryBytes {
		r.isShort = true
		return false
	}
	r.reserved += size
	r.mutex.Unlock()
	write()
	r.mutex.Lock()
	r.spent += size
	return true
}

func (r *retention) mark() mark {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return mark{r.floor(), r.spent}
}

func (r *retention) run() {
	var marks []mark
	for ; ; time.Sleep(compactionTick) {
		marks = append(marks[max(0, len(marks)-keptTicks):], r.mark())
		r.mutex.Lock()
		isShort, isDue := r.isShort, marks[0].spent-r.compacted > r.HistoryBytes/4
		r.isShort = false
		r.mutex.Unlock()
		switch {
		case r.retains.Load() > 0:
		case r.IsAutoCompacted:
			r.release(marks[len(marks)-1])
		case isShort:
			r.compact(r.members.any(), marks[len(marks)-1])
		case isDue:
			r.compact(r.members.any(), marks[0])
		}
	}
}

func (r *retention) compact(m *member, to mark) error {
	return r.call(m, "root", "a compaction", func(ctx context.Context, client *clientv3.Client) error {
		_, err := client.Compact(ctx, to.revision, clientv3.WithCompactPhysical())
		if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
			return err
		}
		r.release(to)
		return nil
	})
}

// release gives the writers back the space of the history up to a mark.
func (r *retention) release(to mark) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.compacted = max(r.compacted, to.spent)
}

func (r *retention) circumstance() string {
	if r.isGreedy.Load() {
		return ", because of another tenant"
	}
	return ""
}

// greed is a tenant that keeps to the limits of its namespace, but rewrites one key until it has written `size` bytes or
// is refused. No history is compacted meanwhile. The other tenants must not notice.
func (r *retention) greed(ctx context.Context, user string, size int64) (string, error) {
	r.retains.Add(1)
	defer r.retains.Add(-1)
	r.isGreedy.Store(true)
	value, written, outcome := string(filler[:min(greedySize, r.HistoryBytes/4)]), int64(0), "was not refused"
	for deadline := time.Now().Add(greedyTimeout); written < size && time.Now().Before(deadline); {
		m, began := r.members.any(), time.Now()
		call, cancel := context.WithTimeout(ctx, callTimeout)
		_, err := m.client(user).Put(call, "/"+user+"/state", value)
		cancel()
		if err == nil {
			written += int64(len(value))
		} else if codeOf(err) == codes.ResourceExhausted {
			outcome = err.Error()
			break
		} else {
			r.failed(m, user, "a write", began, err)
		}
	}
	for _, t := range r.tenants {
		t.touch(r.members.any())
	}
	err := r.purge(ctx, clientv3.OpDelete("/"+user+"/state"))
	// An alarm that it has raised stays until the drill disarms it.
	r.isGreedy.Store(strings.Contains(outcome, "database space exceeded"))
	return fmt.Sprintf("wrote %d bytes: %s", written, outcome), err
}

// purge deletes keys as root, and compacts them away.
func (r *retention) purge(ctx context.Context, deletion clientv3.Op) error {
	err := retry(ctx, func() error {
		return r.call(r.members.any(), "root", "a delete", func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.Do(ctx, deletion)
			return err
		})
	})
	if err == nil {
		_, err = r.compactAll(ctx)
	}
	return err
}

// compactAll compacts at the cluster's current revision, and returns that.
func (r *retention) compactAll(ctx context.Context) (revision int64, err error) {
	err = retry(ctx, func() error {
		m, to := r.members.any(), r.mark()
		if to.revision, err = r.revisionAt(m); err != nil {
			return err
		}
		revision = to.revision
		return r.compact(m, to)
	})
	return revision, err
}
