package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log"
	"net"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

const (
	// Larger than any response, so that one read suffices.
	readSize = 32 << 10
	// Chromium's flow-control windows, and HTTP/2's default size of the HPACK table.
	streamWindow, connectionWindow, headerTableSize = 6 << 20, 15 << 20, 4096
)

type field struct{ name, value string }

type request struct {
	method, path string
	fields       []field
	body         []byte
}

func post(path, contentType string, body []byte) request {
	return request{"POST", path, []field{{"content-type", contentType}}, body}
}

func (r request) with(fields []field) request {
	r.fields = slices.Concat(r.fields, fields)
	return r
}

func (r request) withLength() request {
	if r.body == nil {
		return r
	}
	return r.with([]field{{"content-length", strconv.Itoa(len(r.body))}})
}

type response struct {
	status int
	isGzip bool
	etag   string
	body   []byte
}

func (r *response) reset() { *r = response{body: r.body[:0]} }

type connection interface {
	// prepare returns a function that sends the request in one write. Its response is valid until the next call.
	prepare(request) func() *response
}

type http1Connection struct {
	conn     net.Conn
	input    *bufio.Reader
	host     string
	response response
}

func newHTTP1Connection(conn net.Conn, address *url.URL) connection {
	return &http1Connection{conn: conn, input: bufio.NewReaderSize(conn, readSize), host: address.Host}
}

func (c *http1Connection) prepare(r request) func() *response {
	wire := fmt.Appendf(nil, "%s %s HTTP/1.1\r\nHost: %s\r\nConnection: keep-alive\r\n", r.method, r.path, c.host)
	for _, field := range r.withLength().fields {
		wire = fmt.Appendf(wire, "%s: %s\r\n", field.name, field.value)
	}
	wire = fmt.Appendf(wire, "\r\n%s", r.body)
	return func() *response {
		must(c.conn.Write(wire))
		c.readResponse()
		return &c.response
	}
}

func (c *http1Connection) readResponse() {
	c.response.reset()
	_, status, _ := bytes.Cut(c.readLine(), []byte(" "))
	status, _, _ = bytes.Cut(status, []byte(" "))
	c.response.status = must(strconv.Atoi(string(status)))
	size, isChunked := 0, false
	for line := c.readLine(); len(line) > 0; line = c.readLine() {
		name, value, _ := bytes.Cut(line, []byte(":"))
		switch value = bytes.TrimSpace(value); {
		case isNamed(name, "content-length"):
			size = must(strconv.Atoi(string(value)))
		case isNamed(name, "transfer-encoding"):
			isChunked = true
		case isNamed(name, "content-encoding"):
			c.response.isGzip = string(value) == "gzip"
		case isNamed(name, "etag"):
			c.response.etag = string(value)
		}
	}
	if isChunked {
		c.readChunks()
	} else {
		c.readBody(size)
	}
}

func (c *http1Connection) readChunks() {
	for {
		size := must(strconv.ParseUint(string(c.readLine()), 16, 31))
		if size == 0 {
			break
		}
		c.readBody(int(size))
		c.readLine()
	}
	// Skips the trailers.
	for len(c.readLine()) > 0 {
	}
}

func (c *http1Connection) readBody(size int) {
	start := len(c.response.body)
	c.response.body = slices.Grow(c.response.body, size)[:start+size]
	must(io.ReadFull(c.input, c.response.body[start:]))
}

func (c *http1Connection) readLine() []byte { return bytes.TrimSpace(must(c.input.ReadSlice('\n'))) }

func isNamed(name []byte, wanted string) bool {
	return len(name) == len(wanted) && bytes.EqualFold(name, []byte(wanted))
}

// http2Connection does not track the server's windows: it has one small request in flight. Its own control frames leave with
// the next request.
type http2Connection struct {
	conn          net.Conn
	address       *url.URL
	output, block bytes.Buffer
	framer        *http2.Framer
	encoder       *hpack.Encoder
	decoder       *hpack.Decoder
	streamID      uint32
	// Bytes received since the last WINDOW_UPDATE.
	receivedSize uint32
	response     response
}

func newHTTP2Connection(conn net.Conn, address *url.URL) connection {
	c := &http2Connection{conn: conn, address: address, streamID: 1}
	c.framer = http2.NewFramer(&c.output, bufio.NewReaderSize(conn, readSize))
	c.framer.SetReuseFrames()
	c.encoder, c.decoder = hpack.NewEncoder(&c.block), hpack.NewDecoder(headerTableSize, c.onField)
	c.output.WriteString(http2.ClientPreface)
	check(c.framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow}))
	check(c.framer.WriteWindowUpdate(0, connectionWindow))
	return c
}

func (c *http2Connection) prepare(r request) func() *response {
	pseudo := []field{{":method", r.method}, {":authority", c.address.Host}, {":scheme", c.address.Scheme}, {":path", r.path}}
	fields := append(pseudo, r.withLength().fields...)
	encode := func() []byte {
		c.block.Reset()
		for _, field := range fields {
			check(c.encoder.WriteField(hpack.HeaderField{Name: field.name, Value: field.value}))
		}
		return bytes.Clone(c.block.Bytes())
	}
	// The first block adds the fields to the HPACK table. All later ones are equal, and refer to it.
	block, later := encode(), encode()
	return func() *response {
		headers := http2.HeadersFrameParam{StreamID: c.streamID, BlockFragment: block, EndHeaders: true, EndStream: r.body == nil}
		check(c.framer.WriteHeaders(headers))
		if r.body != nil {
			check(c.framer.WriteData(c.streamID, true, r.body))
		}
		must(c.output.WriteTo(c.conn))
		c.response.reset()
		for isEnd := false; !isEnd; {
			isEnd = c.readFrame()
		}
		block, c.streamID = later, c.streamID+2
		return &c.response
	}
}

func (c *http2Connection) readFrame() (isEnd bool) {
	switch frame := must(c.framer.ReadFrame()).(type) {
	case *http2.HeadersFrame:
		must(c.decoder.Write(frame.HeaderBlockFragment()))
		check(c.decoder.Close())
		return frame.StreamEnded()
	case *http2.DataFrame:
		c.response.body = append(c.response.body, frame.Data()...)
		if c.receivedSize += frame.Length; c.receivedSize > connectionWindow/2 {
			check(c.framer.WriteWindowUpdate(0, c.receivedSize))
			c.receivedSize = 0
		}
		return frame.StreamEnded()
	case *http2.SettingsFrame:
		if !frame.IsAck() {
			check(c.framer.WriteSettingsAck())
		}
	case *http2.PingFrame:
		check(c.framer.WritePing(true, frame.Data))
	case *http2.RSTStreamFrame:
		// A server may reset a stream after its complete response (RFC 9113, section 8.1).
		if frame.StreamID == c.streamID {
			log.Fatalf("the server reset a stream: %v", frame.ErrCode)
		}
	case *http2.GoAwayFrame:
		log.Fatalf("the server closes the connection: %v %s", frame.ErrCode, frame.DebugData())
	}
	return false
}

func (c *http2Connection) onField(field hpack.HeaderField) {
	switch field.Name {
	case ":status":
		c.response.status = must(strconv.Atoi(field.Value))
	case "content-encoding":
		c.response.isGzip = field.Value == "gzip"
	case "etag":
		c.response.etag = field.Value
	}
}
