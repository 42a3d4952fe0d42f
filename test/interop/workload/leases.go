package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

const (
	leaseTTL          = 8 // seconds
	holdersPerTenant  = 2
	keepAliveInterval = time.Second
	keepAlivesMax     = 20
	// Every key below this part of a tenant's prefix, or of a copy, is written with a lease.
	leasedPart = "app/leased/"
)

func (t *tenant) startLeases() {
	for range holdersPerTenant {
		go func() {
			for ; ; time.Sleep(keepAliveInterval) {
				t.session()
			}
		}()
	}
}

// session queues for the tenant's lock as etcd's concurrency package does, writes while it has the lock, and then
// revokes its lease or lets it expire.
func (t *tenant) session() {
	var id clientv3.LeaseID
	var queuedAt int64
	era, queue := t.forkedAt(), t.prefix+leasedPart+"lock/"
	// ask takes the loss of the lease for the end of the session. The judge checks that it was due.
	ask := func(m *member, what string, action history.LeaseAction, request func(context.Context, *clientv3.Client, *history.Call) error) {
		call := history.Call{Client: t.name + " at " + m.Name, Lease: &history.Lease{Action: action, ID: history.LeaseID(id)}}
		t.call(m, t.name, what, func(ctx context.Context, client *clientv3.Client) error {
			err := t.recorder.Call(call, func(c *history.Call) error { return request(ctx, client, c) })
			if errors.Is(err, rpctypes.ErrLeaseNotFound) {
				queuedAt, err = 0, nil
			}
			return err
		})
	}
	send := func(what string, action history.LeaseAction, request func(context.Context, *clientv3.Client, *history.Call) error) {
		m := t.members.any()
		t.unlessHeld(func() { ask(m, what, action, request) })
	}
	send("a lease", history.Grant, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
		lease, err := client.Grant(ctx, leaseTTL)
		if err == nil {
			// The lease must last as long as the client has asked for, whatever the response says.
			id, c.Lease = lease.ID, &history.Lease{Action: history.Grant, ID: history.LeaseID(lease.ID), TTL: max(lease.TTL, leaseTTL)}
		}
		return err
	})
	if id == 0 {
		return
	}
	send("a lease", history.Use, func(ctx context.Context, client *clientv3.Client, _ *history.Call) error {
		response, err := client.Put(ctx, fmt.Sprintf("%s%x", queue, id), "", clientv3.WithLease(id))
		if err == nil {
			queuedAt = response.Header.Revision
		}
		return err
	})
	if queuedAt == 0 {
		return
	}
	for range 1 + rand.Intn(keepAlivesMax) {
		time.Sleep(keepAliveInterval)
		// Also while the tenant is held: its leases outlive a rollback.
		ask(t.members.any(), "a keep-alive", history.Renew, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
			response, err := client.KeepAliveOnce(ctx, id)
			if err == nil {
				c.Lease = &history.Lease{Action: history.Renew, ID: c.Lease.ID, TTL: response.TTL}
			}
			return err
		})
		if queuedAt == 0 || era != t.forkedAt() {
			return
		}
		send("a lock", history.Use, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
			return t.writeIfOwner(ctx, client, c, queue, id, queuedAt)
		})
	}
	if rand.Intn(4) > 0 {
		send("a revocation", history.Revoke, func(ctx context.Context, client *clientv3.Client, c *history.Call) error {
			response, err := client.Revoke(ctx, id)
			if err == nil {
				c.Revision = response.Header.Revision
			}
			return err
		})
	}
}

// writeIfOwner writes if the session is first in the queue.
func (t *tenant) writeIfOwner(ctx context.Context, client *clientv3.Client, c *history.Call, queue string, id clientv3.LeaseID, queuedAt int64) error {
	first, err := client.Get(ctx, queue, clientv3.WithFirstCreate()...)
	if err != nil || len(first.Kvs) == 0 || first.Kvs[0].CreateRevision != queuedAt {
		return err
	}
	response, err := client.Txn(ctx).
		If(clientv3.Compare(clientv3.CreateRevision(string(first.Kvs[0].Key)), "=", queuedAt)).
		Then(clientv3.OpPut(t.prefix+leasedPart+"owner", fmt.Sprintf("%x", id), clientv3.WithLease(id))).Commit()
	if err == nil && response.Succeeded {
		c.Revision, c.Fence = response.Header.Revision, &history.Fence{Lock: queue, Token: queuedAt}
	}
	return err
}
