/** Fetches keys, leases, members, namespaces, users and roles from a member, as completion candidates. */

import { utf8 } from "../../base/bytes.ts";
import { strictText } from "../../base/text/strict_utf8.ts";
import { keyText } from "../../base/text/key_text.ts";
import { type Caller, EtcdError, prefixEnd } from "../../client/mod.ts";
import { Auth, Cluster, KV, Lease, Namespaces } from "../../client/messages/mod.ts";
import { CommandError, type Console } from "../../terminal/command_line/mod.ts";
import { leaseIdText } from "../../terminal/output/mod.ts";
import type { Candidate, NameSource } from "./candidates.ts";
import { openCaller, readSettings } from "../../connection/mod.ts";

/** The maximum number of candidates. */
const COMPLETIONS_MAX = 200;
/** The number of keys per request. */
const COMPLETION_PAGE = 50;
/** The timeout of a whole completion. */
const COMPLETION_MS_MAX = 1000;

/** The source returns no candidates if no member responds in time, or if the user lacks permission. */
export function namesFrom(console: Console): NameSource {
  return async (kind, prefix, flags) => {
    const signal = AbortSignal.timeout(COMPLETION_MS_MAX);
    try {
      // Try to connect only once, because shell completion must not wait for a member that is down.
      const caller = openCaller({ ...await readSettings(flags, console), dialTimeoutMs: 0 });
      switch (kind) {
        case "key":
          return await keysBelow(caller, prefix, signal);
        case "lease": {
          const { leases } = await caller.call(Lease.leases, {}, { signal });
          return leases.slice(0, COMPLETIONS_MAX).map(({ ID }) => ({ text: leaseIdText(ID) }));
        }
        case "member": {
          const { members } = await caller.call(Cluster.memberList, {}, { signal });
          // A gRPC proxy lists proxies instead of members, with ID 0.
          return members.filter(({ ID }) => ID !== 0n).map(({ ID, name }) => ({
            text: ID.toString(16),
            about: name || "not started yet",
          }));
        }
        case "namespace": {
          const { namespaces } = await caller.call(Namespaces.list, {}, { signal });
          return namespaces.map((one) => ({ text: keyText(one.name), about: keyText(one.prefix) }))
            .filter(({ text }) => text.startsWith(prefix)).slice(0, COMPLETIONS_MAX);
        }
        case "user":
          return (await caller.call(Auth.userList, {}, { signal })).users.map((text) => ({ text }));
        case "role":
          return (await caller.call(Auth.roleList, {}, { signal })).roles.map((text) => ({ text }));
      }
    } catch (error) {
      if (error instanceof EtcdError || error instanceof CommandError) return [];
      throw error;
    }
  };
}

/**
 * Returns the keys that begin with `prefix`, each cut off after its next slash. The rest of a folder is skipped, so
 * even a million keys in it cost only one more request.
 */
export async function keysBelow(caller: Caller, prefix: string, signal: AbortSignal): Promise<Candidate[]> {
  const found: Candidate[] = [];
  const end = prefix === "" ? new Uint8Array(1) : prefixEnd(utf8(prefix));
  for (let from = prefix === "" ? new Uint8Array(1) : utf8(prefix); found.length < COMPLETIONS_MAX;) {
    const request = { key: from, range_end: end, limit: BigInt(COMPLETION_PAGE), keys_only: true, serializable: true };
    const { kvs, more } = await caller.call(KV.range, request, { signal });
    for (const { key } of kvs) {
      const text = textOf(key);
      from = new Uint8Array([...key, 0]);
      if (text === undefined) continue;
      const slash = text.indexOf("/", prefix.length);
      const shown = slash < 0 ? text : text.slice(0, slash + 1);
      if (shown !== found.at(-1)?.text) found.push({ text: shown });
      if (slash >= 0) from = prefixEnd(utf8(shown));
    }
    if (!more) break;
  }
  return found.slice(0, COMPLETIONS_MAX);
}

/** Decodes a key. Returns undefined if it is not printable UTF-8, which a shell could not show on one line. */
function textOf(key: Uint8Array): string | undefined {
  const text = strictText(key);
  return text !== undefined && /^\P{C}+$/u.test(text) ? text : undefined;
}
