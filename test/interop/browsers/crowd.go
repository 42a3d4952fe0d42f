package main

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strconv"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	statePrefix, stateEnd = "app/", "app0"
	stateKeyCount         = 100
	bystanderPause        = 10 * time.Millisecond
	// These watchers exceed a connection's allowance, so they compete with the pages for memory.
	bystanderWatcherCount = 1000
)

var (
	arrival   = flag.Duration("arrival", 0, "if set, the connections arrive within this time and read the state of a prefix first")
	stateSize = flag.Int("state-size", 30_000, "bytes of values under that prefix")
	password  = flag.String("root-password", "", "if set, the bystander logs in as root; the pages never log in")
	dialsMax  = flag.Int("dials", 0, "if set, only so many pages connect and make their TLS handshake at a time")
)

// A page reads and checks the state, and returns when it watches.
var pages = map[string]func(conn io.ReadWriter, input *scanner, state [][]byte){
	"gateway": openGatewayPage,
	"events":  openEventsPage,
	"connect": openObservingPage,
	"observe": openGeneratedPage,
}

// runCrowd is the load of the rows pages-*. Nothing is retried, so any refusal of a page or of the bystander ends it with an error.
func runCrowd(protocol protocol) {
	open, ok := pages[*name]
	if !ok {
		log.Fatalf("-arrival does not support the protocol %q", *name)
	}
	other, state := newBystander(), newState()
	for i, value := range state {
		other.put(fmt.Sprintf("%s%03d", statePrefix, i), value)
	}
	for range bystanderWatcherCount {
		other.addWatcher()
	}
	finish("ready", 0)

	var opening, following sync.WaitGroup
	opening.Add(*count)
	dialing := make(chan struct{}, cmp.Or(*dialsMax, *count))
	start := time.Now()
	for i := range *count {
		following.Go(func() {
			time.Sleep(time.Until(start.Add(*arrival * time.Duration(i) / time.Duration(*count))))
			dialing <- struct{}{}
			conn := dial(int64(i+1), protocol.alpn)
			conn.SetDeadline(start.Add(phaseTimeout))
			if secure, isTLS := conn.(*tls.Conn); isTLS {
				if err := secure.Handshake(); err != nil {
					log.Fatalf("the TLS handshake of page %d has failed: %v", i, err)
				}
			}
			<-dialing
			input := &scanner{source: conn, buffer: make([]byte, 0, 16<<10)}
			open(conn, input, state)
			opening.Done()
			input.skipPast(protocol.onWire(value(0)))
		})
	}
	opened := make(chan float64, 1)
	go func() {
		opening.Wait()
		opened <- millisecondsSince(start)
	}()
	var waits []float64
	for len(waits) == 0 || len(opened) == 0 {
		began := time.Now()
		other.put("other", value(0))
		waits = append(waits, millisecondsSince(began))
		other.addWatcher()
		time.Sleep(bystanderPause)
	}
	finish("opened", <-opened)

	other.put(statePrefix+"flag", value(0))
	following.Wait()
	finish("disturbed", quantile(waits, 0.99))
}

// newState returns text that compresses to about a third.
func newState() (values [][]byte) {
	random, size := rand.New(rand.NewPCG(1, 1)), *stateSize/stateKeyCount
	for range stateKeyCount {
		var text []byte
		for len(text) < size {
			text = fmt.Appendf(text, "option-%d=%x;", random.IntN(100), random.IntN(1<<16))
		}
		values = append(values, text[:size])
	}
	return values
}

func openEventsPage(conn io.ReadWriter, input *scanner, state [][]byte) {
	request(conn, "GET /kv?prefix="+statePrefix+"&watch", "\r\n")
	input.source = responseBody(conn)
	for _, value := range state {
		input.skipPast(value[:min(len(value), scannedSizeMax)])
	}
	input.skipPast([]byte("event: synced"))
}

var jsonRevision = regexp.MustCompile(`"revision": ?"(\d+)"`)

func openGatewayPage(conn io.ReadWriter, input *scanner, state [][]byte) {
	keys := fmt.Sprintf(`"key":%q,"range_end":%q`, inBase64([]byte(statePrefix)), inBase64([]byte(stateEnd)))
	post(conn, "/v3/kv/range", "application/json", "{"+keys+"}")
	body := must(io.ReadAll(responseBody(conn)))
	if bytes.Count(body, []byte(`"value"`)) != len(state) {
		log.Fatalf("a page has not got the state: %.200q", body)
	}
	revision := must(strconv.Atoi(string(jsonRevision.FindSubmatch(body)[1])))
	post(conn, "/v3/watch", "application/json", fmt.Sprintf(`{"create_request":{%s,"start_revision":%d}}`, keys, revision+1))
	input.skipPast([]byte(`"created":`))
}

func responseBody(conn io.Reader) io.Reader {
	return must(http.ReadResponse(bufio.NewReader(conn), nil)).Body
}

// openObservingPage makes the two calls of the client's observe, on one HTTP/2 connection.
func openObservingPage(conn io.ReadWriter, input *scanner, state [][]byte) {
	key, end, client := []byte(statePrefix), []byte(stateEnd), newHTTP2Client(conn)
	client.post(pb.KV_Range_FullMethodName, "application/proto", must(proto.Marshal(&pb.RangeRequest{Key: key, RangeEnd: end})))
	var found pb.RangeResponse
	if err := proto.Unmarshal(gunzip(readHTTP2Body(conn)), &found); err != nil || len(found.Kvs) != len(state) {
		log.Fatalf("a page has got %d keys: %v", len(found.Kvs), err)
	}
	message := appendCreate(nil, &pb.WatchCreateRequest{
		Key: key, RangeEnd: end, StartRevision: found.Header.Revision + 1, WatchId: 1, Fragment: true, ProgressNotify: true,
	})
	streamID := fmt.Appendf(nil, "%016x", rand.Uint64())
	message = protowire.AppendBytes(protowire.AppendTag(message, streamIDField, protowire.BytesType), streamID)
	client.post(watchPath, "application/connect+proto", enveloped(message))
	input.skipPast(createdFields(1))
}

// openGeneratedPage makes the one call that a generated client needs.
func openGeneratedPage(conn io.ReadWriter, _ *scanner, state [][]byte) {
	if keyCount := observe(conn, conn); keyCount != len(state) {
		log.Fatalf("a page has got %d keys", keyCount)
	}
}

func readHTTP2Body(conn io.Reader) (body []byte) {
	for framer := http2.NewFramer(nil, conn); ; {
		frame := nextData(framer)
		if body = append(body, frame.Data()...); frame.StreamEnded() {
			return body
		}
	}
}

var gzipReaders = sync.Pool{New: func() any { return new(gzip.Reader) }}

func gunzip(body []byte) []byte {
	reader := gzipReaders.Get().(*gzip.Reader)
	defer gzipReaders.Put(reader)
	if err := reader.Reset(bytes.NewReader(body)); err != nil {
		log.Fatalf("%v: %.200q", err, body)
	}
	return must(io.ReadAll(reader))
}

// bystander is a gRPC client at another address than the pages. etcd's own client would hide a refusal by retrying.
type bystander struct {
	ctx    context.Context
	kv     pb.KVClient
	stream pb.Watch_WatchClient
}

func newBystander() bystander {
	conn := must(grpc.NewClient(*endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry()))
	ctx := context.Background()
	if *password != "" {
		login := must(pb.NewAuthClient(conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root", Password: *password}))
		ctx = metadata.AppendToOutgoingContext(ctx, "token", login.Token)
	}
	return bystander{ctx, pb.NewKVClient(conn), must(pb.NewWatchClient(conn).Watch(ctx))}
}

func (b bystander) put(key string, value []byte) {
	must(b.kv.Put(b.ctx, &pb.PutRequest{Key: []byte(key), Value: value}))
}

func (b bystander) addWatcher() {
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("job")}}
	// Recv reports why a stream has failed.
	_ = b.stream.Send(&pb.WatchRequest{RequestUnion: create})
	if response := must(b.stream.Recv()); response.Canceled {
		log.Fatalf("the bystander's watcher was canceled: %s", response.CancelReason)
	}
}
