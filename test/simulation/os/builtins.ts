/** The runtime's modules as the sources see them. A function that is not listed here throws when it is called. */

import * as crypto from "node:crypto";
import { EventEmitter } from "node:events";
import { BlockList, isIP } from "node:net";
import { constants } from "node:os";
import real from "node:process";
import { utf8 } from "../../../src/base/bytes.ts";
import { childProcess } from "./commands.ts";
import { current } from "./current.ts";
import { fs, fsPromises } from "./files.ts";
import { randomBytes, randomUUID, timersPromises } from "./globals.ts";
import type { Pipe } from "./pipes.ts";
import { ProcessExit } from "./process.ts";
import { openSocket } from "./system.ts";

/** These reach nothing outside the realm, and stay as they are. */
export const PURE_MODULES = ["buffer", "events", "path", "stream", "url", "util", "zlib"];

const NO_USAGE = { user: 0, system: 0 };

const process = {
  env: { ALLOW_NONE_AUTHENTICATION: "yes" },
  ...{ argv: [], argv0: "keelson", execArgv: [], platform: "linux", arch: real.arch, versions: real.versions },
  nextTick: real.nextTick,
  binding: undefined,
  cwd: () => "/",
  getuid: () => 1000,
  cpuUsage: () => NO_USAGE,
  threadCpuUsage: () => NO_USAGE,
  getBuiltinModule: (name: string) => builtin(name.replace("node:", "")),
  get pid() {
    return current!.id;
  },
  get stdin() {
    return current!.stdin;
  },
  get stdout() {
    return current!.stdout;
  },
  on(name: string, listener: () => void) {
    current!.events.on(name, listener);
    return process;
  },
  off(name: string, listener: () => void) {
    current!.events.off(name, listener);
    return process;
  },
  kill: (_id: number, signal: string) => current!.signal(signal),
  exit(code: number): never {
    current!.end({ code });
    throw new ProcessExit();
  },
};

/** HTTP/1.0, so that the body ends with the connection. */
function get(url: string, { timeout }: { timeout: number }, onResponse: (response: EventEmitter) => void) {
  const { hostname, port, host, pathname, search } = new URL(url);
  const request = Object.assign(new EventEmitter(), {
    destroy(error: Error) {
      request.emit("error", error);
      socket.destroy();
    },
  });
  const timer = current!.time.after(timeout, () => request.emit("timeout"));
  let text = "";
  const socket = openSocket({ host: hostname, port: Number(port) }, {
    onOpen: () => socket.write(utf8(`GET ${pathname}${search} HTTP/1.0\r\nHost: ${host}\r\n\r\n`)),
    onData: (bytes) => text += Buffer.from(bytes).toString(),
    onClose(error) {
      timer.cancel();
      const bodyStart = text.indexOf("\r\n\r\n") + 4;
      if (bodyStart < 4) return void request.emit("error", error ?? new Error("socket hang up"));
      const response = new EventEmitter();
      onResponse(Object.assign(response, { statusCode: Number(text.split(" ", 2)[1]), headers: {}, setEncoding() {} }));
      response.emit("data", text.slice(bodyStart));
      response.emit("end");
    },
  });
  return request;
}

const MODULES: Readonly<Record<string, object>> = {
  "child_process": childProcess,
  "crypto": { ...crypto, randomBytes, randomUUID },
  "fs": fs,
  "fs/promises": fsPromises,
  "http": { get },
  "net": { BlockList, isIP },
  "os": {
    constants,
    arch: () => real.arch,
    platform: () => "linux",
    availableParallelism: () => 2,
    totalmem: () => current?.computer.memoryLimit ?? 1 << 30,
    tmpdir: () => "/tmp",
    setPriority() {},
    hostname: () => current!.computer.hostName,
    networkInterfaces: () => ({ eth0: [{ family: "IPv4", address: current!.computer.address }] }),
  },
  "process": process,
  "readline": { createInterface: ({ input }: { input: Pipe }) => input.lines() },
  "timers/promises": timersPromises,
  "tty": { isatty: () => false },
};

export function builtin(module: string): object {
  const simulated = MODULES[module] ?? {};
  return new Proxy(simulated, {
    get(_, name: string) {
      // A promise asks its value for `then`.
      if (name in simulated || name === "then") return Reflect.get(simulated, name);
      return function () {
        throw new Error(`${name} of node:${module} is not simulated: add it to test/simulation/os`);
      };
    },
  });
}
