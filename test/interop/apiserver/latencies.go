package main

import (
	"slices"
	"sync"
	"time"
)

type latencies struct {
	mutex   sync.Mutex
	samples []time.Duration
}

// summary has latencies in milliseconds, and none if there was no sample.
type summary struct {
	Count int     `json:"count"`
	P50   float64 `json:"p50,omitempty"`
	P99   float64 `json:"p99,omitempty"`
	Max   float64 `json:"max,omitempty"`
}

// add records the time from since until now.
func (l *latencies) add(since time.Time) {
	took := time.Since(since)
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.samples = append(l.samples, took)
}

func (l *latencies) summary() summary {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	count := len(l.samples)
	if count == 0 {
		return summary{}
	}
	slices.Sort(l.samples)
	at := func(quantile float64) float64 {
		return l.samples[min(count-1, int(quantile*float64(count)))].Seconds() * 1000
	}
	return summary{Count: count, P50: at(0.5), P99: at(0.99), Max: at(1)}
}
