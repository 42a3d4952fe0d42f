package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	keysPerTxn = 100
	groupCount = 200
	leaseID    = 1
)

var (
	first, end = []byte("/data/"), []byte("/data0")
	order      = rand.New(rand.NewPCG(1, 1))
	largeValue = value(1, 1_000_000)
)

// The operations assume that "load" made the member's first writes.
var operations = map[string]func(){
	"load":       func() { putAll("", 2000, 0); putAll("", 2000, 0) },
	"list-fresh": func() { list(&pb.RangeRequest{}) },
	"list-500":   func() { list(&pb.RangeRequest{Limit: 500}) },
	"list-10000": func() { list(&pb.RangeRequest{Limit: 10_000}) },
	"list":       func() { list(&pb.RangeRequest{}) },
	"list-old":   func() { list(&pb.RangeRequest{Limit: 10_000, Revision: revisionAfterPass(1)}) },
	"list-keys":  func() { list(&pb.RangeRequest{KeysOnly: true}) },
	"list-groups": func() {
		parallel(8, groupCount, func(i int) {
			request := &pb.RangeRequest{Key: []byte(group(i) + "/"), RangeEnd: []byte(group(i) + "0")}
			expect(count(request), (*keyCount-i+groupCount-1)/groupCount)
		})
	},
	"gets": func() {
		parallel(32, 20_000, func(i int) { expect(count(&pb.RangeRequest{Key: key("", i*7919%*keyCount)}), 1) })
	},
	"newest": func() {
		request := &pb.RangeRequest{Key: first, RangeEnd: end, Limit: 10, SortTarget: pb.RangeRequest_MOD, SortOrder: pb.RangeRequest_DESCEND}
		expect(count(request), min(10, *keyCount))
	},
	"watch": func() { watch(&pb.WatchCreateRequest{StartRevision: 1}, 2**keyCount) },
	"watch-previous": func() {
		watch(&pb.WatchCreateRequest{StartRevision: revisionAfterPass(1) + 1, PrevKv: true}, *keyCount)
	},
	"hash": func() { hash(0) },
	"snapshot": func() {
		stream := must(pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{}))
		for _, err := stream.Recv(); err != io.EOF; _, err = stream.Recv() {
			check(err)
		}
	},
	"compact":        func() { must(kv.Compact(ctx, &pb.CompactionRequest{Revision: revisionAfterPass(2), Physical: true})) },
	"hash-compacted": func() { hash(revisionAfterPass(2)) },
	"defragment":     func() { must(pb.NewMaintenanceClient(conn).Defragment(ctx, &pb.DefragmentRequest{})) },
	"large-puts": func() {
		parallel(4, 200, func(i int) { must(kv.Put(ctx, &pb.PutRequest{Key: largeKey(i), Value: largeValue})) })
	},
	"large-gets": func() {
		parallel(4, 400, func(i int) { expect(count(&pb.RangeRequest{Key: largeKey(i % 200)}), 1) })
	},
	"load-leased": func() {
		must(pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: leaseID, TTL: 600}))
		putAll("/leased", 32, leaseID)
	},
	"revoke": func() { must(pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: leaseID})) },
	"delete": func() {
		expect(int(must(kv.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: first, RangeEnd: end})).Deleted), *keyCount)
	},
}

func group(i int) string              { return fmt.Sprintf("/data/group-%03d", i%groupCount) }
func key(prefix string, i int) []byte { return fmt.Appendf(nil, "%s%s/item-%07d", prefix, group(i), i) }
func largeKey(i int) []byte           { return fmt.Appendf(nil, "/large/%d", i) }

// value returns bytes that compress about 4:1.
func value(i, size int) []byte {
	text := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(i), byte(i >> 8), byte(i >> 16), byte(i >> 24)}).Read(text[:size/4])
	for at := size / 4; at < size; at++ {
		text[at] = byte('a' + at%23)
	}
	return text
}

// revisionAfterPass is the revision at which "load" has written every key once (1) or twice (2).
func revisionAfterPass(pass int) int64 {
	return int64(1 + pass*((*keyCount+keysPerTxn-1)/keysPerTxn))
}

// putAll writes every key once, in random order.
func putAll(prefix string, size int, lease int64) {
	batches := slices.Collect(slices.Chunk(order.Perm(*keyCount), keysPerTxn))
	parallel(4, len(batches), func(batch int) {
		txn := &pb.TxnRequest{}
		for _, i := range batches[batch] {
			put := &pb.PutRequest{Key: key(prefix, i), Value: value(i, size), Lease: lease}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
		}
		must(kv.Txn(ctx, txn))
	})
}

func count(request *pb.RangeRequest) int { return len(must(kv.Range(ctx, request)).Kvs) }

func hash(revision int64) {
	must(pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision}))
}

func list(request *pb.RangeRequest) {
	request.Key, request.RangeEnd = first, end
	for listed := 0; ; {
		page := must(kv.Range(ctx, request))
		if listed += len(page.Kvs); !page.More {
			expect(listed, *keyCount)
			return
		}
		request.Key = append(page.Kvs[len(page.Kvs)-1].Key, 0)
	}
}

func watch(request *pb.WatchCreateRequest, eventCount int) {
	request.Key, request.RangeEnd = first, end
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	stream := must(pb.NewWatchClient(conn).Watch(watching))
	check(stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}}))
	received := 0
	for received < eventCount {
		received += len(must(stream.Recv()).Events)
	}
	expect(received, eventCount)
}

func parallel(workerCount, total int, work func(int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range workerCount {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < total; i = int(next.Add(1)) - 1 {
				work(i)
			}
		})
	}
	workers.Wait()
}
