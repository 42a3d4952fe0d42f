package main

import (
	"context"
	"fmt"
	"time"
)

const newcomerPause = 20 * time.Millisecond

// comeAnew connects, makes one request and leaves, over and over, to one member after the other. None may fail:
// nothing that happens while newcomers are there may turn one away.
func (r *run) comeAnew(endpoints []string) {
	for turn := 0; r.sleep(newcomerPause); turn++ {
		endpoint := endpoints[turn%len(endpoints)]
		if err := visit(endpoint); err != nil {
			r.fail("a newcomer at %s: %v", endpoint, err)
		}
		r.update(func(report *report) { report.Newcomers++ })
	}
}

func visit(endpoint string) error {
	client, err := newClient("", endpoint)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err = client.Get(ctx, "none"); err != nil {
		return fmt.Errorf("get: %w", err)
	}
	return nil
}
