// Follows a watch with a Go library for Server-Sent Events, and prints each event's name and data.
//
//	sse LIBRARY URL [EVENT_SIZE_MAX]
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"strconv"

	r3labs "github.com/r3labs/sse/v2"
	gosse "github.com/tmaxmax/go-sse"
)

func main() {
	follow := map[string]func(string, int) error{"r3labs/sse": withR3labs, "go-sse": withGoSSE}[os.Args[1]]
	sizeMax := 0
	if len(os.Args) > 3 {
		sizeMax, _ = strconv.Atoi(os.Args[3])
	}
	log.Fatal("the library has stopped: ", follow(os.Args[2], sizeMax))
}

func withR3labs(url string, sizeMax int) error {
	client := r3labs.NewClient(url)
	if sizeMax > 0 {
		client = r3labs.NewClient(url, r3labs.ClientMaxBufferSize(sizeMax))
	}
	return client.Subscribe("messages", func(event *r3labs.Event) { fmt.Printf("event:%s %s\n", event.Event, event.Data) })
}

func withGoSSE(url string, sizeMax int) error {
	request, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	connection := gosse.NewConnection(request)
	if sizeMax > 0 {
		connection.Buffer(nil, sizeMax)
	}
	connection.SubscribeToAll(func(event gosse.Event) { fmt.Printf("event:%s %s\n", event.Type, event.Data) })
	return connection.Connect()
}
