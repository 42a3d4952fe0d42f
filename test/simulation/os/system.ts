/** What takes the place of the sources' declarations of the same names. The loader lists where each is declared. */

import { latin1 } from "../../../src/base/bytes.ts";
import type { Socket, SocketListener } from "../../../src/client/grpc/socket.ts";
import type { Target } from "../../../src/client/grpc/mod.ts";
import type { BackgroundCompression, Compression } from "../../../src/io/compression.ts";
import type { LogFields, LogLevel } from "../../../src/io/log.ts";
import type { ByteStream } from "../../../src/io/net.ts";
import type { PasswordHasher } from "../../../src/io/passwords.ts";
import type { ProcessLogger } from "../../../src/observability/log/mod.ts";
import { current } from "./current.ts";

export { systemClock, systemDisk, systemEntropy, systemNetwork } from "./current.ts";
export { SimulatedObjects as S3Objects } from "./objects.ts";

export const memoryLimit = (): number => current!.computer.memoryLimit;
export const residentSize = (): number => current!.memorySize;
export const descriptorLimit = (): number => 65_536;
export const ownCommand = (): string[] => ["keelson"];
export const requireExecutableMemory = (): Promise<void> => Promise.resolve();
export const installCrc32cLibrary = (): Promise<Error | undefined> => Promise.resolve(undefined);
export const dropStartupCode = (): Promise<void> => Promise.resolve();

/** None, so that checkers can search the object store for a write. */
export const systemCompression: Compression = { compress: (data) => data.slice(), decompress: (data) => data };
export const backgroundZstd: BackgroundCompression | undefined = undefined;

/** No threads and no bcrypt: the hash of a password is the password. */
export class SystemPasswords implements PasswordHasher {
  constructor(_concurrency: number) {}

  hash(password: Uint8Array): Promise<string> {
    return Promise.resolve(latin1(password));
  }

  verify(password: Uint8Array, hash: string): Promise<boolean> {
    return Promise.resolve(latin1(password) === hash);
  }
}

export async function exchangeNames(a: string, b: string): Promise<void> {
  const { disk } = current!;
  await disk.exchange(a, b);
}

export function openLog(_options: object): ProcessLogger {
  const process = current!;
  const write = (level: LogLevel) => (message: string, fields?: LogFields) => {
    if (process.exit === undefined) process.computer.cloud.observer.onLog(process, { level, message, fields });
  };
  const log: ProcessLogger = {
    droppedCount: 0,
    isDropping: false,
    isEnabled: (level) => level !== "debug",
    debug() {},
    info: write("info"),
    warn: write("warn"),
    error: write("error"),
    fatal: write("fatal"),
    named: () => log,
    endQuietStart() {},
    setLevel() {},
    reopen() {},
    flush: () => Promise.resolve(),
    close: () => Promise.resolve(),
  };
  return log;
}

/** The client's own pool for `fetch`, as a signal that is aborted when the pool is closed. */
export function openPool(): { readonly options: { readonly pool: AbortSignal }; close(): void } {
  const closing = new AbortController();
  return { options: { pool: closing.signal }, close: () => closing.abort() };
}

/** The client's socket. */
export function openSocket(
  { host, port }: Pick<Target, "host" | "port">,
  listener: SocketListener,
  _isCancelable = false,
): Socket {
  const unsent: Uint8Array[] = [];
  const { sockets } = current!;
  sockets.add(listener);
  let stream: ByteStream | undefined;
  let isFull = false;
  let isDestroyed = false;
  const flush = (): void => {
    while (stream !== undefined && !isFull && unsent.length > 0) isFull = !stream.write(unsent.shift()!);
  };
  current!.network.connect({ host, port }, Infinity).then((opened) => {
    if (isDestroyed) return opened.destroy();
    stream = opened;
    opened.listen({
      onData: (bytes) => listener.onData(bytes),
      onEnd: () => opened.destroy(),
      onDrain() {
        isFull = false;
        flush();
      },
      onClose(error) {
        stream = undefined;
        sockets.delete(listener);
        listener.onClose(error);
      },
    });
    listener.onOpen();
    flush();
  }, (error) => (sockets.delete(listener), listener.onClose(error)));
  return {
    write(bytes) {
      unsent.push(bytes);
      flush();
    },
    ref() {},
    unref() {},
    destroy() {
      isDestroyed = true;
      sockets.delete(listener);
      stream?.destroy();
      stream = undefined;
    },
  };
}
