/** Another member sent bytes that break the protocol, or more than any member sends. The text is for the log. */
export class CodecError extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, { cause });
    this.name = "CodecError";
  }
}
