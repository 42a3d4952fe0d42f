package main

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
)

const (
	floodPrefix = "/flood/"
	// Keys cannot leave memory, and long ones fill it with few requests.
	floodKeySize = 4 << 10
)

// flood writes keys as root until a member refuses them for lack of memory. It returns the refusal, or "" if the order's
// time was over first.
func (w *workload) flood(ctx context.Context) string {
	for count := 0; ctx.Err() == nil; {
		var puts []clientv3.Op
		for i := count; i < count+w.BatchKeysMax; i++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%08d%s", floodPrefix, i, filler[i*257%(1<<20):][:floodKeySize]), ""))
		}
		m := w.members.any()
		err := w.call(m, "root", "a flood", func(ctx context.Context, client *clientv3.Client) error {
			_, err := client.Txn(ctx).Then(puts...).Commit()
			return err
		})
		if err == nil {
			count += len(puts)
		} else if codeOf(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "memory") {
			return fmt.Sprintf("%s refuses more after %d keys: %v", m.Name, count, err)
		}
	}
	return ""
}

// drain does what that refusal advises: it deletes the keys, and compacts.
func (w *workload) drain(ctx context.Context) error {
	return w.retention.purge(ctx, clientv3.OpDelete(floodPrefix, clientv3.WithPrefix()))
}
