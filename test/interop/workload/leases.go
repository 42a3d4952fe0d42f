package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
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
	var aliveUntil time.Time
	var queuedAt int64
	era, queue := t.forkedAt(), t.prefix+leasedPart+"lock/"
	// ask takes the loss of the lease for the end of the session, and checks that it was due.
	ask := func(m *member, what string, request func(context.Context, *clientv3.Client) error) error {
		return t.call(m, t.name, what, func(ctx context.Context, client *clientv3.Client) error {
			err := request(ctx, client)
			if !errors.Is(err, rpctypes.ErrLeaseNotFound) {
				return err
			}
			if early := time.Until(aliveUntil); early > 0 && era == t.forkedAt() {
				t.fail(1, "a lease ends early", "%s does not know lease %x, %v before it may end", m.Name, id, early)
			}
			queuedAt = 0
			return nil
		})
	}
	send := func(what string, request func(context.Context, *clientv3.Client) error) {
		m := t.members.any()
		t.unlessHeld(func() { ask(m, what, request) })
	}
	send("a lease", func(ctx context.Context, client *clientv3.Client) error {
		aliveUntil = time.Now().Add(leaseTTL * time.Second)
		lease, err := client.Grant(ctx, leaseTTL)
		if err != nil {
			return err
		}
		id = lease.ID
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
		asked := time.Now()
		err := ask(t.members.any(), "a keep-alive", func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.KeepAliveOnce(ctx, id)
			return err
		})
		if queuedAt == 0 || era != t.forkedAt() {
			return
		}
		if err == nil {
			aliveUntil = asked.Add(leaseTTL * time.Second)
		}
		send("a lock", func(ctx context.Context, client *clientv3.Client) error {
			return t.writeIfOwner(ctx, client, queue, id, queuedAt)
		})
	}
	if rand.Intn(4) > 0 {
		send("a revocation", func(ctx context.Context, client *clientv3.Client) error {
			// The client may repeat a revocation whose response was lost.
			aliveUntil = time.Time{}
			_, err := client.Revoke(ctx, id)
			return err
		})
	}
}

// writeIfOwner writes if the session is first in the queue. Owners must write in the order in which they queued.
func (t *tenant) writeIfOwner(ctx context.Context, client *clientv3.Client, queue string, id clientv3.LeaseID, queuedAt int64) error {
	first, err := client.Get(ctx, queue, clientv3.WithFirstCreate()...)
	if err != nil || len(first.Kvs) == 0 || first.Kvs[0].CreateRevision != queuedAt {
		return err
	}
	response, err := client.Txn(ctx).
		If(clientv3.Compare(clientv3.CreateRevision(string(first.Kvs[0].Key)), "=", queuedAt)).
		Then(clientv3.OpPut(t.prefix+leasedPart+"owner", fmt.Sprintf("%x", id), clientv3.WithLease(id))).Commit()
	if err != nil || !response.Succeeded {
		return err
	}
	t.lockMutex.Lock()
	defer t.lockMutex.Unlock()
	if revision := response.Header.Revision; revision > t.guardedAt {
		if queuedAt < t.lockedAt && t.guardedAt > t.forkedAt() {
			t.fail(1, "a lock has two owners", "the owner since revision %d writes at %d, after the owner since %d wrote at %d",
				queuedAt, revision, t.lockedAt, t.guardedAt)
		}
		t.lockedAt, t.guardedAt = queuedAt, revision
	}
	return nil
}
