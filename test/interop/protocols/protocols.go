package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

type protocol struct {
	request func(call) request
	decode  func(call, *response) (result, error)
}

// result has the revision of a put, or the entries of a read.
type result struct {
	revision int64
	entries  []keyValue
}

var protocols = map[string]protocol{
	"connect":      {connectRequest, decodeConnect},
	"connect-json": {connectJSONRequest, decodeJSON},
	"grpc-web":     {grpcWebRequest, decodeGrpcWeb},
	"gateway":      {gatewayRequest, decodeJSON},
	"kv":           {keysRequest, decodeKeys},
}

const servicePath = "/etcdserverpb.KV/"

// An envelope of gRPC-Web is a byte of flags, a size of four bytes, and the contents.
const envelopeHeadSize, trailersFlag = 5, 0x80

var connectFields = []field{{"connect-protocol-version", "1"}}

// browserFields returns what Chromium adds to a fetch.
func browserFields() []field {
	fields := []field{
		{"user-agent", "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36"},
		{"accept", "*/*"},
		{"accept-encoding", "gzip, deflate, br, zstd"},
		{"accept-language", "en-US,en;q=0.9"},
		{"sec-ch-ua", `"Chromium";v="140", "Not=A?Brand";v="24"`},
		{"sec-ch-ua-mobile", "?0"},
		{"sec-ch-ua-platform", `"Linux"`},
		{"sec-fetch-dest", "empty"},
		{"sec-fetch-mode", "cors"},
	}
	if *origin == "" {
		return append(fields, field{"sec-fetch-site", "same-origin"})
	}
	return append(fields, field{"sec-fetch-site", "cross-site"}, field{"origin", *origin}, field{"referer", *origin + "/"})
}

func connectRequest(c call) request {
	return post(servicePath+c.method(), "application/proto", c.protobuf()).with(connectFields)
}

func connectJSONRequest(c call) request {
	return post(servicePath+c.method(), "application/json", c.json("rangeEnd")).with(connectFields)
}

func grpcWebRequest(c call) request {
	message := c.protobuf()
	body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	fields := []field{{"x-grpc-web", "1"}, {"x-user-agent", "grpc-web-javascript/0.1"}}
	return post(servicePath+c.method(), "application/grpc-web+proto", body).with(fields)
}

func gatewayRequest(c call) request {
	return post("/v3/kv/"+strings.ToLower(c.method()), "application/json", c.json("range_end"))
}

func keysRequest(c call) request {
	switch entry := c.entries[0]; {
	case c.isPut:
		return request{"PUT", "/kv/" + entry.key, []field{{"content-type", "text/plain;charset=UTF-8"}}, []byte(entry.value)}
	case c.prefix != "":
		return request{method: "GET", path: "/kv?prefix=" + c.prefix}
	default:
		return request{method: "GET", path: "/kv/" + entry.key}
	}
}

func (c call) method() string {
	if c.isPut {
		return "Put"
	}
	return "Range"
}

func (c call) bounds() (key, end []byte) {
	if c.prefix == "" {
		return []byte(c.entries[0].key), nil
	}
	return []byte(c.prefix), []byte(clientv3.GetPrefixRangeEnd(c.prefix))
}

func (c call) protobuf() []byte {
	key, end := c.bounds()
	if c.isPut {
		return must(proto.Marshal(&etcdserverpb.PutRequest{Key: key, Value: []byte(c.entries[0].value)}))
	}
	return must(proto.Marshal(&etcdserverpb.RangeRequest{Key: key, RangeEnd: end}))
}

func (c call) json(endName string) []byte {
	key, end := c.bounds()
	message := map[string][]byte{"key": key}
	if c.isPut {
		message["value"] = []byte(c.entries[0].value)
	} else if end != nil {
		message[endName] = end
	}
	return must(json.Marshal(message))
}

func decodeConnect(c call, r *response) (result, error) { return decodeProtobuf(c, r.content()) }

func decodeGrpcWeb(c call, r *response) (result, error) {
	body := r.content()
	if len(body) < envelopeHeadSize || body[0] != 0 {
		return result{}, errors.New("no uncompressed message")
	}
	end := envelopeHeadSize + int(binary.BigEndian.Uint32(body[1:]))
	if len(body) < end+envelopeHeadSize || body[end] != trailersFlag {
		return result{}, errors.New("no trailers")
	}
	_, status, _ := bytes.Cut(body[end+envelopeHeadSize:], []byte("grpc-status:"))
	if !bytes.HasPrefix(bytes.TrimSpace(status), []byte("0")) {
		return result{}, errors.New("grpc-status is not 0")
	}
	return decodeProtobuf(c, body[envelopeHeadSize:end])
}

func decodeProtobuf(c call, data []byte) (decoded result, err error) {
	if c.isPut {
		var message etcdserverpb.PutResponse
		err = proto.Unmarshal(data, &message)
		return result{revision: message.GetHeader().GetRevision()}, err
	}
	var message etcdserverpb.RangeResponse
	err = proto.Unmarshal(data, &message)
	for _, kv := range message.Kvs {
		decoded.entries = append(decoded.entries, keyValue{string(kv.Key), string(kv.Value)})
	}
	return decoded, err
}

func decodeJSON(_ call, r *response) (decoded result, err error) {
	var message struct {
		Header struct {
			Revision int64 `json:",string"`
		}
		Kvs []struct{ Key, Value []byte }
	}
	err = json.Unmarshal(r.content(), &message)
	decoded.revision = message.Header.Revision
	for _, kv := range message.Kvs {
		decoded.entries = append(decoded.entries, keyValue{string(kv.Key), string(kv.Value)})
	}
	return decoded, err
}

func decodeKeys(c call, r *response) (decoded result, err error) {
	if c.isPut {
		// An ETag is "CLUSTER-REVISION-CHECKSUM".
		_, rest, _ := strings.Cut(r.etag, "-")
		revision, _, _ := strings.Cut(rest, "-")
		decoded.revision, err = strconv.ParseInt(revision, 10, 64)
		return decoded, err
	}
	if c.prefix == "" {
		return result{entries: []keyValue{{c.entries[0].key, string(r.content())}}}, nil
	}
	var page struct{ Entries []struct{ Key, Value string } }
	err = json.Unmarshal(r.content(), &page)
	for _, entry := range page.Entries {
		decoded.entries = append(decoded.entries, keyValue{entry.Key, entry.Value})
	}
	return decoded, err
}

// content returns the body without its content encoding.
func (r *response) content() []byte {
	if !r.isGzip {
		return r.body
	}
	return must(io.ReadAll(must(gzip.NewReader(bytes.NewReader(r.body)))))
}

func (r *response) String() string {
	return fmt.Sprintf("status %d, body %.500q", r.status, r.content())
}
