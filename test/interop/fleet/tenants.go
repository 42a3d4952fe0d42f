package main

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// tenants adds a tenant ten times a second beside `count` others, each with a user, a role and five watch streams. Another
// client puts a key 100 times a second, and its latency counts from the planned time.
func tenants() {
	const connectionCount, streamsPerTenant = 200, 5
	root := connect(0, "root")
	createNamespace(root)
	prefixOf := func(i int) string { return fmt.Sprintf("/teams/%d/", i) }
	add := func(i int) {
		name, prefix := fmt.Sprint("team-", i), prefixOf(i)
		must(root.RoleAdd(ctx, name))
		must(root.RoleGrantPermission(ctx, name, prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite)))
		must(root.UserAdd(ctx, name, password))
		must(root.UserGrantRole(ctx, name, name))
	}
	inParallel(8, *count, add)

	connections := make([]*clientv3.Client, connectionCount)
	inParallel(16, connectionCount, func(i int) { connections[i] = connect(i, "") })
	streams := make([]pb.Watch_WatchClient, *count*streamsPerTenant)
	inParallel(16, *count, func(i int) {
		c := connections[i%connectionCount]
		asUser := metadata.AppendToOutgoingContext(ctx, "token", must(c.Authenticate(ctx, fmt.Sprint("team-", i), password)).Token)
		for n := range streamsPerTenant {
			stream := must(pb.NewWatchClient(c.ActiveConnection()).Watch(asUser))
			create := &pb.WatchCreateRequest{Key: []byte(prefixOf(i) + "config")}
			must(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
			if response := must(stream.Recv()); response.Canceled {
				fail(response.CancelReason)
			}
			streams[i*streamsPerTenant+n] = stream
		}
	})

	other := connect(1, user)
	term := must(other.Put(ctx, configKey, "")).Header.RaftTerm
	var lock sync.Mutex
	var putMs []float64
	var failed atomic.Int64
	var group sync.WaitGroup
	group.Go(func() { atRate(100*time.Millisecond, func(i int, _ time.Time) { add(*count + i) }) })
	atRate(10*time.Millisecond, func(_ int, planned time.Time) {
		if _, err := other.Put(ctx, configKey, ""); err != nil {
			failed.Add(1)
		}
		lock.Lock()
		defer lock.Unlock()
		putMs = append(putMs, float64(time.Since(planned).Microseconds())/1000)
	})
	group.Wait()

	inParallel(16, *count, func(i int) {
		must(root.Put(ctx, prefixOf(i)+"config", ""))
		for _, stream := range streams[i*streamsPerTenant:][:streamsPerTenant] {
			if len(must(stream.Recv()).Events) != 1 {
				fail("a watcher has missed an event")
			}
		}
	})
	slices.Sort(putMs)
	step("end", map[string]float64{
		"p50": putMs[len(putMs)/2], "p99": putMs[len(putMs)*99/100], "longest": putMs[len(putMs)-1],
		"failed": float64(failed.Load()), "elections": float64(must(other.Put(ctx, configKey, "")).Header.RaftTerm - term),
	})
}

// atRate begins an action at each interval of the duration, whether or not the earlier ones have ended.
func atRate(interval time.Duration, do func(i int, planned time.Time)) {
	var group sync.WaitGroup
	start := time.Now()
	for i := range int(*duration / interval) {
		planned := start.Add(time.Duration(i) * interval)
		time.Sleep(time.Until(planned))
		group.Go(func() { do(i, planned) })
	}
	group.Wait()
}

// createNamespace makes each child of /teams/ a tenant. etcd has no namespaces.
func createNamespace(c *clientv3.Client) {
	const name, prefix, each = 1, 2, 3
	fields := protowire.AppendString(protowire.AppendTag(nil, name, protowire.BytesType), "teams")
	fields = protowire.AppendString(protowire.AppendTag(fields, prefix, protowire.BytesType), "/teams/")
	fields = protowire.AppendVarint(protowire.AppendTag(fields, each, protowire.VarintType), 1)
	request := &emptypb.Empty{}
	request.ProtoReflect().SetUnknown(fields)
	if err := c.ActiveConnection().Invoke(ctx, "/keelson.v1.Namespaces/Create", request, &emptypb.Empty{}); status.Code(err) != codes.Unimplemented {
		must(0, err)
	}
}
