package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	// These imports register the services' descriptors.
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	_ "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const callTimeout = 20 * time.Second

// answer is a server's response to one request: a message, or a status.
type answer struct {
	message proto.Message
	code    uint32
	text    string
}

// side is one server's connections and streams.
type side struct {
	server    *server
	conns     []*grpc.ClientConn
	turn      atomic.Uint64
	keepAlive map[int]pb.Lease_LeaseKeepAliveClient // by session
	streams   map[int]*watchStream
	cancel    context.CancelFunc
	context   context.Context
}

func newSide(s *server, endpoint string, clients int) (*side, error) {
	conns := make([]*grpc.ClientConn, clients)
	for i := range conns {
		var err error
		conns[i], err = grpc.NewClient(endpoint,
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.MaxCallSendMsgSize(math.MaxInt32)),
			grpc.WithReadBufferSize(256<<10), grpc.WithWriteBufferSize(64<<10))
		if err != nil {
			return nil, err
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	return &side{
		server: s, conns: conns, context: ctx, cancel: cancel,
		keepAlive: map[int]pb.Lease_LeaseKeepAliveClient{}, streams: map[int]*watchStream{},
	}, nil
}

// conn returns the next connection in the rotation.
func (s *side) conn() *grpc.ClientConn {
	return s.conns[s.turn.Add(1)%uint64(len(s.conns))]
}

func (s *side) close() {
	s.cancel()
	for _, conn := range s.conns {
		_ = conn.Close()
	}
}

// as returns the context for a session's calls. Half of the sessions send their token as gRPC clients do, and half as
// HTTP clients do.
func (s *side) as(session int) context.Context {
	token, ok := s.server.tokens.Load(session)
	if !ok {
		return s.context
	}
	if session%2 == 0 {
		return metadata.AppendToOutgoingContext(s.context, "token", token.(string))
	}
	return metadata.AppendToOutgoingContext(s.context, "authorization", "Bearer "+token.(string))
}

// call makes a call in the test's own session.
func (s *side) call(path string, request proto.Message) answer {
	return s.callAs(0, path, request)
}

// callAs makes a unary or server-streaming call by its path; a stream's messages are merged into one, as etcd defines
// RangeStream's chunks.
func (s *side) callAs(session int, path string, request proto.Message) answer {
	method, err := findMethod(path)
	if err != nil {
		return answer{code: math.MaxUint32, text: err.Error()}
	}
	ctx, cancel := context.WithTimeout(s.as(session), callTimeout)
	defer cancel()
	response := newMessage(method.Output())
	if !method.IsStreamingServer() {
		if err := s.conn().Invoke(ctx, path, request, response); err != nil {
			return failed(err)
		}
		return answer{message: response}
	}
	stream, err := s.conn().NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, path)
	if err != nil {
		return failed(err)
	}
	if err := stream.SendMsg(request); err != nil && !errors.Is(err, io.EOF) {
		return failed(err)
	}
	if err := stream.CloseSend(); err != nil {
		return failed(err)
	}
	for {
		chunk := newMessage(method.Output())
		err := stream.RecvMsg(chunk)
		if errors.Is(err, io.EOF) {
			return answer{message: response}
		}
		if err != nil {
			return failed(err)
		}
		proto.Merge(response, chunk)
		if strings.HasSuffix(path, "/Observe") {
			return answer{message: response} // It goes on for ever; its first message is the answer.
		}
	}
}

// renew sends one request on the session's lease keep-alive stream and waits for its one response.
func (s *side) renew(session int, request *pb.LeaseKeepAliveRequest) answer {
	stream := s.keepAlive[session]
	if stream == nil {
		var err error
		if stream, err = pb.NewLeaseClient(s.conn()).LeaseKeepAlive(s.as(session)); err != nil {
			return failed(err)
		}
		s.keepAlive[session] = stream
	}
	// A stream that has ended tells why when it is read.
	if err := stream.Send(request); err != nil && !errors.Is(err, io.EOF) {
		delete(s.keepAlive, session)
		return failed(err)
	}
	response, err := stream.Recv()
	if err != nil {
		delete(s.keepAlive, session)
		return failed(err)
	}
	return answer{message: response}
}

func failed(err error) answer {
	s := status.Convert(err)
	return answer{code: uint32(s.Code()), text: s.Message()}
}

func findMethod(path string) (protoreflect.MethodDescriptor, error) {
	name := strings.ReplaceAll(strings.TrimPrefix(path, "/"), "/", ".")
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(name))
	if err != nil {
		return nil, fmt.Errorf("no method %s: %w", path, err)
	}
	return descriptor.(protoreflect.MethodDescriptor), nil
}

func newMessage(descriptor protoreflect.MessageDescriptor) proto.Message {
	messageType, err := protoregistry.GlobalTypes.FindMessageByName(descriptor.FullName())
	if err != nil {
		panic(err)
	}
	return messageType.New().Interface()
}
