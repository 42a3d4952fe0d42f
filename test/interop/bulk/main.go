// Command bulk is the load of the benchmark rows bulk*: large operations on one member (Linux only).
//
//	echo load list hash | bulk -port 2379 -pid PID -keys 100000
//
// It prints "ready" once it is connected. It then runs each operation that its standard input names, and prints the wall time and
// the member's CPU time as a line of JSON, in milliseconds. It ends with an error at the first failed call or wrong count.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"os"
	"syscall"
	"time"
	"unsafe"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

var (
	port     = flag.Int("port", 2379, "the member's client port on loopback")
	pid      = flag.Int("pid", 0, "the member's process")
	keyCount = flag.Int("keys", 100_000, "number of keys")

	ctx  = context.Background()
	conn *grpc.ClientConn
	kv   pb.KVClient
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if *pid < 1 || *keyCount < 1 {
		log.Fatal("-pid and -keys must be positive; see -help")
	}
	conn = must(grpc.NewClient(fmt.Sprint("127.0.0.1:", *port), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32))))
	kv = pb.NewKVClient(conn)
	count(&pb.RangeRequest{Key: first})
	fmt.Println("ready")

	names := bufio.NewScanner(os.Stdin)
	for names.Split(bufio.ScanWords); names.Scan(); {
		operation, isKnown := operations[names.Text()]
		if !isKnown {
			log.Fatalf("unknown operation %q", names.Text())
		}
		cpuBefore, start := cpuTime(), time.Now()
		operation()
		fmt.Printf("{\"wall\":%f,\"cpu\":%f}\n", 1000*time.Since(start).Seconds(), 1000*(cpuTime()-cpuBefore).Seconds())
	}
}

// cpuTime reads the member's CPU clock, as clock_getcpuclockid(3) names it. The ticks of /proc are longer than some operations.
func cpuTime() time.Duration {
	var used syscall.Timespec
	clock := ^*pid<<3 | 2
	if _, _, errno := syscall.Syscall(syscall.SYS_CLOCK_GETTIME, uintptr(clock), uintptr(unsafe.Pointer(&used)), 0); errno != 0 {
		log.Fatalf("cannot read the CPU time of process %d: %v", *pid, errno)
	}
	return time.Duration(used.Nano())
}

func expect(got, want int) {
	if got != want {
		log.Fatalf("got %d results, expected %d", got, want)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](result T, err error) T {
	check(err)
	return result
}
