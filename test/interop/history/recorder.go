package history

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// A longer value is recorded as its checksum.
const valueSizeMax = 64

// Recorder writes a history as it happens, so a load keeps only its open calls in memory. It is safe for concurrent use.
type Recorder struct {
	began  time.Time
	mutex  sync.Mutex
	output *bufio.Writer
	// open has each call without a response, as it was sent. It is nil after Close.
	open map[*Call]Call
}

func NewRecorder(output io.Writer) *Recorder {
	return &Recorder{began: time.Now(), output: bufio.NewWriter(output), open: map[*Call]Call{}}
}

func (r *Recorder) Now() int64 {
	return time.Since(r.began).Microseconds()
}

func (r *Recorder) Add(record Record) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.open != nil {
		delete(r.open, record.Call)
		// Close reports an error, because the buffered writer keeps it.
		_ = json.NewEncoder(r.output).Encode(record)
	}
}

// Call records one attempt. `send` sends the request, and completes the call from the response.
func (r *Recorder) Call(call Call, send func(*Call) error) error {
	call.Start = r.Now()
	r.mutex.Lock()
	if r.open != nil {
		r.open[&call] = call
	}
	r.mutex.Unlock()
	err := send(&call)
	call.End = r.Now()
	if err != nil {
		call.Error = err.Error()
	}
	if call.Lease != nil && errors.Is(err, rpctypes.ErrLeaseNotFound) {
		call.Lease = &Lease{Action: call.Lease.Action, ID: call.Lease.ID, IsGone: true}
	}
	r.Add(Record{Call: &call})
	return err
}

// Close ends the history, also while the load continues. The open calls are recorded as in doubt.
func (r *Recorder) Close() error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for _, call := range r.open {
		call.End, call.Error = r.Now(), "the history has ended"
		_ = json.NewEncoder(r.output).Encode(Record{Call: &call})
	}
	r.open = nil
	return r.output.Flush()
}

// EntryOf returns an absent key if kv is nil.
func EntryOf(key string, kv *mvccpb.KeyValue) Entry {
	if !utf8.ValidString(key) {
		key = strconv.Quote(key)
	}
	if kv == nil {
		return Entry{Key: key, IsAbsent: true}
	}
	entry := Entry{Key: key, Value: ValueOf(kv.Value), Mod: kv.ModRevision, Create: kv.CreateRevision, Version: kv.Version}
	if kv.Lease != 0 {
		entry.Lease = LeaseID(kv.Lease)
	}
	return entry
}

func EventsOf(events []*mvccpb.Event) (recorded []Event) {
	for _, event := range events {
		key := string(event.Kv.Key)
		each := Event{Entry: EntryOf(key, event.Kv)}
		each.IsAbsent = event.Type == mvccpb.DELETE
		if event.PrevKv != nil {
			each.Previous = new(EntryOf(key, event.PrevKv))
		}
		recorded = append(recorded, each)
	}
	return recorded
}

// ValueOf keeps the start of a long value, where a load puts what makes it unique.
func ValueOf(value []byte) string {
	if len(value) <= valueSizeMax && utf8.Valid(value) {
		return string(value)
	}
	return fmt.Sprintf("%x#%08x", value[:min(len(value), 9)], crc32.ChecksumIEEE(value))
}

func LeaseID[ID ~int64](id ID) string {
	return strconv.FormatInt(int64(id), 16)
}
