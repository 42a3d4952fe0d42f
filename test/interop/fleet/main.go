// Fleet makes the loads of applications against three members with mTLS and authentication: services that register and watch,
// many leases of one client, contenders for a lock, tenants that are added, and each kind of call by itself.
//
// The harness owns the members. At each step the program prints a line of JSON and waits for a line in return, so the harness
// can read CPU times and kill members in between. The program exits with 1 if anything was lost.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpointList = flag.String("endpoints", "", "https URLs of the members")
	httpList     = flag.String("http-endpoints", "", "URLs for probes and the JSON gateway")
	certificates = flag.String("certificates", "", "folder of ca.crt, client.crt and client.key")
	count        = flag.Int("count", 100, "services, leases, contenders, tenants or calls")
	ttl          = flag.Int64("ttl", 15, "seconds of a lease")
	kinds        = flag.String("kinds", "", "kinds of calls")
	warmUp       = flag.Int("warm-up", 0, "calls of each kind before the measured ones")
	duration     = flag.Duration("duration", time.Second, "of tenants, and of each warm-up and measurement of saturate")

	ctx       = context.Background()
	endpoints []string
	tlsConfig *tls.Config
	input     = bufio.NewScanner(os.Stdin)
)

// The user of the applications, whose name is also in the client certificate.
const user, password = "client", "secret"

func main() {
	flag.Parse()
	endpoints = strings.Split(*endpointList, ",")
	file := func(name string) string { return filepath.Join(*certificates, name) }
	tlsConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	tlsConfig.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(file("client.crt"), file("client.key")))}
	tlsConfig.RootCAs.AppendCertsFromPEM(must(os.ReadFile(file("ca.crt"))))
	map[string]func(){
		"auth": enableAuth, "services": services, "leases": leases, "lock": lock, "calls": calls, "mix": mix, "saturate": saturate,
		"tenants": tenants,
	}[flag.Arg(0)]()
}

func enableAuth() {
	c := connect(0, "")
	must(c.RoleAdd(ctx, "root"))
	must(c.RoleAdd(ctx, user))
	must(c.RoleGrantPermission(ctx, user, "/", "0", clientv3.PermissionType(clientv3.PermReadWrite)))
	for _, name := range []string{"root", user} {
		must(c.UserAdd(ctx, name, password))
		must(c.UserGrantRole(ctx, name, name))
	}
	must(c.AuthEnable(ctx))
}

// connect makes a client with one connection, which begins at one member and fails over to the next.
func connect(first int, name string) *clientv3.Client {
	first %= len(endpoints)
	config := clientv3.Config{
		Endpoints:   append(append([]string{}, endpoints[first:]...), endpoints[:first]...),
		TLS:         tlsConfig,
		Logger:      zap.NewNop(),
		DialOptions: oneConnection,
	}
	if name != "" {
		config.Username, config.Password = name, password
	}
	return must(clientv3.New(config))
}

// step reports to the harness, and returns its response.
func step(name string, figures map[string]float64) string {
	fmt.Println(string(must(json.Marshal(map[string]any{"step": name, "figures": figures}))))
	if !input.Scan() {
		fail("the harness is gone")
	}
	return input.Text()
}

func inParallel(width, total int, do func(i int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range width {
		group.Go(func() {
			for i := int(next.Add(1)) - 1; i < total; i = int(next.Add(1)) - 1 {
				do(i)
			}
		})
	}
	group.Wait()
}

func await(what string, condition func() bool) {
	for end := time.Now().Add(time.Minute); !condition(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			fail("timed out: " + what)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		fail(err)
	}
	return value
}

func fail(reason any) {
	fmt.Fprintln(os.Stderr, reason)
	os.Exit(1)
}
