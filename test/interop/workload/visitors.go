package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const watchersOfVisitor = 100

// visit plays `count` short-lived users, one after the other. A member should keep nothing of them.
func (w *workload) visit(ctx context.Context, count int) error {
	for range count {
		number := w.visitorCount.Add(1)
		if err := w.playVisitor(ctx, fmt.Sprint("visitor", number), number%2 == 0); err != nil {
			return fmt.Errorf("visitor %d: %w", number, err)
		}
	}
	return nil
}

// playVisitor adds a user with a role, who connects and watches. It then deletes both, before or after the user has
// disconnected.
func (w *workload) playVisitor(ctx context.Context, name string, staysUntilDeleted bool) error {
	root, m, prefix := w.members.any().client("root"), w.members.any(), "/visitors/"+name+"/"
	readWrite := clientv3.PermissionType(clientv3.PermReadWrite)
	err := errors.Join(
		errorOf(root.RoleAdd(ctx, name)),
		errorOf(root.RoleGrantPermission(ctx, name, prefix, clientv3.GetPrefixRangeEnd(prefix), readWrite)),
		errorOf(root.UserAdd(ctx, name, name)),
		errorOf(root.UserGrantRole(ctx, name, name)),
	)
	if err != nil {
		return err
	}
	dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return m.dial(ctx, "", "h2") })
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{m.Address}, Username: name, Password: name,
		DialOptions: []grpc.DialOption{dialer}, Context: ctx, Logger: zap.NewNop(),
	})
	if err != nil {
		return err
	}
	defer client.Close()
	if err := watchOwnKeys(ctx, client, prefix); err != nil {
		return err
	}
	if !staysUntilDeleted {
		client.Close()
	}
	return errors.Join(errorOf(root.UserDelete(ctx, name)), errorOf(root.RoleDelete(ctx, name)))
}

// watchOwnKeys gives an event to each of many watchers with different ranges. It cancels half of them, and leaves no key.
func watchOwnKeys(ctx context.Context, client *clientv3.Client, prefix string) error {
	brief, cancel := context.WithCancel(ctx)
	defer cancel()
	var watchers []clientv3.WatchChan
	for i := range watchersOfVisitor {
		lifetime := []context.Context{ctx, brief}[i%2]
		watchers = append(watchers, client.Watch(lifetime, prefix, clientv3.WithRange(fmt.Sprint(prefix, i))))
	}
	lease, err := client.Grant(ctx, 60)
	if err != nil {
		return err
	}
	if _, err := client.Put(ctx, prefix, "", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	for _, watcher := range watchers {
		if response := <-watcher; len(response.Events) != 1 {
			return fmt.Errorf("a watcher gets %d events of one put: %v", len(response.Events), response.Err())
		}
	}
	return errorOf(client.Revoke(ctx, lease.ID))
}

// moveLeader makes some follower the leader.
func (w *workload) moveLeader(ctx context.Context) error {
	var leader *member
	var followerIDs []uint64
	for _, m := range w.members.list() {
		status, err := pb.NewMaintenanceClient(m.client("root").ActiveConnection()).Status(ctx, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		if id := status.Header.MemberId; id == status.Leader {
			leader = m
		} else {
			followerIDs = append(followerIDs, id)
		}
	}
	if leader == nil {
		return errors.New("no member is the leader")
	}
	return errorOf(leader.client("root").MoveLeader(ctx, followerIDs[rand.Intn(len(followerIDs))]))
}

func errorOf[T any](_ T, err error) error { return err }
