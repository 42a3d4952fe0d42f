import type { Code, Metadata } from "./call.ts";

/** One call in a trace that people look at elsewhere. Times are milliseconds on the monotonic clock. */
export interface Span {
  /** A part of the call, by its name. */
  phase(name: string, startMs: number, endMs: number): void;
  end(code: Code, endMs: number): void;
}

export interface Tracer {
  /** Undefined: this call is not to be traced, as most are not. */
  begin(path: string, metadata: Metadata, startMs: number): Span | undefined;
}
