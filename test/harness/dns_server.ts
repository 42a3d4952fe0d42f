/** A DNS server on loopback that serves SRV records (RFC 1035, RFC 2782). */

import { createSocket } from "node:dgram";

export interface Service {
  readonly host: string;
  readonly port: number;
}

const A = 1;
const SRV = 33;
const NO_SUCH_NAME = 3;

export interface DnsServerOptions {
  readonly host?: string;
  readonly port?: number;
  /** IPv4 addresses by name. Read for every query, so a test can change them while the server runs. */
  readonly hosts?: Readonly<Record<string, string | readonly string[]>>;
}

/** `services` is keyed by names such as "_etcd-client._tcp.example.com". Returns the address and a stop function. */
export async function startDnsServer(
  services: Readonly<Record<string, readonly Service[]>>,
  { host = "127.0.0.1", port = 0, hosts = {} }: DnsServerOptions = {},
): Promise<{ address: string; stop(): void }> {
  const socket = createSocket("udp4");
  socket.on("message", (query, { address, port }) => {
    const { name, end } = readName(query, 12);
    const question = query.subarray(12, end + 4);
    const type = query.readUInt16BE(end);
    const known = hosts[name.toLowerCase()];
    const found = type === SRV
      ? (services[name.toLowerCase()] ?? []).map((service) => answer(SRV, serviceData(service)))
      : type === A && known !== undefined
      ? [known].flat().map((address) => answer(A, Buffer.from(address.split(".").map(Number))))
      : [];
    const header = Buffer.alloc(12);
    query.copy(header, 0, 0, 2);
    header.writeUInt16BE(0x8180 | (found.length === 0 && known === undefined ? NO_SUCH_NAME : 0), 2);
    header.writeUInt16BE(1, 4);
    header.writeUInt16BE(found.length, 6);
    socket.send(Buffer.concat([header, question, ...found]), port, address);
  });
  await new Promise<void>((resolve, reject) => {
    socket.once("error", reject);
    socket.bind(port, host, resolve);
  });
  return { address: `${host}:${socket.address().port}`, stop: () => socket.close() };
}

function readName(message: Buffer, start: number): { name: string; end: number } {
  const labels: string[] = [];
  let position = start;
  while (message[position] !== 0) {
    const size = message[position];
    labels.push(message.toString("latin1", position + 1, position + 1 + size));
    position += 1 + size;
  }
  return { name: labels.join("."), end: position + 1 };
}

function serviceData({ host, port }: Service): Buffer {
  // Priority and weight are 0.
  const data = Buffer.alloc(6);
  data.writeUInt16BE(port, 4);
  return Buffer.concat([
    data,
    ...host.split(".").map((label) => Buffer.from([label.length, ...Buffer.from(label)])),
    Buffer.alloc(1),
  ]);
}

/** 0xc00c points to the name in the query's question section. The TTL is 0, so the record is not cached. */
function answer(type: number, data: Buffer): Buffer {
  const record = Buffer.alloc(12);
  record.writeUInt16BE(0xc00c, 0);
  record.writeUInt16BE(type, 2);
  record.writeUInt16BE(1, 4);
  record.writeUInt16BE(data.length, 10);
  return Buffer.concat([record, data]);
}
