package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	callTimeout = 5 * time.Second
	// A member that has failed a call gets no others for this long, so that the rest of the cluster stays under load.
	avoidance  = 2 * time.Second
	retryPause = 200 * time.Millisecond
	// A token is replaced long before it expires, so that no member has a reason to refuse it.
	tokenAgeMax = time.Minute
)

// process is a running member, as the drill describes it. Run differs for every start.
type process struct {
	Name    string
	Address string
	Run     int
	// IsGuest: it runs another program than the one under test.
	IsGuest bool
}

type member struct {
	process
	*members
	// life ends when the drill stops the process, or sees it exit.
	life     context.Context
	end      context.CancelFunc
	failedAt atomic.Int64
	clients  sync.Map
	tokens   sync.Map
}

type members struct {
	settings settings
	mutex    sync.Mutex
	running  []*member
}

func newMembers(s settings) *members {
	return &members{settings: s}
}

func (all *members) set(processes []process) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	before := map[process]*member{}
	for _, m := range all.running {
		before[m.process] = m
	}
	all.running = nil
	for _, p := range processes {
		m := before[p]
		delete(before, p)
		if m == nil {
			m = &member{process: p, members: all}
			m.life, m.end = context.WithCancel(context.Background())
		}
		all.running = append(all.running, m)
	}
	for _, m := range before {
		m.end()
	}
}

func (all *members) list() []*member {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	return all.running
}

// any waits for a member that has not failed lately.
func (all *members) any() *member {
	for ; ; time.Sleep(retryPause) {
		running := all.list()
		for _, i := range rand.Perm(len(running)) {
			if time.Since(time.Unix(0, running[i].failedAt.Load())) > avoidance {
				return running[i]
			}
		}
	}
}

// dial reads the certificates for every connection, since the drill rotates them. User "" has no certificate.
func (m *member) dial(ctx context.Context, user, protocol string) (net.Conn, error) {
	dialer, folder := &net.Dialer{Timeout: callTimeout}, m.settings.Certificates
	if folder == "" {
		return dialer.DialContext(ctx, "tcp", m.Address)
	}
	ca, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost", NextProtos: []string{protocol}}
	if offset, err := os.ReadFile(m.settings.ClockFile); err == nil {
		seconds, _ := strconv.Atoi(string(offset))
		config.Time = func() time.Time { return time.Now().Add(time.Duration(seconds) * time.Second) }
	}
	config.RootCAs.AppendCertsFromPEM(ca)
	if user != "" {
		certificate, err := tls.LoadX509KeyPair(filepath.Join(folder, user+".crt"), filepath.Join(folder, user+".key"))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, "tcp", m.Address)
}

// client returns the user's one connection to this member. User "" is anonymous.
func (m *member) client(user string) *clientv3.Client {
	create := sync.OnceValue(func() *clientv3.Client {
		pauses := backoff.Config{BaseDelay: retryPause, Multiplier: 1.5, MaxDelay: time.Second}
		options := []grpc.DialOption{
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return m.dial(ctx, user, "h2") }),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: pauses, MinConnectTimeout: callTimeout}),
		}
		if m.settings.HasUsers && m.settings.Certificates == "" && user != "" {
			options = append(options, grpc.WithPerRPCCredentials(login{m, user}))
		}
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{m.Address}, DialOptions: options, Logger: zap.NewNop()})
		if err != nil {
			panic(err)
		}
		// Calls in flight first learn from the member how they have ended.
		context.AfterFunc(m.life, func() { time.AfterFunc(2*callTimeout, func() { client.Close() }) })
		return client
	})
	once, _ := m.clients.LoadOrStore(user, create)
	return once.(func() *clientv3.Client)()
}

// login authenticates when a call needs it. The client's own login would block while the member is down.
type login struct {
	*member
	user string
}

func (l login) RequireTransportSecurity() bool { return false }

func (l login) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	token, err := l.token(ctx, l.user)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return map[string]string{rpctypes.TokenFieldNameGRPC: token}, nil
}

type token struct {
	text     string
	issuedAt time.Time
}

func (m *member) token(ctx context.Context, user string) (string, error) {
	if known, isKnown := m.tokens.Load(user); isKnown && time.Since(known.(token).issuedAt) < tokenAgeMax {
		return known.(token).text, nil
	}
	request := &pb.AuthenticateRequest{Name: user, Password: user}
	response, err := pb.NewAuthClient(m.client("").ActiveConnection()).Authenticate(ctx, request, grpc.WaitForReady(true))
	if err != nil {
		return "", err
	}
	m.tokens.Store(user, token{response.Token, time.Now()})
	return response.Token, nil
}

func codeOf(err error) codes.Code {
	var known rpctypes.EtcdError
	if errors.As(err, &known) {
		return known.Code()
	}
	return status.Code(err)
}

// failure is a request that has failed, AgeMs after it began. It is a violation if the cluster was whole meanwhile.
type failure struct {
	Text  string `json:"text"`
	AgeMs int64  `json:"ageMs"`
}

// failed reports an error of a client that is within all limits. Some are violations even during a fault.
func (w *workload) failed(m *member, user, what string, began time.Time, err error) {
	text, code := err.Error(), codeOf(err)
	// A member that is full still serves the deletes and compactions that help it.
	if code != codes.ResourceExhausted {
		m.failedAt.Store(time.Now().UnixNano())
	}
	switch {
	case code == codes.Unauthenticated || strings.Contains(text, "revision of auth store is old"):
		m.tokens.Delete(user)
	case code == codes.ResourceExhausted && w.expectsRefusals.Load():
	case strings.Contains(text, "database space exceeded"):
		w.fail(2, "NOSPACE although the data fits"+w.retention.circumstance(), "%s refuses %s of %s: %s", m.Name, what, user, text)
	case code == codes.ResourceExhausted:
		w.fail(2, "a client within the limits is refused", "%s refuses %s of %s: %s", m.Name, what, user, text)
	case code == codes.PermissionDenied:
		w.fail(2, "a tenant is denied what is its own", "%s refuses %s of %s: %s", m.Name, what, user, text)
	}
	emit(map[string]any{"failure": failure{fmt.Sprintf("%s fails %s of %s: %s", m.Name, what, user, text), time.Since(began).Milliseconds()}})
}

// call sends one request of a user to a member.
func (w *workload) call(m *member, user, what string, send func(context.Context, *clientv3.Client) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	began := time.Now()
	err := send(ctx, m.client(user))
	// The JSON client only sees that its connection was closed.
	if errors.Is(err, net.ErrClosed) && ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		w.failed(m, user, what, began, err)
	}
	return err
}

// retry repeats an attempt until it succeeds or the order's time is over.
func retry(ctx context.Context, attempt func() error) error {
	for ; ; time.Sleep(retryPause) {
		if err := attempt(); err == nil || ctx.Err() != nil {
			return err
		}
	}
}
