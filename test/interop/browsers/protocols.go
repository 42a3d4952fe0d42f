package main

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"strings"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

type protocol struct {
	alpn string
	// open asks for the watchers, and returns when all are confirmed.
	open func(conn io.Writer, input *scanner)
	// onWire is how a value looks in an event.
	onWire func(value []byte) []byte
}

var protocols = map[string]protocol{
	"gateway":   {"http/1.1", openGateway, inBase64},
	"websocket": {"http/1.1", openWebSocket, inBase64},
	"tunnel":    {"http/1.1", openTunnel, asItIs},
	"grpc-web":  {"http/1.1", openGrpcWeb, asItIs},
	"connect":   {"h2", openConnect, asItIs},
	"events":    {"http/1.1", openEvents, asItIs},
	"observe":   {"h2", openObserve, asItIs},
}

const watchPath = "/keelson.v1.Watch/Watch"

// Field numbers of keelson.v1.WatchRequest, for which no Go code is generated.
const createsField, streamIDField = 1, 2

// Field numbers of keelson.v1.ObserveRequest and ObserveResponse.
const prefixField, entriesField, syncedField = 2, 2, 3

// What Chromium adds to a request. The server may keep these for as long as the watch lasts.
var browserFields = [][2]string{
	{"user-agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"},
	{"accept", "*/*"},
	{"accept-encoding", "gzip, deflate, br, zstd"},
	{"accept-language", "en-US,en;q=0.9"},
	{"referer", "https://app.example.com/"},
	{"sec-ch-ua", `"Chromium";v="140", "Not=A?Brand";v="24"`},
	{"sec-ch-ua-mobile", "?0"},
	{"sec-ch-ua-platform", `"Linux"`},
	{"sec-fetch-dest", "empty"},
	{"sec-fetch-mode", "cors"},
	{"sec-fetch-site", "same-origin"},
}

func asItIs(value []byte) []byte { return value }

func openGateway(conn io.Writer, input *scanner) {
	post(conn, "/v3/watch", "application/json", strings.Join(jsonCreates(), "\n"))
	awaitJSONCreates(input)
}

func openWebSocket(conn io.Writer, input *scanner) {
	upgrade(conn, input, "/v3/watch", "")
	sendMessages(conn, 1, jsonCreates()...)
	awaitJSONCreates(input)
}

// openTunnel never acknowledges, since no run fills the tunnel's window.
func openTunnel(conn io.Writer, input *scanner) {
	upgrade(conn, input, watchPath, "Sec-WebSocket-Protocol: keelson.tunnel.v1\r\n")
	sendMessages(conn, 2, `[["content-type","application/connect+proto"]]`, envelopedCreates())
	awaitBinaryCreates(input)
}

func openGrpcWeb(conn io.Writer, input *scanner) {
	post(conn, watchPath, "application/grpc-web+proto", envelopedCreates())
	awaitBinaryCreates(input)
}

func openConnect(conn io.Writer, input *scanner) {
	newHTTP2Client(conn).post(watchPath, "application/connect+proto", []byte(envelopedCreates()))
	awaitBinaryCreates(input)
}

// openObserve has one call for all prefixes, like openEvents.
func openObserve(conn io.Writer, input *scanner) { observe(conn, input.source) }

// observe calls keelson.v1.Watch/Observe, reads up to the end of the state, and returns the number of its keys.
func observe(conn io.Writer, source io.Reader) (keyCount int) {
	request := protowire.AppendString(protowire.AppendTag(nil, prefixField, protowire.BytesType), statePrefix)
	newHTTP2Client(conn).post("/keelson.v1.Watch/Observe", "application/connect+proto", enveloped(request))
	framer := http2.NewFramer(nil, source)
	var body []byte
	take := func(size int) (taken []byte) {
		for len(body) < size {
			body = append(body, nextData(framer).Data()...)
		}
		taken, body = body[:size], body[size:]
		return taken
	}
	for {
		head := take(5)
		message := take(int(binary.BigEndian.Uint32(head[1:])))
		if head[0] != 0 {
			log.Fatalf("Observe has ended: %.200q", message)
		}
		for len(message) > 0 {
			field, _, size := protowire.ConsumeField(message)
			switch message = message[size:]; field {
			case entriesField:
				keyCount++
			case syncedField:
				return keyCount
			}
		}
	}
}

func nextData(framer *http2.Framer) *http2.DataFrame {
	for {
		switch frame := must(framer.ReadFrame()).(type) {
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			log.Fatalf("a page was refused: %v", frame)
		case *http2.DataFrame:
			return frame
		}
	}
}

type http2Client struct {
	conn          io.Writer
	output, block bytes.Buffer
	framer        *http2.Framer
	encoder       *hpack.Encoder
	streamID      uint32
}

// newHTTP2Client opens windows that no run fills. The preface leaves with the first request.
func newHTTP2Client(conn io.Writer) *http2Client {
	c := &http2Client{conn: conn, streamID: 1}
	c.framer, c.encoder = http2.NewFramer(&c.output, nil), hpack.NewEncoder(&c.block)
	c.output.WriteString(http2.ClientPreface)
	c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 6 << 20})
	c.framer.WriteWindowUpdate(0, 15<<20)
	return c
}

func (c *http2Client) post(path, contentType string, body []byte) {
	c.block.Reset()
	for _, field := range append([][2]string{
		{":method", "POST"}, {":scheme", "https"}, {":authority", *endpoint}, {":path", path},
		{"content-type", contentType}, {"connect-protocol-version", "1"},
	}, browserFields...) {
		c.encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
	}
	c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: c.streamID, BlockFragment: c.block.Bytes(), EndHeaders: true})
	c.framer.WriteData(c.streamID, true, body)
	c.streamID += 2
	must(c.output.WriteTo(c.conn))
}

// openEvents has one watcher for all prefixes, since an EventSource cannot have more.
func openEvents(conn io.Writer, input *scanner) {
	request(conn, "GET /kv?prefix=app/&watch", "\r\n")
	input.skipPast([]byte("event: synced"))
}

func request(conn io.Writer, line, rest string) {
	head := fmt.Sprintf("%s HTTP/1.1\r\nHost: %s\r\n", line, *endpoint)
	for _, field := range browserFields {
		head += field[0] + ": " + field[1] + "\r\n"
	}
	must(io.WriteString(conn, head+rest))
}

func post(conn io.Writer, path, contentType, body string) {
	request(conn, "POST "+path, fmt.Sprintf("Content-Type: %s\r\nContent-Length: %d\r\n\r\n%s", contentType, len(body), body))
}

func upgrade(conn io.Writer, input *scanner, path, fields string) {
	request(conn, "GET "+path, fields+"Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"+
		"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
	input.skipPast([]byte("\r\n\r\n"))
}

// sendMessages masks with zeros.
func sendMessages(conn io.Writer, opcode byte, messages ...string) {
	var frames []byte
	for _, message := range messages {
		if len(message) < 126 {
			frames = append(frames, 0x80|opcode, 0x80|byte(len(message)))
		} else {
			frames = binary.BigEndian.AppendUint16(append(frames, 0x80|opcode, 0x80|126), uint16(len(message)))
		}
		frames = append(append(frames, 0, 0, 0, 0), message...)
	}
	must(conn.Write(frames))
}

func jsonCreates() (creates []string) {
	for i := range *watchers {
		key, end := inBase64([]byte(prefix(i))), inBase64([]byte(clientv3.GetPrefixRangeEnd(prefix(i))))
		creates = append(creates, fmt.Sprintf(`{"create_request":{"key":%q,"range_end":%q}}`, key, end))
	}
	return creates
}

func envelopedCreates() string {
	var message []byte
	for i := range *watchers {
		end := clientv3.GetPrefixRangeEnd(prefix(i))
		create := &etcdserverpb.WatchCreateRequest{Key: []byte(prefix(i)), RangeEnd: []byte(end), WatchId: int64(i + 1)}
		message = appendCreate(message, create)
	}
	return string(enveloped(message))
}

func appendCreate(message []byte, create *etcdserverpb.WatchCreateRequest) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, createsField, protowire.BytesType), must(proto.Marshal(create)))
}

func enveloped(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

func awaitJSONCreates(input *scanner) {
	for range *watchers {
		input.skipPast([]byte(`"created":`))
	}
}

func awaitBinaryCreates(input *scanner) {
	input.skipPast(createdFields(*watchers))
}

// createdFields returns the fields watch_id and created of the response that confirms a watcher.
func createdFields(watchID int) []byte { return []byte{0x10, byte(watchID), 0x18, 1} }
