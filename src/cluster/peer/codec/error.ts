/** Thrown if a peer's bytes violate the protocol or exceed a size limit. The message is for the server log. */
export class CodecError extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, { cause });
    this.name = "CodecError";
  }
}
