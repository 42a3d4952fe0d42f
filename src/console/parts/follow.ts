import type { Init, Method } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { etcd, explain } from "../session.ts";

/** The pause before a stream that has ended is opened again. */
export const RETRY_MS = 1000;

const SILENT = new EtcdError("UNAVAILABLE", "the server stopped responding");

/**
 * Follows an endless server stream, and reopens it when it breaks. A browser does not notice a dead connection, as
 * after sleep or a pulled cable, so a stream that is silent for `silenceMs` is also reopened.
 */
export async function follow<Request, Response>(
  method: Method<Request, Response>,
  request: Init<Request>,
  signal: AbortSignal,
  onResponse: (response: Response) => void,
  onProblem: (text: string, error: unknown) => void,
  silenceMs?: number,
): Promise<void> {
  while (!signal.aborted) {
    const silence = new AbortController();
    let timer: ReturnType<typeof setTimeout> | undefined;
    const expect = () => {
      clearTimeout(timer);
      if (silenceMs !== undefined) timer = setTimeout(() => silence.abort(SILENT), silenceMs);
    };
    try {
      expect();
      for await (
        const response of etcd.stream(method, request, { signal: AbortSignal.any([signal, silence.signal]) })
      ) {
        expect();
        onResponse(response);
      }
    } catch (error) {
      if (signal.aborted) return;
      onProblem(explain(error), error);
    } finally {
      clearTimeout(timer);
    }
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}
