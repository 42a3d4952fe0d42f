package main

import (
	"bytes"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
)

const (
	valueSize   = 256
	listedCount = 20
	listPrefix  = "protocols/read/"
)

type keyValue struct{ key, value string }

// call is a put of its one entry, or a read that must return its entries.
type call struct {
	entries []keyValue
	isPut   bool
	// Set for a list.
	prefix string
}

var listed = listedEntries()

// calls gives the call that a connection repeats, by the connection's number.
var calls = map[string]func(number int) call{
	"get":  func(number int) call { return call{entries: listed[number%listedCount:][:1]} },
	"list": func(int) call { return call{entries: listed, prefix: listPrefix} },
	"put": func(number int) call {
		return call{entries: []keyValue{newEntry("protocols/written/", number)}, isPut: true}
	},
}

func listedEntries() (entries []keyValue) {
	for number := range listedCount {
		entries = append(entries, newEntry(listPrefix, number))
	}
	return entries
}

// newEntry's value resembles a configuration file. One repeated byte would make the compression of a list too cheap.
func newEntry(prefix string, number int) keyValue {
	random := rand.New(rand.NewPCG(uint64(number), 0))
	var value []byte
	for line := 0; len(value) < valueSize; line++ {
		value = fmt.Appendf(value, "upstream.%d.address = 10.0.%d.%d:8080\n", line, random.IntN(256), random.IntN(256))
	}
	return keyValue{fmt.Sprintf("%s%02d", prefix, number), string(value[:valueSize])}
}

// newVerifier returns a function that checks each response of one connection. Nothing is written during a run of reads, so
// their responses repeat, and only one that differs from the previous one is decoded.
func newVerifier(protocol protocol, call call) func(*response) {
	var verified []byte
	var revision int64
	return func(response *response) {
		if response.status/100 != 2 {
			log.Fatalf("the call failed: %v", response)
		}
		if !call.isPut && verified != nil && bytes.Equal(response.body, verified) {
			return
		}
		result, err := protocol.decode(call, response)
		switch {
		case err != nil:
			log.Fatalf("cannot decode a response: %v: %v", err, response)
		case call.isPut && result.revision <= revision:
			log.Fatalf("a put did not advance revision %d: %v", revision, response)
		case !call.isPut && !slices.Equal(result.entries, call.entries):
			log.Fatalf("a read returned %q instead of %q", result.entries, call.entries)
		}
		verified, revision = append(verified[:0], response.body...), result.revision
	}
}
