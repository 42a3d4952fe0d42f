package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// These values equal those in test/interop/clients/application.ts.
const (
	applicationTTL      = 15
	applicationDeadline = 2 * time.Second
	applicationPause    = 100 * time.Millisecond
)

func report(what string) {
	fmt.Println(time.Now().UnixMilli(), what)
}

// application registers itself, leads an election, increments a counter and watches it, until it is killed. It prints a
// line with the time for each thing that happens.
func application(c *clientv3.Client, name string) {
	background := context.Background()
	go hold(c, "registered", func(session *concurrency.Session) error {
		_, err := c.Put(session.Ctx(), name+"/service", "here", clientv3.WithLease(session.Lease()))
		return err
	})
	go hold(c, "leading", func(session *concurrency.Session) error {
		return concurrency.NewElection(session, name+"/election").Campaign(session.Ctx(), "me")
	})
	go func() {
		for next := int64(1); ; time.Sleep(applicationPause) {
			for response := range c.Watch(clientv3.WithRequireLeader(background), name+"/counter", clientv3.WithRev(next)) {
				for _, event := range response.Events {
					next = event.Kv.ModRevision + 1
					report("saw " + string(event.Kv.Value))
				}
			}
		}
	}()
	for ; ; time.Sleep(applicationPause) {
		ctx, cancel := context.WithTimeout(background, applicationDeadline)
		_, err := concurrency.NewSTM(c, func(stm concurrency.STM) error {
			count, _ := strconv.Atoi(stm.Get(name + "/counter"))
			stm.Put(name+"/counter", strconv.Itoa(count+1))
			return nil
		}, concurrency.WithAbortContext(ctx))
		cancel()
		if err == nil {
			report("counted")
		}
	}
}

// hold acquires a resource with a session, and acquires it again with a new session whenever the old one is lost.
func hold(c *clientv3.Client, state string, take func(*concurrency.Session) error) {
	for ; ; time.Sleep(applicationPause) {
		session, err := concurrency.NewSession(c, concurrency.WithTTL(applicationTTL))
		if err != nil {
			continue
		}
		if take(session) == nil {
			report(state)
			<-session.Done()
			report("lost")
		}
		session.Close()
	}
}
