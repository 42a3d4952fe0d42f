/** Classifies hosts as loopback or wildcard. A host is a name or an IP address, IPv6 with or without brackets. */

/** Whether only this machine can reach `host`: "localhost", 127.0.0.0/8 (also IPv4-mapped), or ::1. */
export function isLoopbackHost(host: string): boolean {
  return /^(?:localhost|127(?:\.\d+){3}|\[::1\]|\[::ffff:7f[0-9a-f]{2}:[0-9a-f]+\])$/.test(canonical(host));
}

/** Whether a listener on `host` serves every address of the machine: 0.0.0.0 or ::. */
export function isWildcardHost(host: string): boolean {
  return ["0.0.0.0", "[::]", "[::ffff:0:0]"].includes(canonical(host));
}

/** Whether an endpoint ("host:port", a URL, or a Unix socket's URL) is one that only this machine can reach. */
export function isLoopbackEndpoint(endpoint: string): boolean {
  return isSocketEndpoint(endpoint) || isLoopbackHost(hostOfEndpoint(endpoint));
}

/** Whether an endpoint is a Unix socket's URL. */
export function isSocketEndpoint(endpoint: string): boolean {
  return /^unixs?:/.test(endpoint);
}

/** Returns the host of "host:port" or of a URL, in a form that is the same for all its spellings. */
export function hostOfEndpoint(endpoint: string): string {
  return canonical(/^(?:[a-z]+:\/\/)?(\[[^\]]*\]|[^:/]*)/.exec(endpoint)![1]);
}

/** Returns the host in lower case, and an IPv6 address in its shortest form within brackets. */
function canonical(host: string): string {
  if (!host.includes(":")) return host.toLowerCase();
  return URL.parse(`http://[${host.replace(/^\[|\]$/g, "")}]`)?.hostname ?? host;
}

/** Joins a host and a port. An IPv6 address is enclosed in brackets. */
export function hostAndPort(host: string, port: number | string): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns the IP address in a connection's remote address, without port and brackets. A Unix socket's "@" stays. */
export function remoteHost(remoteAddress: string): string {
  if (!remoteAddress.startsWith("[")) return remoteAddress.split(":", 1)[0];
  const address = remoteAddress.slice(1, remoteAddress.indexOf("]"));
  // "::ffff:192.0.2.1" is an IPv4 client of a dual-stack socket.
  return address.includes(".") ? address.slice(address.lastIndexOf(":") + 1) : address;
}
