package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// The drill needs a moment to see that a process has exited, and to say so.
const exitNotice = 10 * time.Second

// post sends a request to the JSON gateway on a connection of its own, which ends with the context. The reader is at
// the start of the response's body.
func (m *member) post(ctx context.Context, user, path string, message proto.Message) (*http.Response, *bufio.Reader, error) {
	body, _ := protojson.Marshal(message)
	request, _ := http.NewRequest("POST", "http://localhost/v3/"+path, bytes.NewReader(body))
	if m.settings.HasUsers {
		limited, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		token, err := m.token(limited, user)
		if err != nil {
			return nil, nil, status.Error(codes.Unavailable, err.Error())
		}
		request.Header.Set("Authorization", token)
	}
	connection, err := m.dial(ctx, "", "http/1.1")
	if err != nil {
		return nil, nil, err
	}
	context.AfterFunc(ctx, func() { connection.Close() })
	// The kernel would otherwise buffer megabytes for a client that has paused.
	if plain, isPlain := connection.(*net.TCPConn); isPlain {
		plain.SetReadBuffer(128 << 10)
	}
	if err := request.Write(connection); err != nil {
		return nil, nil, err
	}
	reader := bufio.NewReader(connection)
	response, err := http.ReadResponse(reader, request)
	if err == nil && response.StatusCode != http.StatusOK {
		var failure struct {
			Code    codes.Code
			Message string
		}
		if json.NewDecoder(response.Body).Decode(&failure) != nil || failure.Code == codes.OK {
			return nil, nil, errors.New(response.Status)
		}
		err = status.Error(failure.Code, failure.Message)
	}
	return response, reader, err
}

func (m *member) putJSON(ctx context.Context, user string, stamp int64, keys []*key) (int64, error) {
	request, result := &pb.TxnRequest{}, &pb.TxnResponse{}
	for _, k := range keys {
		put := &pb.PutRequest{Key: []byte(k.name), Value: []byte(valueOf(stamp, k))}
		request.Success = append(request.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	response, _, err := m.post(ctx, user, "kv/txn", request)
	if err != nil {
		return 0, err
	}
	body, err := io.ReadAll(response.Body)
	if err == nil {
		err = protojson.Unmarshal(body, result)
	}
	return result.GetHeader().GetRevision(), err
}

// followJSON watches like etcd3gw, which parses each HTTP chunk by itself and does not resume. So while the member runs,
// the stream may only end with a message that says why.
func (w *watcher) followJSON(m *member) {
	ctx, cancel := context.WithCancel(m.life)
	defer cancel()
	create := &pb.WatchCreateRequest{
		Key: []byte(w.prefix), RangeEnd: []byte("/" + w.name + "0"), StartRevision: w.reached.Load() + 1,
	}
	began := time.Now()
	_, reader, err := m.post(ctx, w.name, "watch", &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if err != nil {
		w.failed(m, w.name, "a JSON watch", began, err)
		return
	}
	var memberID uint64
	for message := []byte{}; ; {
		chunk, err := readChunk(reader)
		if err != nil {
			go w.failUnlessEnded(m, memberID, w.reached.Load()+1, err)
			return
		}
		var envelope struct{ Result, Error json.RawMessage }
		if message = bytes.TrimSpace(append(message, chunk...)); len(message) == 0 {
			continue
		}
		if message[len(message)-1] != '}' || json.Unmarshal(message, &envelope) != nil {
			if !m.IsGuest {
				w.fail(2, "a JSON message is split", "%s sends %d bytes of a watch response as an HTTP chunk", m.Name, len(chunk))
			}
			continue
		}
		text := string(message)
		message = nil
		response := &pb.WatchResponse{}
		if envelope.Error != nil || protojson.Unmarshal(envelope.Result, response) != nil || response.Canceled {
			if response.CompactRevision != 0 {
				w.wasCompacted(m)
				return
			}
			m.tokens.Delete(w.name)
			// A member may end a watch that was not read.
			if w.pausedUntil.Load() < began.UnixNano() {
				w.failed(m, w.name, "a JSON watch", time.Now(), errors.New(text))
			}
			return
		}
		memberID = response.GetHeader().GetMemberId()
		w.take(m, response.Events)
	}
}

// failUnlessEnded excuses a member that has exited, stopped serving, or joined again under another ID. It also excuses one that
// has compacted the watcher's next revision: no message can follow a response that was partly sent (docs/limits.md).
func (w *watcher) failUnlessEnded(m *member, id uint64, next int64, cause error) {
	// At once, since every revision is compacted soon.
	ctx, cancel := context.WithTimeout(m.life, callTimeout)
	defer cancel()
	_, err := m.client(w.name).Get(ctx, w.prefix, clientv3.WithRev(next), clientv3.WithSerializable())
	if errors.Is(err, rpctypes.ErrCompacted) {
		return
	}
	if time.Sleep(exitNotice); m.life.Err() != nil || m.IsGuest {
		return
	}
	w.call(m, w.name, "a read", func(ctx context.Context, client *clientv3.Client) error {
		response, err := client.Get(ctx, w.prefix)
		if err == nil && response.Header.MemberId == id {
			w.fail(2, "a JSON watcher is cut off", "%s serves, but has ended the watch of %s without a message: %v", m.Name, w.name, cause)
		}
		return err
	})
}

func readChunk(reader *bufio.Reader) ([]byte, error) {
	line, err := reader.ReadString('\n')
	if err != nil {
		return nil, err
	}
	size, err := strconv.ParseInt(strings.TrimSpace(line), 16, 32)
	if err != nil || size == 0 {
		return nil, fmt.Errorf("the response ends with %q", line)
	}
	chunk := make([]byte, size+2)
	_, err = io.ReadFull(reader, chunk)
	return chunk[:size], err
}
