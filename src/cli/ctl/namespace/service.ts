/** Calls of `keelson.v1.Namespaces`, which only some members of a mixed cluster serve. */

import type { EtcdError } from "../../../client/mod.ts";
import type { Init, Method } from "../../../client/messages/mod.ts";
import type { Session } from "../../../connection/mod.ts";
import { badFeature, CommandError } from "../../../terminal/command_line/mod.ts";

/** Matches the prefix that a session, like etcdctl, puts before the message of an error that etcd does not define. */
const RPC_ERROR = /^rpc error: code = \w+ desc = (?:keelson: )?/;

/**
 * Calls a method of `keelson.v1.Namespaces`. If the session's endpoint lacks the service, tries each configured
 * endpoint in turn. Throws a CommandError.
 */
export async function callService<Request, Response>(
  session: Session,
  method: Method<Request, Response>,
  request: Init<Request>,
): Promise<Response> {
  const { endpoints } = session.settings;
  for (const endpoint of [undefined, ...endpoints.length > 1 ? endpoints : []]) {
    try {
      return await (endpoint === undefined ? session : session.at(endpoint)).call(method, request);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      if ((error.cause as EtcdError | undefined)?.status === "UNIMPLEMENTED") continue;
      throw new CommandError(error.code, error.message.replace(RPC_ERROR, ""));
    }
  }
  throw badFeature(
    `namespaces are not supported by ${endpoints.join(", ")}\n` +
      "Pass a Keelson member in --endpoints. etcd and proxies have no namespaces.",
  );
}
