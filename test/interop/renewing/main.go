// Renewing uses every long-lived call of etcd's Go client with a token that it reads from a file for each call, as a pod
// does. It exits with 1 at the first call that fails, and otherwise prints what it has done after DURATION.
// Only the calls of the lock and election services may end with their token, and are then repeated.
// With USER:PASSWORD, that user compacts the whole history just before the client resumes its watches on a new stream.
//
//	renewing URL CA_FILE TOKEN_FILE PREFIX DURATION [USER:PASSWORD]
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
)

type tokenFile string

func (path tokenFile) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	token, err := os.ReadFile(string(path))
	return map[string]string{"authorization": "Bearer " + strings.TrimSpace(string(token))}, err
}

func (tokenFile) RequireTransportSecurity() bool { return true }

func main() {
	url, ca, token, prefix, duration := os.Args[1], os.Args[2], os.Args[3], os.Args[4], must(time.ParseDuration(os.Args[5]))
	ctx, cancel := context.WithTimeout(context.Background(), duration+time.Minute)
	defer cancel()
	config := clientv3.Config{Endpoints: []string{url}, TLS: must(transport.TLSInfo{TrustedCAFile: ca}.ClientConfig())}
	options := []grpc.DialOption{grpc.WithPerRPCCredentials(tokenFile(token))}
	if len(os.Args) > 6 {
		options = append(options, compactBeforeResuming(config, os.Args[6], prefix+"compactor"))
	}
	config.DialOptions = options
	client := must(clientv3.New(config))
	first, second := must(concurrency.NewSession(client, concurrency.WithTTL(10))), must(concurrency.NewSession(client, concurrency.WithTTL(10)))
	events := client.Watch(ctx, prefix+"key", clientv3.WithCreatedNotify())
	created := <-events
	check(created.Err())
	quiet := client.Watch(ctx, prefix+"quiet")
	leaders := concurrency.NewElection(first, prefix+"election").Observe(ctx)
	observe := func() v3electionpb.Election_ObserveClient {
		return must(v3electionpb.NewElectionClient(client.ActiveConnection()).Observe(ctx, &v3electionpb.LeaderRequest{Name: []byte(prefix + "election")}))
	}
	servedLeaders := observe()

	// One call of the lock service waits for the whole run.
	locks := v3lockpb.NewLockClient(client.ActiveConnection())
	held := must(locks.Lock(ctx, &v3lockpb.LockRequest{Name: []byte(prefix + "lock"), Lease: int64(first.Lease())}))
	waited := inBackground(func() {
		request := &v3lockpb.LockRequest{Name: []byte(prefix + "lock"), Lease: int64(second.Lease())}
		_, err := locks.Lock(ctx, request)
		for hasTokenEnded(err) {
			_, err = locks.Lock(ctx, request)
		}
		check(err)
	})

	rounds := 0
	for end := time.Now().Add(duration); time.Now().Before(end); rounds++ {
		value := fmt.Sprint(rounds)
		must(client.Put(ctx, prefix+"key", value))
		expect("the first watch", value, nextValue(events))

		// The second mutex has to wait, and so starts a new watch.
		one, other := concurrency.NewMutex(first, prefix+"mutex"), concurrency.NewMutex(second, prefix+"mutex")
		check(one.Lock(ctx))
		locked := inBackground(func() { check(other.Lock(ctx)) })
		time.Sleep(300 * time.Millisecond)
		check(one.Unlock(ctx))
		<-locked
		check(other.Unlock(ctx))

		election := concurrency.NewElection(second, prefix+"election")
		check(election.Campaign(ctx, value))
		leader, isOpen := <-leaders
		if !isOpen {
			// The observer hides why its watch has ended. The quiet watch shares the stream, and may tell.
			log.Fatal("the election's observer has ended; the quiet watch has the error ", errorOf(quiet))
		}
		expect("the election's observer", value, leader.Kvs[0].Value)
		served, err := servedLeaders.Recv()
		if hasTokenEnded(err) {
			servedLeaders = observe()
			served, err = servedLeaders.Recv()
		}
		expect("the election service's observer", value, must(served, err).Kv.Value)
		check(election.Resign(ctx))
	}
	must(client.Put(ctx, prefix+"quiet", "end"))
	expect("the quiet watch", "end", nextValue(quiet))
	must(locks.Unlock(ctx, &v3lockpb.UnlockRequest{Key: held.Key}))
	<-waited
	fmt.Println(rounds, "rounds")
}

// All watches of the client share one stream, so each further stream resumes them.
func compactBeforeResuming(config clientv3.Config, credentials, key string) grpc.DialOption {
	config.Username, config.Password, _ = strings.Cut(credentials, ":")
	compactor := must(clientv3.New(config))
	var hasWatched atomic.Bool
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		if method == "/etcdserverpb.Watch/Watch" && hasWatched.Swap(true) {
			// A watch resumes one revision after the last that it has seen, so one write would not be enough.
			must(compactor.Put(context.Background(), key, ""))
			revision := must(compactor.Put(context.Background(), key, "")).Header.Revision
			must(compactor.Compact(context.Background(), revision))
		}
		return open(ctx, desc, conn, method, options...)
	})
}

func hasTokenEnded(err error) bool {
	return err != nil && (strings.Contains(err.Error(), "invalid auth token") || strings.Contains(err.Error(), "with a current token"))
}

func errorOf(watch clientv3.WatchChan) error {
	for response := range watch {
		if response.Err() != nil {
			return response.Err()
		}
	}
	return nil
}

func nextValue(watch clientv3.WatchChan) []byte {
	response := <-watch
	for response.IsProgressNotify() {
		response = <-watch
	}
	check(response.Err())
	if len(response.Events) != 1 {
		log.Fatalf("a watch got %d events", len(response.Events))
	}
	return response.Events[0].Kv.Value
}

func inBackground(work func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		work()
		close(done)
	}()
	return done
}

func expect(what, expected string, actual []byte) {
	if string(actual) != expected {
		log.Fatalf("%s got %q instead of %q", what, actual, expected)
	}
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
