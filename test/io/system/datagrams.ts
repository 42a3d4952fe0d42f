import { dlopen } from "bun:ffi";
import { expect } from "bun:test";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";

/** node's sockets do not speak datagrams over Unix sockets. */
const openLibc = () =>
  dlopen("libc.so.6", {
    socket: { args: ["i32", "i32", "i32"], returns: "i32" },
    bind: { args: ["i32", "ptr", "u32"], returns: "i32" },
    recv: { args: ["i32", "ptr", "u64", "i32"], returns: "i64" },
    close: { args: ["i32"], returns: "i32" },
  });

const DO_NOT_WAIT = 0x40;

/** The last datagram that arrives at a socket of this name, while `send` runs. */
export async function received(path: string, send: () => Promise<void>): Promise<string> {
  const libc = openLibc().symbols;
  const fd = libc.socket(1, 2, 0);
  const name = utf8(path.replace(/^@/, "\0"));
  const address = new Uint8Array([1, 0, ...name]);
  try {
    expect(libc.bind(fd, address, address.length)).toBe(0);
    await send();
    const data = new Uint8Array(1000);
    for (let last = "";;) {
      const size = Number(libc.recv(fd, data, data.length, DO_NOT_WAIT));
      if (size < 0) return last;
      last = utf8Text(data.subarray(0, size));
    }
  } finally {
    libc.close(fd);
  }
}
