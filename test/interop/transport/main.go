// Transport sends what a well-behaved client never does (bytes that are no protobuf, unknown methods, wrong content types,
// broken framing, oversize messages, headers that HTTP/2 or gRPC forbid) to etcd and to the server under test, and
// compares status codes, texts and HTTP/2 errors.
package main

import (
	"flag"
	"fmt"
	"os"
)

// byDesign holds the cases in which the servers differ on purpose, with the response that the subject must give. etcd is
// not asked: in some of them its response depends on whether grpc-go has read the frame in question by then.
var byDesign = map[string]string{
	// grpc-go does not respond before the client gives up.
	"no message and the end with the headers": `[:status 200; content-type application/grpc; grpc-status 2; grpc-message "EOF"], end`,

	// etcd closes the connection without the GOAWAY that RFC 9113 section 5.4.1 asks for.
	"WINDOW_UPDATE of zero on the connection": "GOAWAY PROTOCOL_ERROR, connection closed",
	"a frame beyond the maximum size":         "GOAWAY FRAME_SIZE_ERROR, connection closed",
	"a header block that is no HPACK":         "GOAWAY COMPRESSION_ERROR, connection closed",

	// RFC 9113 section 8.3.1 makes these malformed requests, a stream error; grpc-go responds to them.
	"an empty path": "RST_STREAM 1 PROTOCOL_ERROR",
	"no :path":      "RST_STREAM 1 PROTOCOL_ERROR",
	"no :method":    "RST_STREAM 1 PROTOCOL_ERROR",
	"no :scheme":    "RST_STREAM 1 PROTOCOL_ERROR",

	// HTTP/2 requests that are not gRPC go to the HTTP router: Connect, gRPC-Web, the gateway.
	"no content-type":         "[:status 415; content-type text/plain; charset=utf-8], end, with a message",
	"content-type text/plain": "[:status 415; content-type text/plain; charset=utf-8], end, with a message",

	// etcd 3.7.1 and earlier releases of Keelson serve it, and RFC 9113 section 8.3.1 does not require the field.
	"no :authority": "[:status 200; content-type application/grpc], [grpc-status 0], end, with a message",

	// RFC 9113 section 8.1 lets a request end with trailers; grpc-go closes the connection.
	"trailers from the client": "[:status 200; content-type application/grpc], [grpc-status 0], end, with a message",
	// RFC 9113 section 5.1 makes this a connection error; grpc-go ignores it.
	"DATA on a stream that was never opened": "GOAWAY PROTOCOL_ERROR, connection closed",
}

func main() {
	reference := flag.String("reference", "", "host:port of etcd")
	subject := flag.String("subject", "", "host:port of the server under test")
	verbose := flag.Bool("verbose", false, "prints every case and its answer")
	flag.Parse()
	if *reference == "" || *subject == "" {
		fmt.Fprintln(os.Stderr, "transport: --reference and --subject are required")
		os.Exit(2)
	}
	cases := append(frameCases(), garbageCases()...)
	differences := 0
	for _, c := range cases {
		expected, isByDesign := byDesign[c.name]
		source := "design: "
		if !isByDesign {
			expected, source = c.run(*reference), "etcd:   "
		}
		if *verbose {
			fmt.Printf("%-60s %s\n", c.name, expected)
		}
		if actual := c.run(*subject); actual != expected {
			differences++
			fmt.Printf("DIFFERENCE %s\n  %s %s\n  subject: %s\n", c.name, source, expected, actual)
		}
	}
	fmt.Printf("%d cases, %d differences, %d by design\n", len(cases), differences, len(byDesign))
	if differences > 0 {
		os.Exit(1)
	}
}

// testCase describes one exchange; run returns everything about the response that must be the same, as text.
type testCase struct {
	name string
	run  func(endpoint string) string
}
