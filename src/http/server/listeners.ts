/** Listeners for a list of URLs. */

import { isSecureScheme, type Network } from "../../io/net.ts";
import {
  type Acceptor,
  type ConnectionCounter,
  Listener,
  type ListenerOptions,
  type ListenerSecurity,
  type ListenUrl,
  type Traffic,
} from "./listener.ts";

export interface ListenersOptions {
  readonly network: Network;
  readonly limit: ConnectionCounter;
  /** The TLS configuration for `https` and `unixs` URLs. */
  readonly security?: ListenerSecurity;
  readonly passOn?: ListenerOptions["passOn"];
}

/** Opens the sockets for all URLs. Throws ListenError, with nothing left open. */
export async function openListeners(
  groups: readonly (readonly [urls: readonly ListenUrl[], traffic: Traffic])[],
  { network, limit, security, passOn }: ListenersOptions,
  acceptor: Acceptor,
): Promise<Listener[]> {
  const opened: Listener[] = [];
  try {
    for (const [urls, traffic] of groups) {
      for (const [url, schemes] of byAddress(urls)) {
        const speaks = schemes.isSecure ? { security, allowsCleartext: schemes.isCleartext } : {};
        const listener = await Listener.open(url, { traffic, limit, network, passOn, ...speaks });
        listener.accept(acceptor);
        opened.push(listener);
      }
    }
    return opened;
  } catch (error) {
    for (const listener of opened) listener.close();
    throw error;
  }
}

interface Schemes {
  isSecure: boolean;
  isCleartext: boolean;
}

/**
 * Groups URLs by address, since one socket serves them whatever their schemes. Maps the first URL of each address to
 * whether its socket serves TLS, cleartext or both.
 */
function byAddress(urls: readonly ListenUrl[]): Map<ListenUrl, Schemes> {
  const found = new Map<string, readonly [ListenUrl, Schemes]>();
  for (const url of urls) {
    const key = url.path || `${url.host}:${url.port}`;
    const [, schemes] = found.get(key) ?? [url, { isSecure: false, isCleartext: false }];
    if (isSecureScheme(url.scheme)) schemes.isSecure = true;
    else schemes.isCleartext = true;
    if (!found.has(key)) found.set(key, [url, schemes]);
  }
  return new Map(found.values());
}
