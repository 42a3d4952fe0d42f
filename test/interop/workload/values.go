package main

import (
	"bytes"
	"fmt"
	"math/rand"
	"regexp"
	"strconv"
)

// A value is a header and filler. The header has the stamp of the request that wrote it, and the number of its key.
const (
	headerFormat = "<%08x:%06x>"
	headerSize   = 17
	// What a revision of a key counts against the quota beside its value, rounded up.
	rowOverhead = 64
)

var (
	headerPattern = regexp.MustCompile(`<([0-9a-f]{8}):([0-9a-f]{6})>`)
	filler        = func() []byte {
		data := make([]byte, 2<<20)
		rand.New(rand.NewSource(1)).Read(data)
		return data
	}()
)

func fillerOf(stamp int64, k *key) []byte {
	return filler[(stamp*7919+int64(k.number)*104729)%(1<<20):][:k.size-headerSize]
}

func valueOf(stamp int64, k *key) string {
	return fmt.Sprintf(headerFormat, stamp, k.number) + string(fillerOf(stamp, k))
}

// stampOf returns 0 unless the value is, byte for byte, one that valueOf returns for this key.
func stampOf(value []byte, k *key) int64 {
	if len(value) != k.size {
		return 0
	}
	stamp, _ := strconv.ParseInt(string(value[1:9]), 16, 64)
	if stamp <= 0 || string(value[:headerSize]) != fmt.Sprintf(headerFormat, stamp, k.number) ||
		!bytes.Equal(value[headerSize:], fillerOf(stamp, k)) {
		return 0
	}
	return stamp
}
