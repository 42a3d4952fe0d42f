// Judge checks a history that a load has recorded on a real cluster. test/interop/history defines the format.
//
//	judge FILE
//
// It prints its verdict as one line of JSON, and draws a key that is not linearizable into FILE.html. It checks:
//
//   - fields: no response lacks a revision or a version;
//   - order: revisions follow real time, and each belongs to one write;
//   - writes: each change of a key is one request, applied once, and no response lacks an earlier change;
//   - linearizability: Porcupine finds an order of each key's calls that explains their values, versions and conditions;
//   - watches: each has every change below its prefix, once and in order, and all agree;
//   - leases and locks: none ends early or outlives its end, and a lock has one owner at a time.
//
// Porcupine checks each key by itself. That suffices, because the revisions give all keys one order, and the check of order
// compares that order with real time. If a key's history is too long for Porcupine, the verdict is inconclusive about
// that key's linearizability. All other checks always run.
//
// The judge does not know when the cluster had to be available, so a failed call is never a violation here.
//
// Files in reading order: main, verdict, index, fields, order, writes, model, linearizability, watches, leases.
// judge_test.go has a bad history for each check.
package main

import (
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"time"

	"keelson.test/interop/history"
)

// Porcupine keeps a set of all calls for each step, so its memory grows with the square of a key's calls. Its time
// grows with the writes in doubt that no response or watch has shown.
var defaultLimits = limits{stepsPerKey: 30_000, unseenPerKey: 200, time: time.Minute}

type limits struct {
	stepsPerKey, unseenPerKey int
	// time is for one key. The search is short for any history that is not too long, so exceeding this is a violation.
	time time.Duration
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: judge FILE")
	}
	file, err := os.Open(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	records, err := read(file)
	if err != nil {
		log.Fatalf("cannot read %s: %v", os.Args[1], err)
	}
	if err := json.NewEncoder(os.Stdout).Encode(judge(records, defaultLimits, os.Args[1]+".html")); err != nil {
		log.Fatal(err)
	}
}

// read refuses an unknown field, because a misspelled one would silently disable a check.
func read(input io.Reader) (records []history.Record, err error) {
	decoder := json.NewDecoder(input)
	decoder.DisallowUnknownFields()
	for {
		var record history.Record
		if err := decoder.Decode(&record); errors.Is(err, io.EOF) {
			return records, nil
		} else if err != nil {
			return nil, err
		}
		records = append(records, record)
	}
}

func judge(records []history.Record, limits limits, picturePath string) *verdict {
	x := newIndex(records)
	x.checkFields(records)
	x.checkWatchOrder(records)
	x.addLeaseEnds()
	x.attributeChanges()
	x.checkOrder()
	x.checkSightings()
	x.checkWatchGaps()
	x.checkLeases()
	x.checkLocks()
	x.checkLinearizability(limits, picturePath)
	x.count()
	return &x.verdict
}
