package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// listsCommand uses one connection of etcd's client as Kubernetes does: several callers list a prefix in a loop, while another
// puts a key and waits for its event. It reports the time from each put to its event, and the number of lists as "extra".
func listsCommand(arguments []string) (result, error) {
	flags, endpoint := newFlags("lists")
	listers := flags.Int("clients", 10, "callers that list")
	keys := flags.Int("keys", 1000, "keys of a list")
	valueSize := flags.Int("val-size", 5000, "bytes of a value")
	duration := flags.Duration("duration", 10*time.Second, "how long to go on")
	_ = flags.Parse(arguments)

	client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}})
	if err != nil {
		return result{}, err
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	value := string(make([]byte, *valueSize))
	fill := repeat(10, *keys, 0, func(i int) error {
		_, err := client.Put(ctx, fmt.Sprintf("listed/%06d", i), value)
		return err
	})
	if fill.Errors > 0 {
		return fill, nil
	}
	events := client.Watch(ctx, "beside", clientv3.WithCreatedNotify())
	<-events

	var listing sync.WaitGroup
	var listed result
	listing.Go(func() {
		listed = repeat(*listers, 0, *duration, func(int) error {
			_, err := client.Get(ctx, "listed/", clientv3.WithPrefix())
			return err
		})
	})
	var latencies []time.Duration
	began := time.Now()
	for ; time.Since(began) < *duration; time.Sleep(10 * time.Millisecond) {
		start := time.Now()
		if _, err := client.Put(ctx, "beside", ""); err != nil {
			return result{}, err
		}
		if response := <-events; len(response.Events) != 1 {
			return result{}, errors.Join(errors.New("a put had no event"), response.Err())
		}
		latencies = append(latencies, time.Since(start))
	}
	listing.Wait()
	r := summarize(latencies, time.Since(began), listed.Errors)
	r.Extra, r.FirstError = listed.Count, listed.FirstError
	return r, nil
}
