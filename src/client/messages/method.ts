/** An RPC as the client knows it. gen/methods.ts has one for each RPC. */

import type { Schema } from "./schema.ts";

export interface Method<Request, Response> {
  /** The RPC's path, in the form "/PACKAGE.SERVICE/METHOD". */
  readonly path: string;
  readonly request: Schema<Request>;
  readonly response: Schema<Response>;
  /** Whether the call is safe to repeat. Other calls are retried only if no server can have received them. */
  readonly isRepeatable: boolean;
}

export function once<Request, Response>(
  path: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return { path, request, response, isRepeatable: false };
}

export function repeatable<Request, Response>(
  path: string,
  request: Schema<Request>,
  response: Schema<Response>,
): Method<Request, Response> {
  return { path, request, response, isRepeatable: true };
}

/**
 * Returns `methods()`. Generated code marks this call as pure, so that a bundler can leave out a service that a program
 * does not use, with its messages.
 */
export function removable<Service>(methods: () => Service): Service {
  return methods();
}
