/** A typed gRPC client on one connection. */
import {
  create,
  type DescMessage,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import { STALL_TEXT, TooSlow } from "../runner/starvation.ts";
import { Connection, type ConnectionOptions, LOST } from "./connection.ts";

const UNAVAILABLE = 14;

/** A call has ended with an error status, or without any status (LOST). */
export class CallError extends Error {
  readonly code: number;

  constructor(method: string, code: number, message: string) {
    super(`${method}: ${code === LOST ? "lost" : `code ${code}`}: ${message}`);
    this.code = code;
  }

  /** True if the call's outcome is unknown, because its stream or connection broke. */
  get isLost(): boolean {
    return this.code === LOST;
  }
}

export class Client {
  readonly connection: Connection;

  static async open(port: number, options?: ConnectionOptions): Promise<Client> {
    return new Client(await Connection.open(port, options));
  }

  constructor(connection: Connection) {
    this.connection = connection;
  }

  /** Throws CallError. */
  async call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> {
    const beganMs = performance.now();
    const { status, answer } = await this.connection.unary(pathOf(method), encode(method.input, request));
    if (status.code === 0 && answer !== undefined) return fromBinary(method.output, answer);
    const error = new CallError(method.name, status.code, status.message);
    if (status.code === UNAVAILABLE && STALL_TEXT.test(status.message)) {
      error.cause = new TooSlow(status.message, performance.now() - beganMs);
    }
    throw error;
  }

  close(): void {
    this.connection.close();
  }
}

export function pathOf(method: { readonly name: string; readonly parent: { readonly typeName: string } }): string {
  return `/${method.parent.typeName}/${method.name}`;
}

export function encode<I extends DescMessage>(schema: I, message: MessageInitShape<I>): Uint8Array {
  return toBinary(schema, create(schema, message));
}

export function text(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}

export function bytes(value: string): Uint8Array {
  return new TextEncoder().encode(value);
}

/** The end of the range of all keys with this prefix (ASCII). */
export function prefixEnd(prefix: string): Uint8Array {
  const end = bytes(prefix);
  end[end.length - 1]!++;
  return end;
}
