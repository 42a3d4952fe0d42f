import type { Code, Metadata } from "./call.ts";

/** The span of one call in a distributed trace. Times are milliseconds on the monotonic clock. */
export interface Span {
  /** Records a named phase of the call. */
  phase(name: string, startMs: number, endMs: number): void;
  end(code: Code, endMs: number): void;
}

export interface Tracer {
  /** Starts a span. Returns undefined if the call is not sampled, as most are not. */
  begin(path: string, metadata: Metadata, startMs: number): Span | undefined;
}
