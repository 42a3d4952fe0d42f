package main

import (
	"testing"
	"time"
)

// A drill holds all tenants after it has stopped the cluster, so a session that counted as in flight would block it forever.
func TestSessionWithoutMembersIsNotInFlight(t *testing.T) {
	tenant := newTenant(&workload{settings: settings{Tenants: 1}, ledger: newLedger(nil), members: &members{}}, 0)
	go tenant.session()
	time.Sleep(100 * time.Millisecond)
	if tenant.busy.Load() > 0 {
		t.Fatal("a hold would wait for the session")
	}
}
