// Traffic is a load of etcd's Go client that stays on while members are killed, cut off, exchanged, added and removed. It
// records a history (test/interop/history), which test/interop/judge checks afterwards. Its clients contend for a few
// registers, hold leases, watch at each member, and compact.
//
//	traffic run --endpoints HOST:PORT,... --history FILE [--profile NAME] [flags]
//	traffic compare --endpoints HOST:PORT,... [--timeout D]
//
// `run` prints "running", and then responds with a line to each order on standard input:
//
//	endpoints A,B     requests go to these members from now on
//	watch A           begins a watch at this member, and "unwatch A" ends it
//	restart A         the member's process is about to start again, so its serializable reads may go back
//	fault TEXT        notes in the history what happens to the cluster
//	stop              waits for leases and watches, prints a report as JSON, and exits
//
// `compare` prints a line once all members have the same hash at one revision, the same compaction and the same members.
//
// With TRAFFIC_TLS=DIRECTORY all connections use TLS. Each reads ca.crt, client.crt and client.key from there again.
//
// Files in reading order: main, run, requests, registers, watches, leases, newcomer, connect, compare.
package main

import (
	"errors"
	"fmt"
	"os"
	"time"
)

// profile is what the clients do, and what they may expect of the cluster.
type profile struct {
	workers int
	// pause is the mean time between two requests of a worker, and timeout the deadline of an attempt.
	pause, timeout time.Duration
	// patience is the time for a request with all its retries, and for a watch to catch up at the end.
	patience time.Duration
	// With isAvailable, every request is retried and must succeed. Otherwise only the first and the last one must, and
	// some clients keep to one member, even if it is cut off.
	isAvailable bool
	// With isProbing, a reader at each member sends serializable reads, and a revoked lease is used again at once. That
	// needs the order "restart".
	isProbing bool
	// With isShared, other programs compact the cluster and may destroy it. The load only uses and watches its
	// registers, and needs no member at its start or end.
	isShared bool
	// keptRevisions stay uncompacted behind the slowest watch, for reads of the past and the members' hashes.
	keptRevisions int64
	// Keepers hold one lease for the whole run, and lessees hold one after the other.
	keepers, lessees int
	// leaseGrace is the time for the last leases to expire. Each new leader gives them their whole TTL again.
	leaseGrace time.Duration
}

var profiles = map[string]profile{
	// A quorum is always there.
	"rolling": {
		workers: 6, pause: 8 * time.Millisecond, timeout: time.Second, patience: 20 * time.Second, isAvailable: true,
		keepers: 4, lessees: 4, leaseGrace: 10 * time.Second,
	},
	// Any fault may happen, but all have ended before the order "stop".
	"faults": {
		workers: 12, pause: 15 * time.Millisecond, timeout: 1500 * time.Millisecond, patience: 40 * time.Second,
		isProbing: true, keptRevisions: 200, lessees: 4, leaseGrace: 18 * time.Second,
	},
	"drill": {workers: 4, pause: 200 * time.Millisecond, timeout: 3 * time.Second, isShared: true},
}

func main() {
	commands := map[string]func(arguments []string) error{"run": runCommand, "compare": compareCommand}
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fail(errors.New("usage: traffic run|compare --endpoints HOST:PORT,... [flags]"))
	}
	if err := commands[os.Args[1]](os.Args[2:]); err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
