package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"keelson.test/interop/history"
)

const (
	retryPause  = 30 * time.Millisecond
	failuresMax = 20
)

// report has what is not a property of the history. test/interop/cluster/traffic.ts documents it.
type report struct {
	Failures       []string       `json:"failures,omitempty"`
	Errors         map[string]int `json:"errors"`
	LongestMs      int64          `json:"longestMs"`
	Newcomers      int            `json:"newcomers"`
	Compactions    int            `json:"compactions"`
	CompactedReads int            `json:"compactedReads"`
}

func (r *run) update(change func(*report)) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	change(&r.report)
}

func (r *run) fail(format string, values ...any) {
	r.update(func(report *report) {
		if len(report.Failures) < failuresMax {
			report.Failures = append(report.Failures, time.Now().UTC().Format("15:04:05.000 ")+fmt.Sprintf(format, values...))
		}
	})
}

// call records one attempt. `send` completes the call from the response.
func (r *run) call(call history.Call, send func(context.Context, *history.Call) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), r.timeout)
	defer cancel()
	return r.history.Call(call, func(call *history.Call) error { return send(ctx, call) })
}

// request makes one attempt, or as many as it takes if the cluster must be available.
func (r *run) request(attempt func() error) error {
	if r.isAvailable {
		return r.retry(attempt)
	}
	return attempt()
}

// retry repeats an attempt after transient errors. It reports a request that fails in the end, unless a lease was not
// found: the judge decides whether that was too early.
func (r *run) retry(attempt func() error) error {
	began := time.Now()
	err := attempt()
	for ; err != nil && isTransient(err) && time.Since(began) < r.patience; err = attempt() {
		r.update(func(report *report) { report.Errors[err.Error()]++ })
		time.Sleep(retryPause)
	}
	took := time.Since(began).Milliseconds()
	r.update(func(report *report) { report.LongestMs = max(report.LongestMs, took) })
	if err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		r.fail("a request failed after %d ms: %v", took, err)
	}
	return err
}

// isTransient says whether an application would retry: the member is away, has no leader, or did not respond in time.
func isTransient(err error) bool {
	if errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	code := status.Code(err)
	var known rpctypes.EtcdError
	if errors.As(err, &known) {
		code = known.Code()
	}
	if code == codes.Unavailable || code == codes.DeadlineExceeded {
		return true
	}
	// etcd has no code for its responses while it transfers the leadership, and while it stops.
	return strings.HasSuffix(err.Error(), "raft proposal dropped") || strings.HasSuffix(err.Error(), "raft: stopped")
}

// put sends the one write of a call, and reads the previous value.
func put(ctx context.Context, client *clientv3.Client, c *history.Call, options ...clientv3.OpOption) error {
	write := c.Writes[0]
	response, err := client.Put(ctx, write.Key, write.Value, append(options, clientv3.WithPrevKV())...)
	if err == nil {
		c.Revision, c.Reads = response.Header.Revision, []history.Entry{history.EntryOf(write.Key, response.PrevKv)}
	}
	return err
}

// mark puts a key, which must succeed, and returns its revision.
func (r *run) mark(name string) (revision int64, err error) {
	err = r.retry(func() error {
		call := history.Call{Client: name, Writes: []history.Entry{{Key: r.prefix + name, Value: r.newValue()}}}
		return r.call(call, func(ctx context.Context, c *history.Call) error {
			err := put(ctx, r.client(), c)
			revision = c.Revision
			return err
		})
	})
	return revision, err
}

// newValue is for one attempt, since a value must identify its request.
func (r *run) newValue() string {
	return fmt.Sprint(r.valueCount.Add(1))
}
