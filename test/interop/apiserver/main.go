// Apiserver sends what kube-apiserver's storage layer sends, through etcd's Go client, for the benchmark:
//
//	fill  creates the pods and the nodes' leases
//	age   writes the history of a run of --duration, as fast as possible
//	run   writes, watches, lists and compacts, and checks that every watcher received every event
//	hash  checks that all endpoints have the same HashKV
//
// Each prints one line of JSON last. A failed check ends the program with status 1.
//
// Files in reading order: main (flags, clients), objects, fill, run, writer, cache, latencies, hash.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

type settings struct {
	endpoints, caFile, certFile, keyFile string

	nodes, pods, podSize int
	apiServers, writers  int
	podRate, eventRate   float64

	duration, compactionInterval, listInterval time.Duration
	compactTo                                  int64
}

var commands = map[string]func(settings) (any, error){"fill": fill, "age": age, "run": run, "hash": hash}

// The generator shares the CPUs with the servers, and would spend much of its time collecting a small heap.
const heapSizeMax = 2 << 30

func main() {
	debug.SetGCPercent(1000)
	debug.SetMemoryLimit(heapSizeMax)
	if len(os.Args) < 2 || commands[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: apiserver fill|age|run|hash --endpoints HOST:PORT,... [flags]")
		os.Exit(2)
	}
	var s settings
	flags := flag.NewFlagSet(os.Args[1], flag.ExitOnError)
	flags.StringVar(&s.endpoints, "endpoints", "", "the members, separated by commas")
	flags.StringVar(&s.caFile, "cacert", "", "CA bundle; enables mTLS")
	flags.StringVar(&s.certFile, "cert", "", "client certificate")
	flags.StringVar(&s.keyFile, "key", "", "its key")
	flags.IntVar(&s.nodes, "nodes", 100, "nodes, each of which renews a lease object every 10 s")
	flags.IntVar(&s.pods, "pods", 10_000, "pods")
	flags.IntVar(&s.podSize, "pod-size", 10_000, "average bytes of a pod")
	flags.IntVar(&s.apiServers, "api-servers", 3, "run: API servers, each with a client and a watch per resource type")
	flags.Float64Var(&s.podRate, "pod-rate", 100, "run: pod updates per second")
	flags.IntVar(&s.writers, "writers", 0, "run: update pods in a closed loop with this many writers, instead of --pod-rate")
	flags.Float64Var(&s.eventRate, "event-rate", 20, "run: events per second")
	flags.DurationVar(&s.duration, "duration", 5*time.Minute, "run: how long; a line on standard input ends it earlier")
	flags.DurationVar(&s.compactionInterval, "compaction-interval", 5*time.Minute, "run: 0 for no compactions")
	flags.Int64Var(&s.compactTo, "compact-to", 0, "run: the revision of the first compaction; 0 for the one at the start")
	flags.DurationVar(&s.listInterval, "list-interval", 5*time.Minute, "run: between full lists; 0 for none")
	_ = flags.Parse(os.Args[2:])
	if s.endpoints == "" || s.pods < 1 || s.podSize < 2*stampSize || s.apiServers < 1 || s.nodes < 0 {
		fmt.Fprintln(os.Stderr, "--endpoints is required, with at least one pod of 16 bytes and one API server")
		os.Exit(2)
	}
	result, err := commands[os.Args[1]](s)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(result)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// connect returns a client of all endpoints. It lasts until the program ends.
func (s settings) connect() (*clientv3.Client, error) {
	config := clientv3.Config{Endpoints: strings.Split(s.endpoints, ","), DialTimeout: 20 * time.Second, Logger: zap.NewNop()}
	if s.caFile != "" {
		certificate, err := tls.LoadX509KeyPair(s.certFile, s.keyFile)
		if err != nil {
			return nil, err
		}
		bundle, err := os.ReadFile(s.caFile)
		if err != nil {
			return nil, err
		}
		config.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, RootCAs: x509.NewCertPool()}
		if !config.TLS.RootCAs.AppendCertsFromPEM(bundle) {
			return nil, errors.New(s.caFile + " holds no certificate")
		}
	}
	return clientv3.New(config)
}
