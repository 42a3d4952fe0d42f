import { join } from "node:path";
import { LocalMember, type LocalMemberOptions } from "./member.ts";

export interface MemberAddress {
  readonly name: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
}

/** The members of a new cluster, not started yet. Each has its data directory in `options.directory`. */
export function localCluster(addresses: readonly MemberAddress[], options: LocalMemberOptions): LocalMember[] {
  const cluster = addresses.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  return addresses.map(({ name, clientUrl, peerUrl }) =>
    new LocalMember({
      ...options,
      flags: [
        ...["--name", name, "--data-dir", join(options.directory, name), "--initial-cluster", cluster],
        ...["--listen-client-urls", clientUrl, "--advertise-client-urls", clientUrl],
        ...["--listen-peer-urls", peerUrl, "--initial-advertise-peer-urls", peerUrl],
        ...options.flags,
      ],
    })
  );
}
