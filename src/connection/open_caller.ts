/** Creates a command's RPC client from its `ClientSettings`. */

import { Caller, EtcdError } from "../client/mod.ts";
import { openTransports } from "../client/grpc/mod.ts";
import { badArguments, CommandError, ExitCode } from "../terminal/command_line/mod.ts";
import type { ClientSettings } from "./settings.ts";

/** The default size limit of a request. It is etcdctl's, and a little above the default limit of servers. */
const REQUEST_SIZE_MAX = 2 * 1024 * 1024;

/** Throws a CommandError if there is no endpoint, or one is invalid. */
export function openCaller(settings: ClientSettings): Caller {
  const { endpoints, login, tls } = settings;
  if (endpoints.length === 0) throw new CommandError(ExitCode.BAD_CONNECTION, "etcdclient: no available endpoints");
  const options = {
    // Inherit from `tls` instead of copying it, because the certificate from a secret is renewed in place.
    tls: settings.skipsVerification
      ? Object.create(tls ?? null, { skipsVerification: { value: true, enumerable: true } })
      : tls,
    // As in etcdctl, a short --dial-timeout does not cut off a handshake that is in progress.
    connectTimeoutMs: Math.max(settings.dialTimeoutMs, settings.commandTimeoutMs),
    isSoleEndpoint: settings.isDiagnosing && endpoints.length === 1,
    pings: { intervalMs: settings.keepaliveMs, timeoutMs: settings.keepaliveTimeoutMs },
    ...settings.responseSizeMax > 0 ? { responseSizeMax: settings.responseSizeMax } : {},
  };
  try {
    return new Caller(openTransports(endpoints, options), {
      ...login?.kind === "token" ? { token: login.token } : {},
      ...login?.kind === "password" ? { user: login.name, password: login.password } : {},
      connectTimeoutMs: settings.dialTimeoutMs,
      requestSizeMax: settings.requestSizeMax > 0 ? settings.requestSizeMax : REQUEST_SIZE_MAX,
    });
  } catch (error) {
    if (!(error instanceof EtcdError)) throw error;
    throw badArguments(error.message);
  }
}
