/** URLs of peers, as etcd's flags and member lists write them. */

import type { ListenAddress } from "../../../io/net.ts";

export interface PeerUrl {
  /** "https" if the connection uses TLS, and otherwise "http". This also applies to unixs:// and unix:// URLs. */
  readonly scheme: "http" | "https";
  readonly address: ListenAddress;
  /** For the Host field: "10.0.0.1:2380", "[::1]:2380", "localhost" for a Unix socket. */
  readonly host: string;
  /** The URL as it was written, for messages. */
  readonly text: string;
}

const DEFAULT_PORTS = { http: 80, https: 443 };

/** Reads "http://host:port", "https://host:port", "unix://path", "unixs://path"; undefined for anything else. */
export function parsePeerUrl(text: string): PeerUrl | undefined {
  const unix = /^unix(s?):\/\/([^?#]+)$/.exec(text);
  if (unix !== null) {
    return { scheme: unix[1] === "" ? "http" : "https", address: { path: unix[2] }, host: "localhost", text };
  }
  const match = /^(https?):\/\/(?:\[([0-9A-Fa-f:.]+(?:%25[^\]/?#@\s]+)?)\]|([^:/?#@[\]\s]+))(?::([0-9]{1,5}))?\/?$/
    .exec(text);
  if (match === null) return undefined;
  const [, scheme, ipv6, name, portText] = match as unknown as ["", "http" | "https", string?, string?, string?];
  const port = portText === undefined ? DEFAULT_PORTS[scheme] : Number(portText);
  if (port > 65535) return undefined;
  const bare = ipv6 === undefined ? name! : `[${ipv6.split("%", 1)[0]}]`;
  return {
    scheme,
    address: { host: ipv6?.replace("%25", "%") ?? name!, port },
    host: portText === undefined ? bare : `${bare}:${port}`,
    text,
  };
}
