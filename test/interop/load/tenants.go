package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	// Each tenant makes this many requests per second, and they rotate through the kinds in `trickle`.
	tenantRate    = 5
	tenantObjects = 20
	tenantTimeout = 10 * time.Second
	// kube-apiserver reuses a lease for events for this long.
	leaseReuse = time.Minute
)

// A tenant is the user "tenant-N", which has a certificate of that name and the prefix "/tenant-N/".
type tenant struct {
	*clientv3.Client
	prefix string
}

func dialTenant(endpoint, directory string, number int) (tenant, error) {
	name := fmt.Sprintf("tenant-%d", number)
	own, err := tls.LoadX509KeyPair(filepath.Join(directory, name+".crt"), filepath.Join(directory, name+".key"))
	if err != nil {
		return tenant{}, err
	}
	bundle, err := os.ReadFile(filepath.Join(directory, "ca.crt"))
	if err != nil {
		return tenant{}, err
	}
	authorities := x509.NewCertPool()
	authorities.AppendCertsFromPEM(bundle)
	client, err := clientv3.New(clientv3.Config{
		Endpoints: []string{"https://" + endpoint},
		TLS:       &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: authorities},
		Logger:    zap.NewNop(),
	})
	return tenant{client, "/" + name + "/"}, err
}

// tenantsCommand runs well-behaved tenants. Requests begin at planned times, and their latency counts from those.
// Extra is the number of requests and watches that failed.
func tenantsCommand(arguments []string) (result, error) {
	flags, endpoint := newFlags("tenants")
	directory := flags.String("certificates", "", "where ca.crt and the tenants' certificates are")
	first := flags.Int("first", 0, "number of the first tenant")
	count := flags.Int("tenants", 195, "tenants")
	duration := flags.Duration("duration", time.Minute, "how long")
	_ = flags.Parse(arguments)

	tenants := make([]tenant, *count)
	for i := range tenants {
		var err error
		if tenants[i], err = dialTenant(*endpoint, *directory, *first+i); err != nil {
			return result{}, err
		}
		ctx, cancel := context.WithTimeout(context.Background(), tenantTimeout)
		_, err = tenants[i].Get(ctx, tenants[i].prefix)
		cancel()
		if err != nil {
			return result{}, err
		}
	}
	var mutex sync.Mutex
	var working sync.WaitGroup
	latencies, failed, firstError := []time.Duration{}, 0, ""
	record := func(took time.Duration, err error) {
		mutex.Lock()
		defer mutex.Unlock()
		if err == nil {
			latencies = append(latencies, took)
		} else if failed++; failed == 1 {
			firstError = err.Error()
		}
	}
	began := time.Now()
	watching, stopWatching := context.WithCancel(context.Background())
	for _, t := range tenants {
		go func() {
			for range t.Watch(watching, t.prefix, clientv3.WithPrefix(), clientv3.WithPrevKV()) {
			}
			if watching.Err() == nil {
				record(0, errors.New("a watch ended"))
			}
		}()
		working.Go(func() { t.trickle(began, *duration, record) })
	}
	working.Wait()
	stopWatching()
	mutex.Lock()
	defer mutex.Unlock()
	r := summarize(latencies, time.Since(began), 0)
	r.Extra, r.FirstError = failed, firstError
	return r, nil
}

func (t tenant) trickle(began time.Time, duration time.Duration, record func(time.Duration, error)) {
	revisions := map[string]int64{}
	update := func(ctx context.Context, key string, size int, options ...clientv3.OpOption) error {
		response, err := t.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revisions[key])).
			Then(clientv3.OpPut(key, strings.Repeat("v", size), options...)).Else(clientv3.OpGet(key)).Commit()
		if err == nil && response.Succeeded {
			revisions[key] = response.Header.Revision
		} else if err == nil {
			revisions[key] = 0
			for _, kv := range response.Responses[0].GetResponseRange().Kvs {
				revisions[key] = kv.ModRevision
			}
		}
		return err
	}
	var lease clientv3.LeaseID
	var granted time.Time
	kinds := []func(ctx context.Context, object string) error{
		func(ctx context.Context, object string) error { return update(ctx, t.prefix+"leases/"+object, 500) },
		func(ctx context.Context, object string) error { return update(ctx, t.prefix+"pods/"+object, 2000) },
		func(ctx context.Context, object string) error {
			_, err := t.Get(ctx, t.prefix+"pods/"+object)
			return err
		},
		func(ctx context.Context, object string) error {
			if time.Since(granted) < leaseReuse {
				return update(ctx, t.prefix+"events/"+object, 700, clientv3.WithLease(lease))
			}
			response, err := t.Grant(ctx, 3600)
			if err == nil {
				lease, granted = response.ID, time.Now()
			}
			return err
		},
		func(ctx context.Context, _ string) error {
			_, err := t.Get(ctx, t.prefix+"leases/", clientv3.WithPrefix(), clientv3.WithLimit(500))
			return err
		},
	}
	interval := time.Second / tenantRate
	for i, at := rand.IntN(len(kinds)), rand.N(interval); at < duration; i, at = i+1, at+interval {
		planned := began.Add(at)
		time.Sleep(time.Until(planned))
		ctx, cancel := context.WithTimeout(context.Background(), tenantTimeout)
		err := kinds[i%len(kinds)](ctx, fmt.Sprint(rand.IntN(tenantObjects)))
		cancel()
		record(time.Since(planned), err)
	}
}

// A misbehavior is repeated by some goroutines, each with a pause, whether or not it is refused.
type misbehavior struct {
	name       string
	goroutines int
	pause      time.Duration
	do         func(ctx context.Context, t tenant) error
}

var misbehaviors = []misbehavior{
	{"flood", 100, 0, func(ctx context.Context, t tenant) error {
		_, err := t.Put(ctx, fmt.Sprint(t.prefix, rand.IntN(1000)), strings.Repeat("v", 256))
		return err
	}},
	{"rewrite", 1, 25 * time.Millisecond, func(ctx context.Context, t tenant) error {
		_, err := t.Put(ctx, t.prefix+"state", strings.Repeat("v", 500_000))
		return err
	}},
	{"leases", 4, time.Millisecond, func(ctx context.Context, t tenant) error {
		_, err := t.Grant(ctx, 86400)
		return err
	}},
	{"watchers", 1, time.Millisecond, func(ctx context.Context, t tenant) error {
		response := <-t.Watch(ctx, fmt.Sprint(t.prefix, rand.Int()), clientv3.WithCreatedNotify())
		return response.Err()
	}},
	{"list", 1, 0, func(ctx context.Context, t tenant) error {
		response, err := t.Get(ctx, t.prefix, clientv3.WithPrefix())
		if err == nil && response.Count < 50 {
			_, err = t.Put(ctx, fmt.Sprint(t.prefix, response.Count), strings.Repeat("v", 100_000))
		}
		return err
	}},
}

// badTenantsCommand runs tenants 0 to 4, each with one misbehavior. Count is the number of their requests that
// succeeded, and Extra of those that were refused.
func badTenantsCommand(arguments []string) (result, error) {
	flags, endpoint := newFlags("bad-tenants")
	directory := flags.String("certificates", "", "where ca.crt and the tenants' certificates are")
	duration := flags.Duration("duration", time.Minute, "how long")
	only := flags.String("only", "", "names of the misbehaviors, separated by commas (default: all)")
	_ = flags.Parse(arguments)

	ctx, cancel := context.WithTimeout(context.Background(), *duration)
	defer cancel()
	var working sync.WaitGroup
	var succeeded, refused atomic.Int64
	for number, m := range misbehaviors {
		if *only != "" && !strings.Contains(*only, m.name) {
			continue
		}
		t, err := dialTenant(*endpoint, *directory, number)
		if err != nil {
			return result{}, err
		}
		for range m.goroutines {
			working.Go(func() {
				for ; ctx.Err() == nil; time.Sleep(m.pause) {
					if err := m.do(ctx, t); err == nil {
						succeeded.Add(1)
					} else if ctx.Err() == nil {
						refused.Add(1)
					}
				}
			})
		}
	}
	working.Wait()
	return result{Count: int(succeeded.Load()), Extra: int(refused.Load()), Seconds: duration.Seconds()}, nil
}
