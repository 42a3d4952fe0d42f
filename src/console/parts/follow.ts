import { type Init, Inspect, type Method } from "../../client/messages/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { etcd, explain, isOutage } from "../session.ts";

/** The pause before a stream that has ended is opened again. */
export const RETRY_MS = 1000;

const SILENT = new EtcdError("UNAVAILABLE", "the server stopped responding");

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, RETRY_MS));
}

/** Calls `read`, and again after each failure that an outage has caused, so that its error ends with the outage. */
export async function readThroughOutages(
  signal: AbortSignal,
  read: () => Promise<unknown>,
  onProblem: (text: string, error: unknown) => void,
): Promise<void> {
  while (!signal.aborted) {
    try {
      return void await read();
    } catch (error) {
      if (signal.aborted) return;
      onProblem(explain(error), error);
      if (!isOutage(error)) return;
    }
    await pause();
  }
}

/**
 * Follows an endless server stream, and reopens it when it breaks. A browser does not notice a dead connection, as
 * after sleep or a pulled cable, so a stream that is silent for `silenceMs` is also reopened. A stream without that limit
 * may have nothing to send, so `onProblem` gets "" as soon as the member responds again.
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
    let wasOutage = false;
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
      wasOutage = isOutage(error);
    } finally {
      clearTimeout(timer);
    }
    await pause();
    if (!wasOutage || silenceMs !== undefined) continue;
    const probe = () => etcd.call(Inspect.whoAmI, {}, { signal }).then(() => onProblem("", undefined));
    await readThroughOutages(signal, probe, onProblem);
  }
}
