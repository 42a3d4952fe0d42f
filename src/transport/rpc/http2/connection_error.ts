import type { ErrorCode } from "../common/mod.ts";

/** An error that ends the whole connection (RFC 9113, section 5.4.1): unwinds to the connection, which sends GOAWAY. */
export class ConnectionError extends Error {
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string) {
    super(message);
    this.name = "ConnectionError";
    this.code = code;
  }
}
