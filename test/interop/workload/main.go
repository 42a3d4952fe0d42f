// Workload plays the applications of a drill (test/drill): tenants that write, read, watch and hold leases and locks,
// through etcd's client and the JSON gateway. It checks every response at once against a ledger of what was acknowledged.
// The ledger knows what a restore or a rollback must leave. Workload also records a history (test/interop/history), from
// which test/interop/judge checks linearizability, watches, leases and locks.
//
// Its argument is the settings as JSON. Each line of its input is an order, and each line of its output is the response
// to one, a violation, or a failed request. It ends with its input.
//
// Only the drill knows when the cluster is whole, so it judges the failed requests. When its faults have ended, it gives
// the order "verify".
//
// Files in reading order: main, ledger, values, members (connections), tenant, retention (compaction), watchers, gateway,
// leases, flood, visitors, orders, audit.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"keelson.test/interop/history"
)

type settings struct {
	Seed    int64
	Tenants int
	// LiveBytes is the size of all tenants' current values, and HistoryBytes the most that is written between compactions.
	LiveBytes    int64
	HistoryBytes int64
	// BytesPerSecond paces the writes of all tenants together.
	BytesPerSecond int64
	ValueSizeMin   int
	BatchKeysMax   int
	ValueSizeMax   int
	// IsAutoCompacted: the members compact by themselves, so the clients do only when they are ordered to.
	IsAutoCompacted bool
	// With users, each one's password is its name.
	HasUsers bool
	// Certificates is the folder of ca.crt, USER.crt and USER.key. Empty: no TLS.
	Certificates string
	// ClockFile holds the seconds by which the members' clocks are ahead. Empty: they are not.
	ClockFile string
	// HistoryFile is where the history is recorded.
	HistoryFile string
}

type workload struct {
	settings
	*ledger
	members   *members
	retention *retention
	recorder  *history.Recorder
	tenants   []*tenant
	// While a disk or the memory is full, refusals are the documented behavior.
	expectsRefusals atomic.Bool
	latencies       latencies
	visitorCount    atomic.Int64
}

var output sync.Mutex

func main() {
	var s settings
	if len(os.Args) != 2 || json.Unmarshal([]byte(os.Args[1]), &s) != nil {
		fmt.Fprintln(os.Stderr, "usage: workload SETTINGS; orders come from standard input")
		os.Exit(2)
	}
	reported := sync.Map{}
	file, err := os.Create(s.HistoryFile)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	w := &workload{settings: s, members: newMembers(s), recorder: history.NewRecorder(file)}
	w.ledger = newLedger(func(v violation) {
		if _, isKnown := reported.LoadOrStore(v.Kind, true); !isKnown {
			emit(map[string]any{"violation": v})
		}
	})
	w.retention = &retention{workload: w}
	for number := range s.Tenants {
		w.tenants = append(w.tenants, newTenant(w, number))
	}
	for input := json.NewDecoder(bufio.NewReader(os.Stdin)); ; {
		var o order
		if input.Decode(&o) != nil {
			return
		}
		// In the order of their arrival, since each list replaces the one before.
		if o.Name == "members" {
			w.members.set(o.Members)
		}
		go func() {
			result, err := w.execute(o)
			if err != nil {
				emit(map[string]any{"id": o.ID, "error": err.Error()})
			} else {
				emit(map[string]any{"id": o.ID, "result": result})
			}
		}()
	}
}

func emit(message any) {
	output.Lock()
	defer output.Unlock()
	if json.NewEncoder(os.Stdout).Encode(message) != nil {
		os.Exit(1)
	}
}
