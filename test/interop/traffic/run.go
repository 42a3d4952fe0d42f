package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"keelson.test/interop/history"
)

// run is what all clients share.
type run struct {
	profile
	history   *history.Recorder
	endpoints []string
	// prefix is new for each run, so its keys do not exist at first.
	prefix, user string
	seed         int64
	// client returns the client of all members.
	client func() *clientv3.Client
	// ctx ends with the order "stop".
	ctx     context.Context
	working sync.WaitGroup
	// starts counts the orders "restart" for each member.
	starts map[string]*atomic.Int64
	// compacted is the revision of the last compaction, or of the start. New watches begin after it.
	compacted  atomic.Int64
	valueCount atomic.Int64

	mutex    sync.Mutex
	report   report
	watchers map[string]*watcher
}

func runCommand(arguments []string) error {
	r := &run{starts: map[string]*atomic.Int64{}, watchers: map[string]*watcher{}}
	flags := flag.NewFlagSet("run", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "the members")
	path := flags.String("history", "", "the file to record into")
	name := flags.String("profile", "rolling", "rolling, faults or drill")
	workers := flags.Int("workers", 0, "the number of clients of the registers, instead of the profile's")
	pause := flags.Duration("pause", 0, "the mean time between two requests of a worker, instead of the profile's")
	newcomers := flags.Int("newcomers", 0, "the number of clients that connect for every request, which must not fail")
	flags.StringVar(&r.user, "user", "", "NAME:PASSWORD")
	flags.Int64Var(&r.seed, "seed", 1, "the seed of the clients' choices")
	_ = flags.Parse(arguments)
	if r.profile = profiles[*name]; r.workers == 0 {
		return fmt.Errorf("no profile is called %q", *name)
	}
	file, err := os.Create(*path)
	if err != nil {
		return err
	}
	r.workers, r.pause = cmp.Or(*workers, r.workers), cmp.Or(*pause, r.pause)
	r.history, r.endpoints = history.NewRecorder(file), strings.Split(*endpoints, ",")
	r.prefix, r.report.Errors = fmt.Sprintf("/traffic/%x/", time.Now().UnixMicro()), map[string]int{}
	r.client = sync.OnceValue(func() *clientv3.Client { return r.connect(r.endpoints...) })
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	r.ctx = ctx
	if err := r.start(*newcomers); err != nil {
		return err
	}
	fmt.Println("running")
	if err := r.takeOrders(); err != nil {
		return err
	}
	stop()
	r.working.Wait()
	if !r.isShared {
		r.awaitLeases()
		if last, err := r.mark("last"); err == nil {
			r.drainWatchers(last)
		}
	}
	r.mutex.Lock()
	return errors.Join(r.history.Close(), json.NewEncoder(os.Stdout).Encode(r.report))
}

func (r *run) start(newcomers int) error {
	if !r.isShared {
		first, err := r.mark("first")
		if err != nil {
			return err
		}
		r.compacted.Store(first)
		r.working.Go(r.compact)
	}
	for n, endpoint := range r.endpoints {
		starts := &atomic.Int64{}
		r.starts[endpoint] = starts
		r.watch(endpoint)
		if r.isProbing {
			r.working.Go(func() { r.readSerializably(endpoint, starts, r.random(1000+n)) })
		}
	}
	for n := range r.workers {
		r.working.Go(func() { r.work(n) })
	}
	for n := range r.keepers + r.lessees {
		r.working.Go(func() { r.holdLeases(n) })
	}
	for range newcomers {
		r.working.Go(func() { r.comeAnew(r.endpoints) })
	}
	return nil
}

// takeOrders returns nil at the order "stop".
func (r *run) takeOrders() error {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); fmt.Println("done") {
		switch order, operand, _ := strings.Cut(lines.Text(), " "); order {
		case "endpoints":
			r.client().SetEndpoints(strings.Split(operand, ",")...)
		case "watch":
			r.watch(operand)
		case "unwatch":
			r.unwatch(operand)
		case "restart":
			r.starts[operand].Add(1)
		case "fault":
			r.history.Add(history.Record{Fault: &history.Fault{At: r.history.Now(), Text: operand}})
		case "stop":
			return nil
		default:
			return fmt.Errorf("no order is called %q", order)
		}
	}
	return errors.New(`the input has ended without the order "stop"`)
}

// clientAt returns a client that keeps to one member, unless every request must succeed.
func (r *run) clientAt(member int) *clientv3.Client {
	if r.isAvailable {
		return r.client()
	}
	return r.connect(r.endpoints[member%len(r.endpoints)])
}

func (r *run) random(stream int) *rand.Rand {
	return rand.New(rand.NewSource(r.seed*10_000 + int64(stream)))
}

// sleep returns false once the run has stopped.
func (r *run) sleep(duration time.Duration) bool {
	select {
	case <-r.ctx.Done():
	case <-time.After(duration):
	}
	return r.ctx.Err() == nil
}
