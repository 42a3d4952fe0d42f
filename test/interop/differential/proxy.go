package main

import (
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// cacheableCount is how many serializable reads the generator keeps to repeat them.
const cacheableCount = 16

// cacheTTL is how long the proxy serves a response without asking the member again.
const cacheTTL = 2 * time.Second

// startProxy starts the proxy once: it outlasts the restarts of the member behind it.
func (p *pair) startProxy() error {
	if p.proxy.process != nil {
		return nil
	}
	return p.proxy.run("--endpoints", p.servers[SUBJECT].endpoint, "--listen-addr", p.proxy.endpoint,
		// By default, as in etcd, a proxy lists itself as the only member, and refuses large requests itself.
		"--advertise-client-url=", "--max-send-bytes=4194304")
}

// repeatedForProxy often replaces a read by an earlier serializable one. Random reads would hardly ever hit the proxy's cache.
func (g *generator) repeatedForProxy(q *pb.RangeRequest) *pb.RangeRequest {
	if g.options.proxy == "" {
		return q
	}
	if len(g.cacheable) > 0 && g.flip(2) {
		return proto.CloneOf(pick(g.random, g.cacheable))
	}
	if q.Serializable && g.flip(4) {
		g.cacheable = append(g.cacheable[max(0, len(g.cacheable)+1-cacheableCount):], proto.CloneOf(q))
	}
	return q
}

// allowForProxy changes the subject's response where a proxy differs on purpose (docs/differences.md). With
// allowCachedAccess, this is the whole list:
//
//   - A cached response to a serializable read has the header of its time, and does not reflect a lease revoked since.
//   - The response to a watcher's cancellation has the last header that the proxy has seen.
func (e *executor) allowForProxy(request proto.Message, answers [2]answer) {
	if e.options.proxy == "" {
		return
	}
	switch expected := answers[REFERENCE].message.(type) {
	case *pb.LeaseRevokeResponse:
		e.revoked.Store(expected.Header.Revision)
	case *pb.RangeResponse:
		got, ok := answers[SUBJECT].message.(*pb.RangeResponse)
		if !ok || !request.(*pb.RangeRequest).Serializable || got.GetHeader().GetRevision() > expected.Header.Revision {
			return
		}
		if got.GetHeader().GetRevision() < e.revoked.Load() {
			got.Kvs, got.Count, got.More = expected.Kvs, expected.Count, expected.More
		}
		got.Header = expected.Header
	case *pb.WatchResponse:
		got, ok := answers[SUBJECT].message.(*pb.WatchResponse)
		if ok && !got.Created && got.Header != nil && got.Header.Revision < expected.Header.Revision {
			got.Header.Revision = expected.Header.Revision
		}
	}
}

// grantedRead is a read that both servers have served for a token.
type grantedRead struct {
	token   any
	request string
}

// allowCachedAccess lets the proxy serve a serializable read that etcd refuses, if it may still have the response to the
// same read with the same token in its cache.
func (e *executor) allowCachedAccess(s *step, began time.Time, answers *[2]answer) {
	request, isRange := s.message.(*pb.RangeRequest)
	if e.options.proxy == "" || !isRange || answers[SUBJECT].message == nil {
		return
	}
	// A linearizable read renews the entry too.
	query := proto.CloneOf(request)
	query.Serializable = true
	token, _ := e.pair.servers[SUBJECT].tokens.Load(s.Session)
	read := grantedRead{token, query.String()}
	switch codes.Code(answers[REFERENCE].code) {
	case codes.OK:
		e.granted.Store(read, time.Now())
	case codes.Unauthenticated, codes.PermissionDenied, codes.InvalidArgument:
		if at, ok := e.granted.Load(read); ok && request.Serializable && began.Sub(at.(time.Time)) < cacheTTL {
			answers[SUBJECT] = answers[REFERENCE]
		}
	}
}
