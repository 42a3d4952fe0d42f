package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"
)

const (
	podPrefix   = "/registry/pods/"
	leasePrefix = "/registry/leases/"
	eventPrefix = "/registry/events/"

	leaseSize = 500
	eventSize = 2000
	// A value begins with the time for which its write was planned.
	stampSize = 8
	// Each block of a value has this many random bytes and then fixed text, so that it compresses about 4:1.
	blockRandomSize = 32
	blockText       = `","apiVersion":"v1","fieldsType":"FieldsV1","manager":"kubelet","operation":"Update","subresource":"status","uid":"`
)

func podKey(number int) string {
	return fmt.Sprintf("%snamespace-%03d/pod-%07d", podPrefix, number%500, number)
}

func leaseKey(number int) string {
	return fmt.Sprintf("%skube-node-lease/node-%05d", leasePrefix, number)
}

func eventKey(number int, created time.Time) string {
	return fmt.Sprintf("%snamespace-%03d/pod.%x", eventPrefix, number%500, created.UnixNano())
}

// newValue has between half and one and a half times the average size.
func newValue(averageSize int, planned time.Time) string {
	size := averageSize/2 + rand.IntN(averageSize+1)
	value := make([]byte, 0, size+blockRandomSize+len(blockText))
	value = binary.LittleEndian.AppendUint64(value, uint64(planned.UnixNano()))
	for len(value) < size {
		for range blockRandomSize / 8 {
			value = binary.LittleEndian.AppendUint64(value, rand.Uint64())
		}
		value = append(value, blockText...)
	}
	return string(value[:size])
}

func plannedTime(value []byte) time.Time {
	return time.Unix(0, int64(binary.LittleEndian.Uint64(value)))
}
