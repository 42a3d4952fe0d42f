// Shows which requests the server of net/http finds in the bytes of a connection: nethttp FILE.
//
// FILE is a JSON array of inputs. The output is an array with the requests of each, as SeenRequest in
// test/transport/http1/comparison.ts has them. In every string, a character stands for one byte.
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
)

type request struct {
	Method string      `json:"method"`
	Target string      `json:"target"`
	Fields [][2]string `json:"fields"`
	Body   string      `json:"body"`
	State  string      `json:"state"`
}

// connection reads a fixed input and drops its output.
type connection struct {
	net.Conn
	input  *bytes.Reader
	onDone func()
}

func (c *connection) Read(p []byte) (int, error)  { return c.input.Read(p) }
func (c *connection) Write(p []byte) (int, error) { return len(p), nil }
func (c *connection) Close() error                { c.onDone(); return nil }

type listener chan net.Conn

func (l listener) Accept() (net.Conn, error) { return <-l, nil }
func (l listener) Close() error              { return nil }
func (l listener) Addr() net.Addr            { return &net.UnixAddr{} }

func main() {
	var inputs []string
	file, err := os.ReadFile(os.Args[1])
	if err == nil {
		err = json.Unmarshal(file, &inputs)
	}
	if err != nil {
		log.Fatal(err)
	}

	var seen []request
	connections := make(listener)
	handler := func(_ http.ResponseWriter, r *http.Request) { seen = append(seen, describe(r)) }
	go (&http.Server{Handler: http.HandlerFunc(handler), DisableGeneralOptionsHandler: true}).Serve(connections)

	results := [][]request{}
	for _, input := range inputs {
		seen = []request{}
		done := make(chan struct{})
		// The pipe only supplies addresses and deadlines.
		pipe, _ := net.Pipe()
		connections <- &connection{pipe, bytes.NewReader(bytesOf(input)), sync.OnceFunc(func() { close(done) })}
		<-done
		results = append(results, seen)
	}
	if err := json.NewEncoder(os.Stdout).Encode(results); err != nil {
		log.Fatal(err)
	}
}

func describe(r *http.Request) request {
	fields := [][2]string{}
	for name, values := range r.Header {
		for _, value := range values {
			fields = append(fields, [2]string{textOf(name), textOf(value)})
		}
	}
	body, err := io.ReadAll(r.Body)
	state := "complete"
	if errors.Is(err, io.ErrUnexpectedEOF) {
		state = "open"
	} else if err != nil {
		state = "refused"
	}
	return request{r.Method, textOf(r.RequestURI), fields, textOf(string(body)), state}
}

func bytesOf(text string) (raw []byte) {
	for _, character := range text {
		raw = append(raw, byte(character))
	}
	return raw
}

func textOf(raw string) string {
	characters := make([]rune, len(raw))
	for i := range characters {
		characters[i] = rune(raw[i])
	}
	return string(characters)
}
