import { expect, test } from "bun:test";
import { EMPTY_BYTES } from "../../../../src/base/bytes.ts";
import { Lease } from "../../../../src/gen/etcdserverpb/lease_pb.ts";
import { isAbandoned } from "../../../../src/member/common/caller.ts";
import { type Method, pathOf, type UnaryCall } from "../../../../src/transport/rpc/call/mod.ts";
import { RING_SIZE } from "../../../harness/relay.ts";
import { until } from "../../../harness/until.ts";
import { RawConnection, startDoors } from "../../support.ts";

// A front thread cancels all calls of a closed connection: see the limits in src/http/routes/keys/mod.ts.
if (RING_SIZE === undefined) {
  // A member repeats a write that was lost with its leader, unless its call is abandoned.
  test("a client that leaves abandons its grant, but not the revocation that undoes it", async () => {
    const calls: UnaryCall[] = [];
    const methods = [Lease.method.leaseGrant, Lease.method.leaseRevoke].map((rpc): Method => (
      { kind: "unary", path: pathOf(rpc), handle: (call) => void calls.push(call) }
    ));
    const server = await startDoors(methods, { keys: { clusterId: "c1", valueSizeMax: 1024 } });
    const client = new RawConnection(server.port);
    client.send("PUT /kv/a?ttl=1h HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n");
    const grant = await until(() => calls[0]);
    client.socket.destroy();
    await until(() => isAbandoned(grant), "the grant is abandoned");
    grant.reply(EMPTY_BYTES);
    const revocation = await until(() => calls[1]);
    expect(isAbandoned(revocation)).toBe(false);
    revocation.reply(EMPTY_BYTES);
    await server.stop();
  });
}
