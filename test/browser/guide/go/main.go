// Follows a prefix with Observe, through the logIn of docs/languages.md, and prints each synced state.
package main

import (
	"context"
	"encoding/json"
	"log"
	"maps"
	"math/rand/v2"
	"os"
	"time"

	"connectrpc.com/connect/v2"
	keelsonv1 "example.com/app/gen/keelson/v1"
	"example.com/app/gen/keelson/v1/keelsonv1connect"
	"example.com/app/gen/mvccpb"
)

func follow(ctx context.Context, watch keelsonv1connect.WatchClient, prefix string, use func(map[string]string)) error {
	keys, position := map[string]string{}, ""
	for ; ctx.Err() == nil; time.Sleep(time.Second + rand.N(time.Second)) {
		stream, err := watch.Observe(ctx, &keelsonv1.ObserveRequest{Prefix: []byte(prefix), Position: position})
		for err == nil {
			var update *keelsonv1.ObserveResponse
			if update, err = stream.Receive(); err != nil {
				stream.Close()
				break
			}
			if update.Reset_ {
				clear(keys)
			}
			for _, entry := range update.Entries {
				keys[string(entry.Key)] = string(entry.Value)
			}
			for _, event := range update.Events {
				keys[string(event.Kv.Key)] = string(event.Kv.Value)
				if event.Type == mvccpb.Event_DELETE {
					delete(keys, string(event.Kv.Key))
				}
			}
			if position = update.Position; update.Synced {
				use(maps.Clone(keys))
			}
		}
		if code := connect.CodeOf(err); code == connect.CodeUnauthenticated || code == connect.CodePermissionDenied {
			return err
		}
		log.Print("reconnecting: ", err)
	}
	return ctx.Err()
}

func main() {
	ctx, client, err := logIn("ann", os.Getenv("PASSWORD"))
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(follow(ctx, keelsonv1connect.NewWatchClient(client), "app/", func(keys map[string]string) {
		json.NewEncoder(os.Stdout).Encode(keys)
	}))
}
