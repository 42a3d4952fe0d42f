package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// roundTimeout limits one round of requests to all members.
const roundTimeout = 5 * time.Second

// description is what all members must have in common.
type description struct {
	hash      uint32
	compacted int64
	members   string
}

func compareCommand(arguments []string) error {
	flags := flag.NewFlagSet("compare", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "the members")
	timeout := flags.Duration("timeout", 20*time.Second, "how long to wait for all to agree")
	_ = flags.Parse(arguments)
	deadline := time.Now().Add(*timeout)
	clients := map[string]*clientv3.Client{}
	for _, endpoint := range strings.Split(*endpoints, ",") {
		client, err := newClient("", endpoint)
		if err != nil {
			return err
		}
		defer client.Close()
		clients[endpoint] = client
	}
	for {
		revision, descriptions, err := describeAll(strings.Split(*endpoints, ","), clients)
		if err == nil {
			if err = compare(descriptions); err == nil {
				first := descriptions[strings.Split(*endpoints, ",")[0]]
				fmt.Printf("hash %08x at revision %d, compacted %d, members %s\n", first.hash, revision, first.compacted, first.members)
				return nil
			}
			// Two hashes of one revision over one compaction never become equal.
			if strings.HasPrefix(err.Error(), "hash") {
				return fmt.Errorf("at revision %d: %w", revision, err)
			}
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("not equal after %s: %w", *timeout, err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// describeAll asks all members at the same time. One after the other, they would be compacted differently under load.
func describeAll(endpoints []string, clients map[string]*clientv3.Client) (int64, map[string]description, error) {
	ctx, cancel := context.WithTimeout(context.Background(), roundTimeout)
	defer cancel()
	revisions := make([]int64, len(endpoints))
	err := forAll(endpoints, func(i int) error {
		// Linearizable, so that a member that has just returned catches up first.
		response, err := clients[endpoints[i]].Get(ctx, "none")
		if err == nil {
			revisions[i] = response.Header.Revision
		}
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	head := slices.Max(revisions)
	found := make([]description, len(endpoints))
	err = forAll(endpoints, func(i int) (err error) {
		found[i], err = describe(ctx, endpoints[i], clients[endpoints[i]], head)
		return err
	})
	descriptions := map[string]description{}
	for i, endpoint := range endpoints {
		descriptions[endpoint] = found[i]
	}
	return head, descriptions, err
}

func forAll(endpoints []string, call func(i int) error) error {
	failures := make([]error, len(endpoints))
	var calls sync.WaitGroup
	for i, endpoint := range endpoints {
		calls.Go(func() {
			if err := call(i); err != nil {
				failures[i] = fmt.Errorf("%s: %w", endpoint, err)
			}
		})
	}
	calls.Wait()
	return errors.Join(failures...)
}

func describe(ctx context.Context, endpoint string, client *clientv3.Client, revision int64) (description, error) {
	// Linearizable, so that this member has applied the revision.
	if _, err := client.Get(ctx, "none"); err != nil {
		return description{}, err
	}
	hash, err := client.HashKV(ctx, endpoint, revision)
	if err != nil {
		return description{}, err
	}
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return description{}, err
	}
	status, err := client.Status(ctx, endpoint)
	if err != nil {
		return description{}, err
	}
	if len(status.Errors) > 0 {
		return description{}, fmt.Errorf("has errors: %v", status.Errors)
	}
	lines := []string{}
	for _, m := range list.Members {
		lines = append(lines, fmt.Sprintf("%x %s %v %v learner=%t", m.ID, m.Name, m.PeerURLs, m.ClientURLs, m.IsLearner))
	}
	sort.Strings(lines)
	return description{hash: hash.Hash, compacted: hash.CompactRevision, members: strings.Join(lines, "; ")}, nil
}

// compare tells the first difference. Compactions and lists of members may be on their way; hashes may not differ.
func compare(descriptions map[string]description) error {
	endpoints := []string{}
	for endpoint := range descriptions {
		endpoints = append(endpoints, endpoint)
	}
	sort.Strings(endpoints)
	one := descriptions[endpoints[0]]
	for _, endpoint := range endpoints[1:] {
		other := descriptions[endpoint]
		switch {
		case one.compacted != other.compacted:
			return fmt.Errorf("compacted up to %d at %s, %d at %s", one.compacted, endpoints[0], other.compacted, endpoint)
		case one.members != other.members:
			return fmt.Errorf("members at %s: %s\nmembers at %s: %s", endpoints[0], one.members, endpoint, other.members)
		case one.hash != other.hash:
			return fmt.Errorf("hash %08x at %s, %08x at %s", one.hash, endpoints[0], other.hash, endpoint)
		}
	}
	return nil
}
