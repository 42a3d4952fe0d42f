// Load makes the loads that etcd's own benchmark tool cannot: calls at a fixed rate, compare-and-put transactions, ten
// thousand watchers, lists beside a watch, a member that catches up, new connections with certificates, and tenants. Each
// subcommand prints one line of JSON with what it measured on the client's side.
//
// Files in reading order: main (subcommands, results), calls (put, get, list, txn), watch, lists, caught_up, connections, tenants.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// result is what a subcommand prints. Latencies are in milliseconds.
type result struct {
	Count       int     `json:"count"`
	Errors      int     `json:"errors"`
	Seconds     float64 `json:"seconds"`
	PerSecond   float64 `json:"perSecond"`
	P50         float64 `json:"p50Ms"`
	P90         float64 `json:"p90Ms"`
	P99         float64 `json:"p99Ms"`
	P999        float64 `json:"p999Ms"`
	Max         float64 `json:"maxMs"`
	Mean        float64 `json:"meanMs"`
	Extra       int     `json:"extra,omitempty"`
	ReadyUnixMs float64 `json:"readyUnixMs,omitempty"`
	FirstError  string  `json:"firstError,omitempty"`
}

var commands = map[string]func(arguments []string) (result, error){
	"put":         putCommand,
	"get":         getCommand,
	"list":        listCommand,
	"txn":         txnCommand,
	"watch":       watchCommand,
	"lists":       listsCommand,
	"caught-up":   caughtUpCommand,
	"connections": connectionsCommand,
	"tenants":     tenantsCommand,
	"bad-tenants": badTenantsCommand,
}

func main() {
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: load put|get|list|txn|watch|lists|caught-up|connections|tenants|bad-tenants --endpoint HOST:PORT [flags]")
		os.Exit(2)
	}
	r, err := commands[os.Args[1]](os.Args[2:])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	line, err := json.Marshal(r)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(string(line))
}

func newFlags(name string) (*flag.FlagSet, *string) {
	flags := flag.NewFlagSet(name, flag.ExitOnError)
	return flags, flags.String("endpoint", "127.0.0.1:2379", "host:port of the server")
}

// repeat does something on several threads, `total` times in all, or as long as `duration` says.
func repeat(threads, total int, duration time.Duration, do func(i int) error) result {
	var next atomic.Int64
	var mutex sync.Mutex
	var working sync.WaitGroup
	latencies, failed, first := []time.Duration{}, 0, ""
	began := time.Now()
	isOver := func(i int) bool {
		if duration > 0 {
			return time.Since(began) >= duration
		}
		return i >= total
	}
	for range threads {
		working.Go(func() {
			for i := int(next.Add(1)) - 1; !isOver(i); i = int(next.Add(1)) - 1 {
				start := time.Now()
				err := do(i)
				took := time.Since(start)
				mutex.Lock()
				if err == nil {
					latencies = append(latencies, took)
				} else {
					failed++
					first = err.Error()
				}
				mutex.Unlock()
			}
		})
	}
	working.Wait()
	r := summarize(latencies, time.Since(began), failed)
	r.FirstError = first
	return r
}

// summarize sorts the latencies and makes a result of them.
func summarize(latencies []time.Duration, elapsed time.Duration, failed int) result {
	r := result{Count: len(latencies), Errors: failed, Seconds: elapsed.Seconds()}
	if len(latencies) == 0 {
		return r
	}
	slices.Sort(latencies)
	sum := time.Duration(0)
	for _, l := range latencies {
		sum += l
	}
	at := func(quantile float64) float64 {
		return milliseconds(latencies[min(len(latencies)-1, int(quantile*float64(len(latencies))))])
	}
	r.PerSecond = float64(len(latencies)) / elapsed.Seconds()
	r.P50, r.P90, r.P99, r.P999, r.Max = at(0.5), at(0.9), at(0.99), at(0.999), milliseconds(latencies[len(latencies)-1])
	r.Mean = milliseconds(sum) / float64(len(latencies))
	return r
}

func milliseconds(d time.Duration) float64 {
	return float64(d.Microseconds()) / 1000
}

func dial(endpoint string) (*grpc.ClientConn, error) {
	return grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<30)))
}
