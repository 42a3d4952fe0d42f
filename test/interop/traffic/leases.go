package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.test/interop/history"
)

const (
	// In seconds. A member raises a TTL below 1.5 election timeouts.
	keeperTTL, lesseeTTL = 5, 3
	lesseeKeepAlivesMax  = 7
)

// tenancy is a lease with one key.
type tenancy struct {
	*run
	client *clientv3.Client
	key    string
	id     clientv3.LeaseID
}

// holdLeases takes the next lease when one has ended, or has lapsed during an outage.
func (r *run) holdLeases(number int) {
	client, random := r.clientAt(number), r.random(2000+number)
	for n := 0; r.sleep(retryPause); n++ {
		t := &tenancy{run: r, client: client, key: fmt.Sprintf("%sleases/%d/%d", r.prefix, number, n)}
		if number < r.keepers {
			t.keep()
		} else {
			t.keepBriefly(random)
		}
	}
}

func (t *tenancy) keep() {
	if t.begin(keeperTTL) != nil {
		return
	}
	for t.sleep(keeperTTL * time.Second / 5) {
		if t.request(t.renew) != nil {
			return
		}
	}
	t.revoke()
}

// keepBriefly renews a lease a few times, and then revokes it or lets it expire.
func (t *tenancy) keepBriefly(random *rand.Rand) {
	if t.begin(lesseeTTL) != nil {
		return
	}
	for range random.Intn(lesseeKeepAlivesMax + 1) {
		if !t.sleep(time.Duration(random.Int63n(int64(lesseeTTL * time.Second / 2)))) {
			break
		}
		if errors.Is(t.request(t.renew), rpctypes.ErrLeaseNotFound) {
			return
		}
	}
	if t.ctx.Err() != nil || random.Intn(2) == 0 {
		t.revoke()
	}
}

func (t *tenancy) send(action history.LeaseAction, writes []history.Entry, send func(context.Context, *history.Call) error) error {
	lease := &history.Lease{Action: action, ID: history.LeaseID(t.id)}
	return t.call(history.Call{Client: t.key, Lease: lease, Writes: writes}, send)
}

func (t *tenancy) begin(ttl int64) error {
	if err := t.request(func() error { return t.grant(ttl) }); err != nil {
		return err
	}
	return t.request(func() error {
		write := history.Entry{Key: t.key, Value: t.newValue(), Lease: history.LeaseID(t.id)}
		return t.send(history.Use, []history.Entry{write}, func(ctx context.Context, c *history.Call) error {
			return put(ctx, t.client, c, clientv3.WithLease(t.id))
		})
	})
}

func (t *tenancy) grant(ttl int64) error {
	return t.send(history.Grant, nil, func(ctx context.Context, c *history.Call) error {
		response, err := t.client.Grant(ctx, ttl)
		if err != nil {
			return err
		}
		if response.TTL != ttl {
			t.fail("a lease of %d s is granted for %d s", ttl, response.TTL)
		}
		t.id, c.Lease.ID, c.Lease.TTL = response.ID, history.LeaseID(response.ID), response.TTL
		return nil
	})
}

func (t *tenancy) renew() error {
	return t.send(history.Renew, nil, func(ctx context.Context, c *history.Call) error {
		response, err := t.client.KeepAliveOnce(ctx, t.id)
		if err == nil {
			c.Lease.TTL = response.TTL
		}
		// etcd's client moves a unary call away from a learner, but not this stream.
		if errors.Is(err, rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner)) {
			return status.Error(codes.Unavailable, err.Error())
		}
		return err
	})
}

func (t *tenancy) revoke() {
	err := t.request(func() error {
		return t.send(history.Revoke, nil, func(ctx context.Context, c *history.Call) error {
			response, err := t.client.Revoke(ctx, t.id)
			if err == nil {
				c.Revision = response.Header.Revision
			}
			return err
		})
	})
	if err != nil || !t.isProbing {
		return
	}
	_ = t.call(history.Call{Client: t.key}, func(ctx context.Context, c *history.Call) error {
		return get(ctx, t.client, c, []string{t.key})
	})
	_ = t.renew()
	_ = t.send(history.Use, nil, func(ctx context.Context, c *history.Call) error {
		response, err := t.client.TimeToLive(ctx, t.id)
		if err == nil {
			c.Lease.TTL = response.TTL
		}
		return err
	})
}

// awaitLeases gives the remaining leases time to expire.
func (r *run) awaitLeases() {
	var response *clientv3.GetResponse
	read := func() error {
		return r.call(history.Call{Client: "last"}, func(ctx context.Context, c *history.Call) (err error) {
			if response, err = r.client().Get(ctx, r.prefix+"leases/", clientv3.WithPrefix()); err != nil {
				return err
			}
			c.Revision = response.Header.Revision
			for _, kv := range response.Kvs {
				c.Reads = append(c.Reads, history.EntryOf(string(kv.Key), kv))
			}
			return nil
		})
	}
	for deadline := time.Now().Add(r.leaseGrace); r.retry(read) == nil; time.Sleep(retryPause) {
		if len(response.Kvs) == 0 || time.Now().After(deadline) {
			r.history.Add(history.Record{LeasesDue: response.Header.Revision})
			return
		}
	}
}
