/** The routes of a member that does not serve yet. They respond only to the probes that should not wait for it. */

import type { Handler } from "hono";
import { type Condition, isConflict, obstacleText } from "../../base/conditions/condition.ts";
import {
  createApp,
  type HttpApp,
  type HttpEnvironment,
  type HttpRequest,
  TEXT_TYPE,
  textResponse,
} from "../exchange/mod.ts";

/** What the member waits for. */
export interface StartReport {
  readonly conditions: readonly Condition[];
  /**
   * The body of `/metrics`. It is set only if waiting is a normal state for this member. Probes then report the member
   * as live but not ready.
   */
  readonly metrics: string | undefined;
}

/** Returns the response to a probe, or undefined if the request must wait for a later report. */
type Probe = (report: StartReport, query: URLSearchParams) => Response | undefined;

export class StartingApp {
  readonly app: HttpApp;
  readonly #onResponse: (request: HttpRequest) => void;
  /** Retries the probes that the reports so far could not answer. */
  readonly #waiting = new Set<() => void>();
  #report: StartReport | undefined;

  /** `onResponse` is called just before this app responds to a request. */
  constructor(onResponse: (request: HttpRequest) => void) {
    this.#onResponse = onResponse;
    const ifWaitingIsNormal = (probe: Probe): Probe => (report, query) =>
      report.metrics ? probe(report, query) : undefined;
    this.app = createApp()
      .all("/readyz/*", this.#route(readiness))
      .all("/health", this.#route(ifWaitingIsNormal(notReady)))
      .all("/livez/*", this.#route(ifWaitingIsNormal(() => textResponse("ok\n", { "content-type": TEXT_TYPE }))))
      .all(
        "/metrics",
        this.#route(ifWaitingIsNormal(({ metrics }) => textResponse(metrics!, { "content-type": TEXT_TYPE }))),
      )
      .all("*", this.#route(() => undefined));
  }

  report(report: StartReport): void {
    this.#report = report;
    for (const retry of this.#waiting) retry();
  }

  #route(probe: Probe): Handler<HttpEnvironment> {
    return ({ env: request }) =>
      new Promise<Response>((resolve) => {
        // Leave a browser's request waiting, because the checks of origin and host are not in place yet.
        if (request.isBrowser) return;
        const retry = (): void => {
          const response = this.#report &&
            probe(this.#report, new URLSearchParams(request.target.slice(request.sentPath.length)));
          if (response === undefined) return;
          this.#waiting.delete(retry);
          this.#onResponse(request);
          resolve(response);
        };
        this.#waiting.add(retry);
        request.keep({ close: () => this.#waiting.delete(retry) });
        retry();
      });
  }
}

/**
 * Returns the 503 response for /readyz if the request asks for details, if waiting is normal for this member, or if a
 * conflict needs its operator. Otherwise it returns undefined, and the request waits.
 */
function readiness(report: StartReport, query: URLSearchParams): Response | undefined {
  const asksWhy = query.has("verbose") || query.get("format") === "json";
  return asksWhy || report.metrics || report.conditions.some(isConflict) ? notReady(report, query) : undefined;
}

function notReady({ conditions }: StartReport, query: URLSearchParams): Response {
  if (query.get("format") === "json") {
    return textResponse(`${JSON.stringify({ conditions })}\n`, { "content-type": "application/json" }, 503);
  }
  return textResponse(`[-]startup failed: ${obstacleText(conditions)}\n`, { "content-type": TEXT_TYPE }, 503);
}
