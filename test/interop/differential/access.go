package main

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const (
	// Session 0 belongs to the user keeper, who has all permissions and is never changed. The last session never logs in.
	userSessions  = 6
	nobodySession = userSessions + 1
	keeper        = "keeper"
	// Steps between two fresh starts without users and roles.
	sequenceLength = 250
	tokenSize      = 16
	// Shorter runs need not meet all of wantedRefusals.
	wantedFrom = 5_000
)

var (
	userNames    = []string{"root", "ann", "bob", "c<&>\"d", "\u00fcml\u00e4ut", "\uffee", "\U0001f600"}
	roleNames    = []string{"r1", "r2", "r3", "r4", "\uffee", "\U0001f600", "root"}
	passwords    = []string{"one", "two"}
	tokenPattern = regexp.MustCompile(fmt.Sprintf(`^[a-zA-Z]{%d}\.\d+$`, tokenSize))
)

// wantedRefusals are the errors that a run must meet. Otherwise it compares too little.
var wantedRefusals = []string{
	"permission denied", "user name is empty", "invalid auth token", "authentication failed", "authentication is not enabled",
	"user name already exists", "user name not found", "role name already exists", "role name not found",
	"role is not granted to the user", "permission is not granted to the role", "invalid auth management",
}

// accessGenerator makes sequences for several concurrent users whose permissions change, with authentication on and
// off. It takes the requests for keys, leases and watches from the generator.
type accessGenerator struct {
	*generator
	isEnabled bool
	failure   error // the first; nothing is asked after it
}

func newAccessGenerator(random *rand.Rand, e *executor, o options) *accessGenerator {
	g := newGenerator(random, e, o)
	g.hasFewKeys = true
	return &accessGenerator{generator: g}
}

func (a *accessGenerator) run() error {
	restarts := 0
	for a.failure == nil && a.executor.operations < a.options.operations {
		a.begin()
		for range sequenceLength {
			a.next()
		}
		if restarts < a.options.restarts && a.executor.operations*(a.options.restarts+1) > a.options.operations*(restarts+1) {
			restarts++
			a.restart(restarts%2 == 0)
		}
		a.compareState()
	}
	if a.failure == nil && a.options.operations >= wantedFrom {
		a.failure = a.missingRefusals()
	}
	return a.failure
}

func (a *accessGenerator) missingRefusals() error {
	var met strings.Builder
	for text := range a.executor.failures {
		met.WriteString(text)
	}
	for _, wanted := range wantedRefusals {
		if !strings.Contains(met.String(), wanted) {
			return fmt.Errorf("nothing was refused with %q", wanted)
		}
	}
	return nil
}

// ask makes a call, and returns etcd's response.
func (a *accessGenerator) ask(session int, method string, message pbMessage) answer {
	s := a.unary(method, message)
	s.Session = session
	reply := a.do(s)
	if strings.Contains(reply.text, "invalid auth token") && session > 0 && a.flip(2) {
		a.logInAnybody(session)
	}
	return reply
}

func (a *accessGenerator) do(s *step) answer {
	if a.failure != nil {
		return answer{}
	}
	reply, err := a.executor.do(s)
	a.failure = err
	a.learn(reply)
	return reply
}

// read makes a read-only call, concurrently with other reads.
func (a *accessGenerator) read(session int, method string, message pbMessage) {
	if a.failure == nil {
		s := a.unary(method, message)
		s.Session = session
		a.failure = a.executor.read(s)
	}
}

// attempt takes a step of the generator's.
func (a *accessGenerator) attempt(take func() error) {
	if a.failure == nil {
		a.failure = take()
	}
}

func (a *accessGenerator) login(session int, name, password string) bool {
	s := a.unary("Auth/Authenticate", &pb.AuthenticateRequest{Name: name, Password: password})
	s.Kind, s.Session = kindLogin, session
	return a.do(s).message != nil
}

// begin removes all users and roles, creates new ones and enables authentication.
func (a *accessGenerator) begin() {
	a.disable(0)
	// This causes one of wantedRefusals, which a run would otherwise meet only by chance.
	a.login(1, keeper, keeper)
	for _, name := range userNames {
		a.ask(0, "Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: name})
	}
	for _, name := range roleNames {
		a.ask(0, "Auth/RoleDelete", &pb.AuthRoleDeleteRequest{Role: name})
	}
	for _, name := range roleNames {
		a.ask(0, "Auth/RoleAdd", &pb.AuthRoleAddRequest{Name: name})
		for range 1 + a.random.IntN(3) {
			a.grantPermission(0, name, a.permission())
		}
	}
	for _, name := range userNames {
		a.ask(0, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: name, Password: pick(a.random, passwords)})
		a.ask(0, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: name, Role: pick(a.random, roleNames)})
	}
	for range 10 {
		a.administer(0)
	}
	a.enable()
	for session := 1; session <= userSessions; session++ {
		a.logInAnybody(session)
	}
}

func (a *accessGenerator) disable(session int) {
	if a.ask(session, "Auth/AuthDisable", &pb.AuthDisableRequest{}).message != nil {
		a.isEnabled = false
	}
}

// enable enables authentication in the steps that etcd requires, whatever users and roles exist.
func (a *accessGenerator) enable() {
	try := func() { a.ask(nobodySession, "Auth/AuthEnable", &pb.AuthEnableRequest{}) }
	a.ask(0, "Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: "root"})
	try()
	a.ask(0, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: "root", Password: passwords[0]})
	try()
	a.ask(0, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: keeper, Password: keeper})
	a.ask(0, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: keeper, Role: "root"})
	a.ask(0, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	if a.flip(2) {
		a.ask(0, "Auth/RoleAdd", &pb.AuthRoleAddRequest{Name: "root"})
	}
	try()
	a.isEnabled = true
	a.login(0, keeper, keeper)
}

// next takes one step on behalf of a session.
func (a *accessGenerator) next() {
	session := a.random.IntN(nobodySession + 1)
	choose(a.random, []choice[func()]{
		{2000, func() { a.read(session, "KV/Range", a.rangeRequest()) }},
		{200, func() { a.read(session, "KV/RangeStream", a.streamRequest()) }},
		{1500, func() { a.ask(session, "KV/Put", a.put()) }},
		{500, func() { a.ask(session, "KV/DeleteRange", a.deleteRange()) }},
		{1200, func() { a.ask(session, "KV/Txn", a.transaction()) }},
		{200, func() { a.grantLease(session) }},
		{120, func() { a.revokeLease(session) }},
		{200, func() {
			a.do(&step{Kind: kindRenew, Session: session, message: &pb.LeaseKeepAliveRequest{ID: a.lease()}})
		}},
		{200, func() {
			a.read(session, "Lease/LeaseTimeToLive", &pb.LeaseTimeToLiveRequest{ID: a.lease(), Keys: !a.flip(4)})
		}},
		{60, func() { a.read(session, "Lease/LeaseLeases", &pb.LeaseLeasesRequest{}) }},
		{300, func() { a.watch(session) }},
		{30, func() { a.attempt(a.drain) }},
		{900, func() { a.administer(0) }},
		{400, func() { a.administer(session) }},
		{400, func() { a.logInAnybody(1 + a.random.IntN(userSessions)) }},
		{300, func() { a.operate(session) }},
		{60, func() { a.lock(session) }},
		{15, func() { a.toggle(session) }},
		{15, func() { a.race() }},
	})()
}

// transaction makes a transaction that names a key if it has nested ones. etcd lets a caller without a user execute nested
// transactions that name none, and Keelson does not (docs/differences.md).
func (a *accessGenerator) transaction() *pb.TxnRequest {
	q := survivable(a.txn(2))
	if len(q.Success)+len(q.Failure) > 0 && !namesKey(q) {
		q.Compare = append(q.Compare, a.compare())
	}
	return q
}

func namesKey(q *pb.TxnRequest) bool {
	return len(q.Compare) > 0 || slices.ContainsFunc(slices.Concat(q.Success, q.Failure), func(op *pb.RequestOp) bool {
		return op.GetRequestTxn() == nil || namesKey(op.GetRequestTxn())
	})
}

// toggle makes a session try to disable authentication. If that succeeds, many steps run before it is enabled again.
func (a *accessGenerator) toggle(session int) {
	a.disable(session)
	if a.isEnabled {
		return
	}
	for range a.random.IntN(20) {
		a.administer(a.random.IntN(nobodySession + 1))
		a.ask(a.random.IntN(nobodySession+1), "KV/Put", a.put())
	}
	a.login(1, keeper, keeper)
	a.enable()
}

func (a *accessGenerator) logInAnybody(session int) {
	name := pick(a.random, userNames)
	if a.flip(20) {
		name = pick(a.random, []string{"", "nobody"})
	}
	for _, at := range a.random.Perm(len(passwords)) {
		if a.login(session, name, passwords[at]) {
			return
		}
	}
}

// administer sends one request that changes or reads users or roles.
func (a *accessGenerator) administer(session int) {
	user, role, password := pick(a.random, userNames), pick(a.random, roleNames), pick(a.random, passwords)
	switch a.random.IntN(50) {
	case 0:
		user = ""
	case 1:
		role = ""
	case 2:
		password = strings.Repeat("long", 18) + "!"
	case 3:
		password = ""
	}
	permission := a.permission()
	switch a.random.IntN(24) {
	case 0, 1, 2:
		a.ask(session, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: user, Password: password})
	case 3:
		options := &authpb.UserAddOptions{NoPassword: a.flip(2)}
		a.ask(session, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: user, Password: password, Options: options})
	case 4:
		a.ask(session, "Auth/UserDelete", &pb.AuthUserDeleteRequest{Name: user})
	case 5:
		a.ask(session, "Auth/UserChangePassword", &pb.AuthUserChangePasswordRequest{Name: user, Password: password})
	case 6, 7, 8, 9:
		a.ask(session, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: user, Role: role})
	case 10:
		a.ask(session, "Auth/UserRevokeRole", &pb.AuthUserRevokeRoleRequest{Name: user, Role: role})
	case 11, 12:
		a.ask(session, "Auth/RoleAdd", &pb.AuthRoleAddRequest{Name: role})
	case 13:
		a.ask(session, "Auth/RoleDelete", &pb.AuthRoleDeleteRequest{Role: role})
	case 14, 15, 16, 17, 18:
		if a.flip(30) {
			permission = nil
		}
		a.grantPermission(session, role, permission)
	case 19:
		a.revokePermission(session, role, permission)
	case 20:
		a.read(session, "Auth/UserGet", &pb.AuthUserGetRequest{Name: user})
	case 21:
		a.read(session, "Auth/RoleGet", &pb.AuthRoleGetRequest{Role: role})
	case 22:
		a.read(session, "Auth/UserList", &pb.AuthUserListRequest{})
		a.read(session, "Auth/RoleList", &pb.AuthRoleListRequest{})
	case 23:
		a.read(session, "Auth/AuthStatus", &pb.AuthStatusRequest{})
	}
}

// permission returns a permission for a wide range or for a random one, which may be empty.
func (a *accessGenerator) permission() *authpb.Permission {
	permission := &authpb.Permission{PermType: authpb.Permission_Type(a.random.IntN(3)), Key: a.key()}
	permission.RangeEnd = a.end(permission.Key)
	if a.flip(4) {
		permission.Key, permission.RangeEnd = []byte("k0"), []byte("k2")
	}
	return permission
}

// grantPermission skips a grant that etcd would add beside a permission of the same range instead of replacing it.
// Keelson refuses such a grant on purpose if it is meant to reduce access (docs/differences.md).
func (a *accessGenerator) grantPermission(session int, role string, permission *authpb.Permission) {
	reply := a.ask(session, "Auth/RoleGet", &pb.AuthRoleGetRequest{Role: role})
	if r, ok := reply.message.(*pb.AuthRoleGetResponse); ok && permission != nil && permission.PermType != authpb.Permission_READWRITE {
		isFirst := true
		for _, held := range r.Perm {
			if string(held.Key) != string(permission.Key) {
				continue
			}
			if !isFirst && string(held.RangeEnd) == string(permission.RangeEnd) && held.PermType != permission.PermType {
				return
			}
			isFirst = false
		}
	}
	a.ask(session, "Auth/RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: permission})
}

// revokePermission revokes one of the role's permissions, if it has any.
func (a *accessGenerator) revokePermission(session int, role string, permission *authpb.Permission) {
	reply := a.ask(session, "Auth/RoleGet", &pb.AuthRoleGetRequest{Role: role})
	if r, ok := reply.message.(*pb.AuthRoleGetResponse); ok && len(r.Perm) > 0 && !a.flip(4) {
		permission = pick(a.random, r.Perm)
	}
	request := &pb.AuthRoleRevokePermissionRequest{Role: role, Key: permission.Key, RangeEnd: permission.RangeEnd}
	a.ask(session, "Auth/RoleRevokePermission", request)
}

// operate sends a cluster or maintenance request. The requests that need an administrator change nothing if they
// succeed.
func (a *accessGenerator) operate(session int) {
	const unknownMember = 12345
	request := pick(a.random, []struct {
		method  string
		message pbMessage
	}{
		{"Maintenance/Status", &pb.StatusRequest{}},
		{"Maintenance/Status", &pb.StatusRequest{}},
		{"Maintenance/Hash", &pb.HashRequest{}},
		{"Maintenance/HashKV", &pb.HashKVRequest{}},
		{"Maintenance/Snapshot", &pb.SnapshotRequest{}},
		{"Maintenance/MoveLeader", &pb.MoveLeaderRequest{TargetID: unknownMember}},
		{"Maintenance/Downgrade", &pb.DowngradeRequest{Action: pb.DowngradeRequest_VALIDATE, Version: "3.6.0"}},
		{"Maintenance/Alarm", &pb.AlarmRequest{}},
		{"Maintenance/Alarm", &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, Alarm: pb.AlarmType_NOSPACE}},
		{"KV/Compact", &pb.CompactionRequest{Revision: 1 << 40}},
		{"Cluster/MemberList", &pb.MemberListRequest{Linearizable: a.flip(2)}},
		{"Cluster/MemberRemove", &pb.MemberRemoveRequest{ID: unknownMember}},
		{"Cluster/MemberPromote", &pb.MemberPromoteRequest{ID: unknownMember}},
		{"Cluster/MemberUpdate", &pb.MemberUpdateRequest{ID: unknownMember, PeerURLs: []string{"http://127.0.0.1:1"}}},
		{"/v3electionpb.Election/Leader", &v3electionpb.LeaderRequest{Name: a.key()}},
	})
	a.ask(session, request.method, request.message)
}

// lock acquires an uncontended lock and releases it. It avoids a server-chosen lease, whose ID would differ between the
// servers.
func (a *accessGenerator) lock(session int) {
	key, lease := a.key(), a.lease()
	if lease == 0 || len(key) == 0 {
		return
	}
	locked := a.ask(session, "/v3lockpb.Lock/Lock", &v3lockpb.LockRequest{Name: key, Lease: lease})
	if held := lockKey(locked); held != nil && a.ask(session, "/v3lockpb.Lock/Unlock", &v3lockpb.UnlockRequest{Key: held}).message == nil {
		a.ask(0, "KV/DeleteRange", &pb.DeleteRangeRequest{Key: held})
	}
}

func (a *accessGenerator) grantLease(session int) {
	if len(a.leases) >= leaseCount {
		a.revokeLease(0)
		return
	}
	request := &pb.LeaseGrantRequest{ID: int64(a.random.IntN(1_000_000)) + 1, TTL: leaseTTLMin + int64(a.random.IntN(1000))}
	if a.ask(session, "Lease/LeaseGrant", request).message != nil {
		a.leases = append(a.leases, request.ID)
	}
}

func (a *accessGenerator) revokeLease(session int) {
	id := a.lease()
	if a.ask(session, "Lease/LeaseRevoke", &pb.LeaseRevokeRequest{ID: id}).message != nil {
		a.forgetLease(id)
	}
}

// watch opens a stream for the session, or creates a watcher on an existing stream of any session.
func (a *accessGenerator) watch(session int) {
	if len(a.streams) >= userSessions && a.flip(8) {
		a.closeStream(a.random.IntN(len(a.streams)))
	}
	if len(a.streams) < userSessions {
		a.nextNew++
		a.streams = append(a.streams, &generatorStream{number: a.nextNew})
		a.do(&step{Kind: kindWatchOpen, Stream: a.nextNew, Session: session})
	}
	key := a.key()
	request := &pb.WatchCreateRequest{Key: key, RangeEnd: a.end(key), PrevKv: a.flip(2)}
	if a.flip(4) {
		request.StartRevision = a.past()
	}
	if a.flip(30) {
		request.StartRevision = -1
	}
	a.attempt(func() error {
		return a.watchSend(pick(a.random, a.streams), &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: request}})
	})
}

func (a *accessGenerator) closeStream(at int) {
	a.attempt(a.drain)
	a.do(&step{Kind: kindWatchClose, Stream: a.streams[at].number})
	a.streams = slices.Delete(a.streams, at, at+1)
}

// restart restarts both servers. The sessions lose their simple tokens, and users and roles stay.
func (a *accessGenerator) restart(kill bool) {
	a.attempt(func() error { return a.generator.restart(kill) })
	for session := range nobodySession {
		a.ask(session, "KV/Range", &pb.RangeRequest{Key: a.key()})
	}
	a.login(0, keeper, keeper)
}

// compareState reads all state that the sequence has produced.
func (a *accessGenerator) compareState() {
	a.attempt(a.drain)
	a.read(0, "Auth/AuthStatus", &pb.AuthStatusRequest{})
	a.read(0, "Auth/UserList", &pb.AuthUserListRequest{})
	a.read(0, "Auth/RoleList", &pb.AuthRoleListRequest{})
	for _, name := range userNames {
		a.read(0, "Auth/UserGet", &pb.AuthUserGetRequest{Name: name})
	}
	for _, name := range roleNames {
		a.read(0, "Auth/RoleGet", &pb.AuthRoleGetRequest{Role: name})
	}
	a.read(0, "Maintenance/HashKV", &pb.HashKVRequest{})
}

func pick[T any](random *rand.Rand, from []T) T {
	return from[random.IntN(len(from))]
}
