package main

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// audit is for a whole cluster, where no request may fail. Each tenant writes and reads once at each member, and then
// all members must have the same hash.
func (w *workload) audit(ctx context.Context) error {
	running := w.members.list()
	w.eachTenant(func(t *tenant) error {
		for _, m := range running {
			t.write(m, t.own[:1], false)
			t.write(m, t.own[:1], true)
			t.read(m, t.own[:appKeyCount])
		}
		return nil
	})
	w.retention.retains.Add(1)
	defer w.retention.retains.Add(-1)
	return retry(ctx, func() error { return w.compareHashes(running) })
}

var errCompacted = errors.New("the members have not hashed the same history, because of a compaction")

func (w *workload) compareHashes(running []*member) error {
	var revision int64
	var hashes []memberHash
	for _, m := range running {
		// The read also makes the member catch up.
		reached, err := w.revisionAt(m)
		if err != nil {
			return err
		}
		if revision == 0 {
			revision = reached
		}
		w.call(m, "root", "HashKV", func(ctx context.Context, client *clientv3.Client) error {
			response, failure := pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
			if err = rpctypes.Error(failure); err == nil {
				hashes = append(hashes, memberHash{m.Name, response.Hash, response.CompactRevision})
			} else if errors.Is(err, rpctypes.ErrCompacted) {
				return nil
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if !w.hashed(revision, hashes) {
		return errCompacted
	}
	return nil
}

// memberHash is a member's hash of the history after its compact revision.
type memberHash struct {
	member          string
	hash            uint32
	compactRevision int64
}

// hashed checks the members' hashes at a revision, and returns whether they could be compared.
func (l *ledger) hashed(revision int64, hashes []memberHash) bool {
	for _, h := range hashes {
		if h.compactRevision != hashes[0].compactRevision {
			return false
		}
		if h.hash != hashes[0].hash {
			l.fail(1, "members have different data", "member, HashKV at revision %d, compact revision: %v", revision, hashes)
		}
	}
	return true
}
