// Command protocols is the load of the benchmark rows protocols-*: one unary call, repeated in one HTTP protocol.
//
//	protocols -url http://127.0.0.1:2379 -protocol connect -call get -http 1 -pids PID
//
// Each connection has one call in flight, with a browser's headers. The program puts the keys that it reads, warms the server up,
// and then prints one measurement as JSON. It ends with an error at the first wrong response.
//
// It must use less CPU time than the server, so it runs on one core, and writes prepared requests to raw connections.
package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A connection fails if it is still open this long after the planned end of the run.
	graceTime = 30 * time.Second
	// The unit of /proc/PID/stat.
	clockTick = 10 * time.Millisecond
)

var (
	urls            = flag.String("url", "http://127.0.0.1:2379", "members on loopback, separated by commas; they share the connections")
	protocolName    = flag.String("protocol", "connect", "connect, connect-json, grpc-web, gateway or kv (needs --http-keys)")
	callName        = flag.String("call", "get", "get, put or list")
	httpVersion     = flag.Int("http", 1, "1 or 2")
	connectionCount = flag.Int("connections", 32, "connections")
	warmUp          = flag.Duration("warm-up", 3*time.Second, "length of the load before the measurement")
	duration        = flag.Duration("duration", 3*time.Second, "length of the measurement")
	pids            = flag.String("pids", "", "processes whose CPU time is measured, separated by commas")
	origin          = flag.String("origin", "", "if set, requests come from this origin, which --cors must allow")
	caFile          = flag.String("cacert", "", "CA bundle that verifies https URLs")
	user            = flag.String("user", "", "NAME:PASSWORD; if set, requests carry a token of this user")
)

// measurement has its CPU times in microseconds per call.
type measurement struct {
	Throughput float64 `json:"throughput"`
	// The CPU time of all threads of the servers, and of their main threads.
	CPU  float64 `json:"cpu,omitempty"`
	Main float64 `json:"main,omitempty"`
	// The CPU time of this program.
	Generator float64 `json:"generator"`
}

func main() {
	log.SetFlags(0)
	flag.Parse()
	runtime.GOMAXPROCS(1)
	protocol, isProtocol := protocols[*protocolName]
	callOf, isCall := calls[*callName]
	if !isProtocol || !isCall || *httpVersion != 1 && *httpVersion != 2 {
		log.Fatal("unknown -protocol, -call or -http; see -help")
	}
	members := strings.Split(*urls, ",")
	fields := prepare(members[0])

	var count atomic.Int64
	var isOver atomic.Bool
	var clients sync.WaitGroup
	for i := range *connectionCount {
		call := callOf(i)
		client := dial(members[i%len(members)], *httpVersion)
		send, verify := client.prepare(protocol.request(call).with(fields)), newVerifier(protocol, call)
		clients.Go(func() {
			for ; !isOver.Load(); count.Add(1) {
				verify(send())
			}
		})
	}
	time.Sleep(*warmUp)
	result := measure(&count)
	isOver.Store(true)
	clients.Wait()
	fmt.Printf("%s\n", must(json.Marshal(result)))
}

// prepare logs in and puts the keys, through the gateway. It returns the header fields that every request has.
func prepare(member string) []field {
	client, fields := dial(member, 1), browserFields()
	if name, password, hasUser := strings.Cut(*user, ":"); hasUser {
		body := must(json.Marshal(map[string]string{"name": name, "password": password}))
		response := client.prepare(post("/v3/auth/authenticate", "application/json", body))()
		var login struct{ Token string }
		if json.Unmarshal(response.body, &login) != nil || login.Token == "" {
			log.Fatalf("cannot log in: %v", response)
		}
		fields = append(fields, field{"authorization", login.Token})
	}
	gateway := protocols["gateway"]
	for _, entry := range listed {
		put := call{entries: []keyValue{entry}, isPut: true}
		newVerifier(gateway, put)(client.prepare(gateway.request(put).with(fields))())
	}
	return fields
}

func dial(member string, version int) connection {
	address := must(url.Parse(member))
	if !must(net.ResolveTCPAddr("tcp", address.Host)).IP.IsLoopback() {
		log.Fatalf("%s is not on loopback", member)
	}
	conn := must(net.DialTimeout("tcp", address.Host, graceTime))
	check(conn.SetDeadline(time.Now().Add(*warmUp + *duration + graceTime)))
	if address.Scheme == "https" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(*caFile)))
		alpn := map[int]string{1: "http/1.1", 2: "h2"}[version]
		conn = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: address.Hostname(), NextProtos: []string{alpn}})
	}
	if version == 1 {
		return newHTTP1Connection(conn, address)
	}
	return newHTTP2Connection(conn, address)
}

func measure(count *atomic.Int64) measurement {
	before, countBefore, start := usedSoFar(), count.Load(), time.Now()
	time.Sleep(*duration)
	after, calls, elapsed := usedSoFar(), float64(count.Load()-countBefore), time.Since(start)
	if calls == 0 {
		log.Fatal("no call was completed during the measurement")
	}
	perCall := func(used time.Duration) float64 { return float64(used.Microseconds()) / calls }
	return measurement{
		Throughput: calls / elapsed.Seconds(),
		CPU:        perCall(after.servers - before.servers),
		Main:       perCall(after.mainThreads - before.mainThreads),
		Generator:  perCall(after.generator - before.generator),
	}
}

type cpuTimes struct{ servers, mainThreads, generator time.Duration }

func usedSoFar() cpuTimes {
	used := cpuTimes{generator: cpuTime("/proc/self/stat")}
	for pid := range strings.FieldsFuncSeq(*pids, func(r rune) bool { return r == ',' }) {
		used.servers += cpuTime(fmt.Sprintf("/proc/%s/stat", pid))
		used.mainThreads += cpuTime(fmt.Sprintf("/proc/%s/task/%s/stat", pid, pid))
	}
	return used
}

// cpuTime adds utime and stime, the 14th and 15th fields. The second field is a name in parentheses, which may contain spaces.
func cpuTime(statPath string) time.Duration {
	stat := must(os.ReadFile(statPath))
	columns := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	return time.Duration(must(strconv.Atoi(columns[11]))+must(strconv.Atoi(columns[12]))) * clockTick
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}
