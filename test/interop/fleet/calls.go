package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// calls makes each kind of call one at a time, rotating through the members. A call that must be undone is measured
// together with its undoing.
func calls() {
	var members []map[string]func()
	for i := range endpoints {
		members = append(members, callsAt(i))
	}
	for kind := range strings.SplitSeq(*kinds, ",") {
		inParallel(len(members), len(members), func(i int) {
			for range *warmUp / len(members) {
				members[i][kind]()
			}
		})
		step("begin", nil)
		for i := range *count {
			members[i%len(members)][kind]()
		}
		step(kind, map[string]float64{"count": float64(*count)})
	}
}

// mix makes small calls and short watches for eight seconds, with a compaction every 200 ms, as etcd's robustness test does.
func mix() {
	const clients, seconds = 9, 8
	var members []map[string]func()
	for i := range endpoints {
		members = append(members, callsAt(i))
	}
	mixed := []string{"get", "put", "list", "txn", "get", "watch", "delete", "grant", "serializable-get"}
	var bySecond [seconds + 1]atomic.Int64
	start := time.Now()
	second := func() int { return min(int(time.Since(start).Seconds()), seconds) }
	inParallel(clients+1, clients+1, func(i int) {
		for n := i; second() < seconds; n++ {
			if i == clients {
				members[0]["compact"]()
				time.Sleep(200 * time.Millisecond)
			} else {
				members[i%len(members)][mixed[n%len(mixed)]]()
				bySecond[second()].Add(1)
			}
		}
	})
	total := int64(0)
	for i := range seconds {
		total += bySecond[i].Load()
	}
	step("end", map[string]float64{"first": float64(bySecond[0].Load()), "all": float64(total) / seconds})
}

func callsAt(member int) map[string]func() {
	c, root := connect(member, user), connect(member, "root")
	connection, value := c.ActiveConnection(), strings.Repeat("v", 100)
	key := func(name string) string { return fmt.Sprint("/", member, "/", name) }
	lease := must(c.Grant(ctx, 3600)).ID
	for i := range 20 {
		must(c.Put(ctx, key(fmt.Sprint("list/", i)), value))
	}
	must(c.Put(ctx, key("leased"), value, clientv3.WithLease(lease)))
	renewals := must(pb.NewLeaseClient(connection).LeaseKeepAlive(ctx))
	events := c.Watch(ctx, key("watched"), clientv3.WithRev(1))
	locks, elections := v3lockpb.NewLockClient(connection), v3electionpb.NewElectionClient(connection)
	campaign := func(name string) *v3electionpb.LeaderKey {
		return must(elections.Campaign(ctx, &v3electionpb.CampaignRequest{Name: []byte(key(name)), Lease: int64(lease)})).Leader
	}
	leader := campaign("led")
	token := must(c.Authenticate(ctx, user, password)).Token
	fetch := func(method, path, body string) func() {
		return func() {
			request := must(http.NewRequest(method, strings.Split(*httpList, ",")[member]+path, strings.NewReader(body)))
			request.Header.Set("Authorization", token)
			response := must(http.DefaultClient.Do(request))
			defer response.Body.Close()
			if text := must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
				fail(path + ": " + string(text))
			}
		}
	}
	compact := func(options ...clientv3.CompactOption) func() {
		return func() {
			// During the warm-up, another member's client may have compacted further.
			_, err := root.Compact(ctx, must(root.Put(ctx, key("a"), value)).Header.Revision, options...)
			if err != nil && err != rpctypes.ErrCompacted {
				fail(err)
			}
		}
	}
	return map[string]func(){
		"put":              func() { must(c.Put(ctx, key("a"), value)) },
		"get":              func() { must(c.Get(ctx, key("leased"))) },
		"serializable-get": func() { must(c.Get(ctx, key("leased"), clientv3.WithSerializable())) },
		"list":             func() { must(c.Get(ctx, key("list/"), clientv3.WithPrefix())) },
		"delete":           func() { must(c.Put(ctx, key("b"), value)); must(c.Delete(ctx, key("b"))) },
		"txn": func() {
			must(c.Txn(ctx).If(clientv3.Compare(clientv3.Version(key("leased")), ">", 0)).Then(clientv3.OpPut(key("a"), value)).Commit())
		},
		"watch": func() {
			open, cancel := context.WithCancel(ctx)
			defer cancel()
			<-c.Watch(open, key("b"), clientv3.WithCreatedNotify())
		},
		"event":           func() { must(c.Put(ctx, key("watched"), value)); <-events },
		"grant":           func() { must(c.Revoke(ctx, must(c.Grant(ctx, 60)).ID)) },
		"keep-alive":      func() { must(0, renewals.Send(&pb.LeaseKeepAliveRequest{ID: int64(lease)})); must(renewals.Recv()) },
		"keep-alive-once": func() { must(c.KeepAliveOnce(ctx, lease)) },
		"time-to-live":    func() { must(c.TimeToLive(ctx, lease)) },
		"leases":          func() { must(c.Leases(ctx)) },
		"lock": func() {
			held := must(locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(key("lock")), Lease: int64(lease)}))
			must(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
		},
		"campaign": func() { must(elections.Resign(ctx, &v3electionpb.ResignRequest{Leader: campaign("election")})) },
		"proclaim": func() {
			must(elections.Proclaim(ctx, &v3electionpb.ProclaimRequest{Leader: leader, Value: []byte(value)}))
		},
		"leader": func() { must(elections.Leader(ctx, &v3electionpb.LeaderRequest{Name: leader.Name})) },
		"observe": func() {
			open, cancel := context.WithCancel(ctx)
			defer cancel()
			must(must(elections.Observe(open, &v3electionpb.LeaderRequest{Name: leader.Name})).Recv())
		},
		"login":            func() { must(c.Authenticate(ctx, user, password)) },
		"members":          func() { must(c.MemberList(ctx)) },
		"status":           func() { must(pb.NewMaintenanceClient(connection).Status(ctx, &pb.StatusRequest{})) },
		"alarms":           func() { must(c.AlarmList(ctx)) },
		"compact":          compact(),
		"physical-compact": compact(clientv3.WithCompactPhysical()),
		"grpc-health": func() {
			must(grpc_health_v1.NewHealthClient(connection).Check(ctx, &grpc_health_v1.HealthCheckRequest{}))
		},
		"health":     fetch("GET", "/health", ""),
		"livez":      fetch("GET", "/livez", ""),
		"readyz":     fetch("GET", "/readyz", ""),
		"version":    fetch("GET", "/version", ""),
		"json-put":   fetch("POST", "/v3/kv/put", `{"key":"L2pzb24=","value":"dmFsdWU="}`),
		"json-range": fetch("POST", "/v3/kv/range", `{"key":"L2pzb24="}`),
	}
}
