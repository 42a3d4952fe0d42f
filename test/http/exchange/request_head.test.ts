import { expect, test } from "bun:test";
import { utf8Text } from "../../../src/base/bytes.ts";
import { RawConnection, startDoors } from "../support.ts";

test("a request is served whatever its Host header and the form of its target, as by Go", async () => {
  const server = await startDoors([]);
  const requests = {
    "GET /version HTTP/1.0\r\n\r\n": "200",
    "GET /version HTTP/1.0\n\n": "200",
    "GET /version HTTP/1.0\r\n\n": "200",
    "\r\nGET /version HTTP/1.1\nHost: a\r\n\n": "200",
    "GET /version?\xc3\xbc HTTP/1.0\r\n\r\n": "200",
    "constructor /version HTTP/1.0\r\n\r\n": "405",
    "TRACE /version HTTP/1.0\r\n\r\n": "405",
    "GET * HTTP/1.0\r\n\r\n": "400",
    "nonsense\n": "400",
    "\x16\x03\x01": "400",
    "GET /version HTTP/1.1\r\nHost: \r\n\r\n": "200",
    "GET /version HTTP/1.1\r\nHost: etcd:http\r\n\r\n": "200",
    "GET http://etcd:2379/version HTTP/1.1\r\nHost: a\r\n\r\n": "200",
    "OPTIONS * HTTP/1.0\r\n\r\n": "200",
    "GET /a\\..\\version HTTP/1.0\r\n\r\n": "404",
    "GET /version HTTP/1.1\r\n\r\n": "400",
    "GET /version HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n": "400",
    "GET /version HTTP/1.1\r\nHost: a/b\r\n\r\n": "400",
    "GET /version HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n": "501",
  };
  for (const [request, status] of Object.entries(requests)) {
    const connection = new RawConnection(server.port);
    connection.send(request);
    const response = await connection.until((received) => received.includes("\r\n\r\n"));
    connection.socket.destroy();
    expect([request, response.slice(9, 12)]).toEqual([request, status]);
  }
  await server.stop();
});

test("head and body of a short response leave in one write", async () => {
  const writes: string[] = [];
  const server = await startDoors([], {
    adopt(stream) {
      const write = stream.write.bind(stream);
      stream.write = (bytes) => writes.push(utf8Text(bytes)) > 0 && write(bytes);
      return stream;
    },
  });
  const connection = new RawConnection(server.port);
  connection.send("GET /version HTTP/1.1\r\nHost: a\r\n\r\n");
  const response = await connection.until((received) => received.endsWith("}"));
  expect(writes).toEqual([response]);
  connection.socket.destroy();
  await server.stop();
});
