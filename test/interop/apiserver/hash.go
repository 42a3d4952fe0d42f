package main

import (
	"context"
	"fmt"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// hash compares all endpoints at the current revision. Nothing may compact meanwhile.
func hash(s settings) (any, error) {
	client, err := s.connect()
	if err != nil {
		return nil, err
	}
	revision, err := currentRevision(client)
	if err != nil {
		return nil, err
	}
	var first *clientv3.HashKVResponse
	for _, endpoint := range client.Endpoints() {
		// After a linearizable read, the member has applied the revision and every compaction.
		s.endpoints = endpoint
		member, err := s.connect()
		if err == nil {
			_, err = currentRevision(member)
		}
		if err != nil {
			return nil, fmt.Errorf("reading from %s: %w", endpoint, err)
		}
		var response *clientv3.HashKVResponse
		if err := retry(func(ctx context.Context) (err error) {
			response, err = client.HashKV(ctx, endpoint, revision)
			return err
		}); err != nil {
			return nil, fmt.Errorf("HashKV of %s: %w", endpoint, err)
		}
		if first == nil {
			first = response
		}
		if response.Hash != first.Hash || response.CompactRevision != first.CompactRevision {
			return nil, fmt.Errorf("at revision %d, %s has hash %d after compaction %d, and the first member %d after %d",
				revision, endpoint, response.Hash, response.CompactRevision, first.Hash, first.CompactRevision)
		}
	}
	return map[string]int64{"revision": revision, "hash": int64(first.Hash)}, nil
}
