package main

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// The pause between two requests, and the timeout of each, since a member that installs a snapshot may not respond.
const (
	caughtUpInterval = 10 * time.Millisecond
	caughtUpPatience = 250 * time.Millisecond
)

// caughtUpCommand waits until the server's own state has the revision that another member had just before, and reports
// the time. A linearizable read would not do: if it begins before the server knows a leader, it may wait for its
// timeout, however soon the server catches up.
func caughtUpCommand(arguments []string) (result, error) {
	flags, endpoint := newFlags("caught-up")
	other := flags.String("with", "", "host:port of the server to catch up with")
	timeout := flags.Duration("timeout", time.Minute, "how long to try")
	_ = flags.Parse(arguments)

	conn, err := dial(*endpoint)
	if err != nil {
		return result{}, err
	}
	defer conn.Close()
	otherConn, err := dial(*other)
	if err != nil {
		return result{}, err
	}
	defer otherConn.Close()
	revision := func(kv pb.KVClient) (int64, error) {
		ctx, cancel := context.WithTimeout(context.Background(), caughtUpPatience)
		defer cancel()
		response, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, Serializable: true})
		if err != nil {
			return 0, err
		}
		return response.Header.Revision, nil
	}
	began := time.Now()
	for time.Since(began) < *timeout {
		target, err := revision(pb.NewKVClient(otherConn))
		if err == nil {
			var reached int64
			reached, err = revision(pb.NewKVClient(conn))
			if err == nil && reached >= target {
				now := time.Now()
				return result{Count: 1, Seconds: now.Sub(began).Seconds(), ReadyUnixMs: float64(now.UnixMicro()) / 1000}, nil
			}
		}
		conn.ResetConnectBackoff() // The server may have been started only now.
		time.Sleep(caughtUpInterval)
	}
	return result{}, errors.New("the server did not catch up")
}
