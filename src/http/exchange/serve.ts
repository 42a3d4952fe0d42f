import { Hono } from "hono";
import { reportFault } from "../../transport/rpc/call/mod.ts";
import { fetchRequestOf } from "./fetch_request.ts";
import { notFound, textError } from "./plain_responses.ts";
import type { HttpRequest } from "./request.ts";
import { sendResponse } from "./response.ts";

export type HttpEnvironment = { Bindings: HttpRequest };
export type HttpApp = Hono<HttpEnvironment>;

/** An app without routes, which can be given to `serveRequest`. */
export function createApp(): HttpApp {
  return new Hono<HttpEnvironment>({ getPath: (_request, options) => options!.env!.path })
    .notFound(notFound)
    .onError((error) => {
      reportFault(error);
      return textError(500, "Internal Server Error");
    });
}

/** Serves a request with `app`. Every HTTP request passes through here. Rejects only with a failed assertion. */
export async function serveRequest(app: HttpApp, request: HttpRequest): Promise<void> {
  request.outlet.listen(request);
  try {
    // A synchronous response is not awaited. Refusals must be sent at once, or a burst of them would fill the budget.
    const response = app.fetch(fetchRequestOf(request), request);
    await sendResponse(request, response instanceof Promise ? await response : response);
  } catch (reason) {
    request.outlet.abort();
    reportFault(reason);
  } finally {
    request.end();
  }
}
