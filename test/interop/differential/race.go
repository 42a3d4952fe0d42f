package main

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/encoding/prototext"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	raceQuestions = 8
	raceRounds    = 4
)

// transitions are the errors that a request can get only if it is in progress while permissions or authentication
// change.
var transitions = []string{
	"etcdserver: revision of auth store is old", "etcdserver: invalid auth token", "etcdserver: user name is empty",
}

// race makes several sessions send requests while an administrator makes a change and reverts it.
func (a *accessGenerator) race() {
	if !a.isEnabled {
		return
	}
	user, role := pick(a.random, userNames[1:]), pick(a.random, roleNames[:4])
	key := a.key()
	permission := &authpb.Permission{PermType: authpb.READWRITE, Key: key, RangeEnd: a.end(key)}
	own := func(method string, message pbMessage) *step { return call("/etcdserverpb.Auth/"+method, message) }
	logIn := own("Authenticate", &pb.AuthenticateRequest{Name: keeper, Password: keeper})
	logIn.Kind = kindLogin
	changes := pick(a.random, [][]*step{
		{
			own("UserGrantRole", &pb.AuthUserGrantRoleRequest{User: user, Role: role}),
			own("UserRevokeRole", &pb.AuthUserRevokeRoleRequest{Name: user, Role: role}),
		},
		{
			own("RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: permission}),
			own("RoleRevokePermission", &pb.AuthRoleRevokePermissionRequest{Role: role, Key: permission.Key, RangeEnd: permission.RangeEnd}),
		},
		{
			own("UserDelete", &pb.AuthUserDeleteRequest{Name: user}),
			own("UserAdd", &pb.AuthUserAddRequest{Name: user, Password: passwords[0]}),
		},
		{
			own("AuthDisable", &pb.AuthDisableRequest{}),
			own("AuthEnable", &pb.AuthEnableRequest{}),
			logIn,
		},
	})
	race := &step{Kind: kindRace, Changes: changes}
	for range raceQuestions {
		question := a.harmless()
		question.Session = 1 + a.random.IntN(nobodySession)
		race.Questions = append(race.Questions, question)
	}
	a.do(race)
}

// harmless returns a request that changes nothing. Half of these requests must go through the Raft log.
func (a *accessGenerator) harmless() *step {
	key := a.key()
	end := a.end(key)
	never := []*pb.Compare{{Key: key, Target: pb.Compare_VERSION, Result: pb.Compare_LESS, TargetUnion: &pb.Compare_Version{}}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: a.key(), Lease: a.lease()}}}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key, RangeEnd: end}}}
	switch a.random.IntN(6) {
	case 0, 1, 2:
		return call("/etcdserverpb.KV/Txn", &pb.TxnRequest{Compare: never, Success: []*pb.RequestOp{put}, Failure: []*pb.RequestOp{get}})
	case 3:
		return call("/etcdserverpb.KV/RangeStream", &pb.RangeRequest{Key: key, RangeEnd: end})
	case 4:
		return call("/etcdserverpb.Auth/UserGet", &pb.AuthUserGetRequest{Name: pick(a.random, userNames)})
	default:
		return call("/etcdserverpb.KV/Range", &pb.RangeRequest{Key: key, RangeEnd: end, Serializable: a.flip(3)})
	}
}

// race sends all requests in each state that the changes produce, and compares the responses. Then it repeats them
// while both servers go through these states. Every response must be one that etcd gave before, or an error that
// reports the change.
func (e *executor) race(s *step) {
	answers := make([][]string, len(s.Questions))
	askAll := func() {
		for i, question := range s.Questions {
			answers[i] = append(answers[i], describe(e.compareCall(question, e.operations)))
		}
	}
	change := func(c *step) {
		if c.Kind == kindLogin {
			e.login(c)
		} else {
			e.compareCall(c, e.operations)
		}
	}
	askAll()
	for _, c := range s.Changes {
		change(c)
		askAll()
	}
	var over atomic.Bool
	var asking sync.WaitGroup
	for i, question := range s.Questions {
		for side := range e.pair.sides {
			asking.Go(func() {
				for !over.Load() {
					a := e.pair.sides[side].callAs(question.Session, question.Method, question.message)
					if !slices.Contains(answers[i], describe(a)) && !slices.Contains(transitions, a.text) {
						detail := fmt.Sprintf("%s, while access control changes: %s", e.pair.servers[side].label, describe(a))
						e.report(question, e.operations, detail, [2]answer{})
						return
					}
				}
			})
		}
	}
	for range raceRounds {
		for _, c := range s.Changes {
			change(c)
			time.Sleep(time.Millisecond)
		}
	}
	over.Store(true)
	asking.Wait()
}

func describe(a answer) string {
	if a.message == nil {
		return a.summary()
	}
	return prototext.MarshalOptions{}.Format(a.message)
}

// login keeps each server's token. Only the format of the tokens can be compared.
func (e *executor) login(s *step) answer {
	reply := e.compareBoth(s, e.operations, func(i int) answer {
		a := e.pair.sides[i].callAs(s.Session, s.Method, s.message)
		if r, ok := a.message.(*pb.AuthenticateResponse); ok {
			e.pair.servers[i].tokens.Store(s.Session, r.Token)
			if tokenPattern.MatchString(r.Token) {
				r.Token = "a simple token"
			}
		}
		return a
	})
	return reply
}
