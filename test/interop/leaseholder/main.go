// Leaseholder is the application of cases/degraded_clients.ts for etcd's Go client. That file describes its output.
//
//	leaseholder URLS MEMBER_ID TTL CERTIFICATES
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	urls, member, ttl, folder := os.Args[1], os.Args[2], must(strconv.ParseInt(os.Args[3], 10, 64)), os.Args[4]
	config := clientv3.Config{Endpoints: strings.Split(urls, ",")}
	if strings.HasPrefix(urls, "https") {
		files := transport.TLSInfo{TrustedCAFile: folder + "/ca.crt", CertFile: folder + "/client.crt", KeyFile: folder + "/client.key"}
		config.TLS = must(files.ClientConfig())
	}
	client := must(clientv3.New(config))

	// The client chooses the member of a keep-alive stream, so streams are opened until one is at the given member.
	for {
		leases := clientv3.NewLease(client)
		id := must(leases.Grant(context.Background(), ttl)).ID
		renewals := must(leases.KeepAlive(context.Background(), id))
		if fmt.Sprint((<-renewals).MemberId) == member {
			fmt.Println("lease", id)
			go func() {
				for range renewals {
				}
				fmt.Println("lost")
			}()
			break
		}
		leases.Close()
	}

	for ; ; time.Sleep(100 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		if _, err := client.Put(ctx, "go", ""); err != nil {
			fmt.Println("failed", time.Now().UnixMilli(), err)
		} else {
			fmt.Println("served", time.Now().UnixMilli())
		}
		cancel()
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
