import { expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { connect } from "node:tls";
import { readClientHello } from "../../../../src/io/system/net/client_hello.ts";

test("a ClientHello gives its name and protocols, and a truncated or damaged one throws nothing", async () => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const protocols = ["h2", "http/1.1"];
  const client = connect({ host: "127.0.0.1", port, servername: "app.example", ALPNProtocols: protocols });
  const [socket] = await once(server, "connection");
  const hello = new Uint8Array((await once(socket, "data"))[0]);
  client.destroy();
  socket.destroy();
  server.close();

  expect(readClientHello(hello)).toEqual({ serverName: "app.example", protocols });
  for (let i = 0; i < hello.length; i++) {
    expect("app.example").toStartWith(readClientHello(hello.subarray(0, i)).serverName);
    for (const byte of [0, 255]) expect(() => readClientHello(hello.with(i, byte))).not.toThrow();
  }
});
