// Command browsers is the load of the benchmark rows browsers-* and pages-*: many connections, each with a few watchers.
//
// It works in phases. After each it prints the phase's name and a number, and waits for a line on its standard input, so that
// the benchmark can read what the server has used. It ends with an error if any connection misses an event.
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	openersCount = 64
	// Connections choose their own source ports, because the kernel takes seconds to find the last free ones of an
	// address.
	firstPort, portCount = 33000, 28000
	valueSize            = 200
	// The number of fan-outs during which another client puts. Those puts would distort the CPU time of the earlier
	// fan-outs.
	disturbedPuts = 2
	phaseTimeout  = 3 * time.Minute
	// The longest text that a scanner finds across two reads.
	scannedSizeMax = 512
)

var (
	endpoint    = flag.String("endpoint", "127.0.0.1:2379", "the server on loopback, for puts")
	tlsEndpoint = flag.String("tls-endpoint", "", "if set, the watchers connect here with TLS")
	name        = flag.String("protocol", "gateway", "see protocols.go")
	source      = flag.String("source", "127.1.0.1", "the address of the first connection")
	isDirect    = flag.Bool("direct", false, "each connection has its own address; otherwise all have one, as behind a proxy")
	count       = flag.Int("connections", 1000, "connections")
	watchers    = flag.Int("watchers", 7, "watchers of each connection, each on another prefix")
	rounds      = flag.Int("puts", 5, "puts; every connection gets one event for each")
)

var (
	commands  = bufio.NewReader(os.Stdin)
	delivered atomic.Int64
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	protocol, ok := protocols[*name]
	if !ok {
		log.Fatalf("unknown protocol %q", *name)
	}
	if *arrival > 0 {
		runCrowd(protocol)
		return
	}
	writer, bystander := newWriter(), newWriter()
	writer("other", value(0))
	bystander("other", value(0))
	finish("ready", 0)

	openAll(protocol)
	finish("opened", float64(*count))

	var fanOuts, waits []float64
	for i := range *rounds {
		fanOuts = append(fanOuts, fanOut(writer, i, func() { time.Sleep(2 * time.Millisecond) }))
	}
	finish("delivered", quantile(fanOuts, 0.5))

	for i := range disturbedPuts {
		fanOut(writer, *rounds+i, func() {
			start := time.Now()
			bystander("other", value(0))
			waits = append(waits, millisecondsSince(start))
			time.Sleep(2 * time.Millisecond)
		})
	}
	finish("disturbed", quantile(waits, 0.99))
}

func finish(phase string, figure float64) {
	fmt.Println(phase, figure)
	if _, err := commands.ReadString('\n'); err != nil {
		log.Fatal(err)
	}
}

// fanOut makes put number i, and calls `meanwhile` until every connection has the event. It returns the elapsed
// milliseconds.
func fanOut(put func(string, []byte), i int, meanwhile func()) float64 {
	start := time.Now()
	go put(prefix(i%*watchers)+"flag", value(i))
	for delivered.Load() < int64((i+1)**count) {
		if time.Since(start) > phaseTimeout {
			log.Fatalf("%d connections have missed put %d", int64((i+1)**count)-delivered.Load(), i)
		}
		meanwhile()
	}
	defer time.Sleep(50 * time.Millisecond)
	return millisecondsSince(start)
}

func openAll(protocol protocol) {
	var next atomic.Int64
	var openers sync.WaitGroup
	for range openersCount {
		openers.Go(func() {
			for i := next.Add(1); i <= int64(*count); i = next.Add(1) {
				conn := dial(i, protocol.alpn)
				input := &scanner{source: conn, buffer: make([]byte, 0, 2048)}
				conn.SetDeadline(time.Now().Add(phaseTimeout))
				protocol.open(conn, input)
				conn.SetDeadline(time.Time{})
				go func() {
					for put := 0; ; put++ {
						input.skipPast(protocol.onWire(value(put)))
						delivered.Add(1)
					}
				}()
			}
		})
	}
	openers.Wait()
}

func dial(i int64, alpn string) net.Conn {
	address := net.ParseIP(*source).To4()
	if *isDirect {
		binary.BigEndian.PutUint32(address, binary.BigEndian.Uint32(address)+uint32(i))
	}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: address, Port: firstPort + int(i%portCount)}, KeepAlive: -1}
	conn := must(dialer.Dial("tcp", cmp.Or(*tlsEndpoint, *endpoint)))
	// Ports in TIME_WAIT would be missing in the next run.
	conn.(*net.TCPConn).SetLinger(0)
	if *tlsEndpoint == "" {
		return conn
	}
	return tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{alpn}})
}

// scanner searches a connection's raw bytes. No protocol divides a small message, and parsing them would take the server's CPU.
type scanner struct {
	source io.Reader
	buffer []byte
}

func (s *scanner) skipPast(wanted []byte) {
	for {
		if at := bytes.Index(s.buffer, wanted); at >= 0 {
			s.buffer = append(s.buffer[:0], s.buffer[at+len(wanted):]...)
			return
		}
		s.buffer = append(s.buffer[:0], s.buffer[max(0, len(s.buffer)-scannedSizeMax):]...)
		size, err := s.source.Read(s.buffer[len(s.buffer):cap(s.buffer)])
		s.buffer = s.buffer[:len(s.buffer)+size]
		if err != nil && size == 0 {
			log.Fatalf("%v, after %q", err, s.buffer)
		}
	}
}

// newWriter returns a function that puts through the gateway, on a connection of its own.
func newWriter() func(key string, value []byte) {
	client := &http.Client{Transport: &http.Transport{}, Timeout: phaseTimeout}
	return func(key string, value []byte) {
		body := fmt.Sprintf(`{"key":%q,"value":%q}`, inBase64([]byte(key)), inBase64(value))
		response := must(client.Post("http://"+*endpoint+"/v3/kv/put", "application/json", strings.NewReader(body)))
		defer response.Body.Close()
		if text := must(io.ReadAll(response.Body)); response.StatusCode != http.StatusOK {
			log.Fatalf("put: %s", text)
		}
	}
}

func prefix(watcher int) string { return fmt.Sprintf("app/%d/", watcher) }

func value(put int) []byte { return fmt.Appendf(nil, "put %-*d", valueSize-4, put) }

func inBase64(data []byte) []byte { return base64.StdEncoding.AppendEncode(nil, data) }

func millisecondsSince(start time.Time) float64 { return time.Since(start).Seconds() * 1000 }

func quantile(values []float64, share float64) float64 {
	slices.Sort(values)
	return values[int(share*float64(len(values)))]
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}
