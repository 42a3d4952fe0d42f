// Package history is the format in which every load on a real cluster records what its clients saw. test/interop/judge
// checks it, and records.ts declares the part that loads in TypeScript write.
//
// A history is a file with one Record of JSON on each line. In this one, a put is acknowledged, a second put times out,
// and a watch shows that both were applied:
//
//	{"watch":{"name":"m0","prefix":"app/","after":1}}
//	{"call":{"client":"c","start":10,"end":20,"revision":2,"writes":[{"key":"app/a","value":"x"}]}}
//	{"call":{"client":"c","start":30,"end":90,"error":"timeout","writes":[{"key":"app/a","value":"y"}]}}
//	{"delivery":{"watch":"m0","at":95,"events":[{"key":"app/a","value":"x","mod":2,"create":2,"version":1}]}}
//	{"delivery":{"watch":"m0","at":99,"events":[{"key":"app/a","value":"y","mod":3,"create":2,"version":2}]}}
//
// A load must keep these rules:
//
//  1. Times are microseconds of one monotonic clock. A call's start is taken before it is sent, and its end after the
//     response. Each attempt is a call of its own.
//  2. A key that any call names does not exist at first. All writes to it are in the history, except in a Foreign range.
//  3. No two puts of a key have the same value, so that a value identifies its request.
//  4. The records of a watch are in the order of their arrival, and the calls of a sequence in the order of their start.
//  5. A response is recorded with all its revisions and versions. Where a protocol has none, the entry is IsPartial.
//     The judge rejects any other 0, so a member cannot turn a check off by leaving a field out.
package history

import (
	"encoding/json"
	"fmt"
)

// Record has exactly one of its fields.
type Record struct {
	Call     *Call     `json:"call,omitempty"`
	Watch    *Watch    `json:"watch,omitempty"`
	Delivery *Delivery `json:"delivery,omitempty"`
	Drained  *Drained  `json:"drained,omitempty"`
	// LeasesDue is a revision by which the load had given all its leases enough time to expire.
	LeasesDue int64    `json:"leasesDue,omitempty"`
	Foreign   *Foreign `json:"foreign,omitempty"`
	Restore   *Restore `json:"restore,omitempty"`
	Fault     *Fault   `json:"fault,omitempty"`
}

// Entry is the state of a key, as far as a request or a response gives it.
type Entry struct {
	Key     string `json:"key"`
	Value   string `json:"value,omitempty"`
	Mod     int64  `json:"mod,omitempty"`
	Create  int64  `json:"create,omitempty"`
	Version int64  `json:"version,omitempty"`
	Lease   string `json:"lease,omitempty"`
	// IsAbsent marks a deletion, or a key that a read did not find.
	IsAbsent bool `json:"isAbsent,omitempty"`
	// IsUnread marks a key that exists, but of which the request asked for nothing more, as a comparison does.
	IsUnread bool `json:"isUnread,omitempty"`
	// IsPartial says that the protocol omits some fields, or the revision of the call. Those that are empty are unknown.
	IsPartial bool `json:"isPartial,omitempty"`
}

// Call is a request and its response. It reads and then writes in one atomic step.
type Call struct {
	Client string `json:"client"`
	Start  int64  `json:"start"`
	End    int64  `json:"end"`
	// A call with an Error is in doubt: it may take effect at any time after its start, or never.
	Error    string `json:"error,omitempty"`
	Revision int64  `json:"revision,omitempty"`
	// Reads has the results of a range, previous values, and the conditions that held. For a call in doubt, it has the
	// conditions that held if the call took effect.
	Reads []Entry `json:"reads,omitempty"`
	// Refuted is the condition of a transaction whose comparison failed.
	Refuted *Entry `json:"refuted,omitempty"`
	// Writes leaves out a deletion that found no key, and a branch that was not taken.
	Writes         []Entry `json:"writes,omitempty"`
	IsSerializable bool    `json:"isSerializable,omitempty"`
	// ReadAt is the revision that a read of the past asked for.
	ReadAt int64 `json:"readAt,omitempty"`
	// The revisions of the calls with the same Sequence must not decrease.
	Sequence string `json:"sequence,omitempty"`
	Lease    *Lease `json:"lease,omitempty"`
	Fence    *Fence `json:"fence,omitempty"`
}

// Lease is what a call did with a lease, and what it learned about it.
type Lease struct {
	Action LeaseAction `json:"action"`
	ID     string      `json:"id"`
	// TTL is that of the response, in seconds.
	TTL int64 `json:"ttl,omitempty"`
	// IsGone says that the member did not find the lease.
	IsGone bool `json:"isGone,omitempty"`
}

type LeaseAction string

const (
	Grant  LeaseAction = "grant"
	Renew  LeaseAction = "renew"
	Revoke LeaseAction = "revoke"
	// Use is any other request that needs the lease, such as a put or TimeToLive.
	Use LeaseAction = "use"
)

// Fence marks a write that succeeded as the owner of a lock. Token is the create revision of the owner's key.
type Fence struct {
	Lock  string `json:"lock"`
	Token int64  `json:"token"`
}

// Watch begins a watch of the revisions above After. A watch that resumes continues without a new record. One that
// skips revisions, as after a compaction, begins again with a new record of the same name.
type Watch struct {
	Name   string `json:"name"`
	Prefix string `json:"prefix"`
	After  int64  `json:"after"`
}

// Delivery is one response of a watch.
type Delivery struct {
	Watch  string  `json:"watch"`
	At     int64   `json:"at"`
	Events []Event `json:"events,omitempty"`
	// Progress is the revision of a progress notification.
	Progress int64 `json:"progress,omitempty"`
	// Compacted is the compact revision that canceled the watch. A load records it only if no client has compacted the
	// revisions that this watch still needed.
	Compacted int64 `json:"compacted,omitempty"`
}

type Event struct {
	Entry
	Previous *Entry `json:"previous,omitempty"`
}

// Drained says that the load has waited long enough for a watch to deliver the events up to a revision that has one.
type Drained struct {
	Watch    string `json:"watch"`
	Revision int64  `json:"revision"`
}

// Foreign is the revisions (From, To] in which another program, such as a rollback, may have written below a prefix.
type Foreign struct {
	Prefix string `json:"prefix"`
	From   int64  `json:"from"`
	To     int64  `json:"to"`
}

// Restore says that the cluster was replaced. Any key and any lease may have changed, and the revisions of the new
// cluster are above Revision and above all earlier records.
type Restore struct {
	At       int64 `json:"at"`
	Revision int64 `json:"revision"`
}

// Fault names what the test does to the cluster from this time on. It only explains a verdict.
type Fault struct {
	At   int64  `json:"at"`
	Text string `json:"text"`
}

// Messages show these as they appear in the file.
func (c *Call) String() string { return describe(c) }
func (e Entry) String() string { return describe(e) }
func (e Event) String() string { return describe(e) }

func describe(record any) string {
	text, _ := json.Marshal(record)
	return fmt.Sprintf("%.400s", text)
}
