/** The console's client, which calls the member that served this page, and the user's cookie-based session. */

import { computed, signal } from "@preact/signals";
import { contains, type KeySpan } from "../base/key_spans.ts";
import { isMonitor } from "../base/privileges.ts";
import { Inspect, type WhoAmIResponse } from "../client/messages/mod.ts";
import { type Client, connectBare, EtcdError, isTokenError } from "../client/mod.ts";
import { deadlineMs, transferDeadlineMs, within } from "./deadline.ts";

const API = new URL("api", location.href).href;

const client = connectBare(API);

/** Each unary call gets a deadline. Streams get none, because a search or a watch may take any time. */
export const etcd: Pick<Client, "call" | "stream" | "watch"> = {
  ...client,
  call: (method, request, options) =>
    client.call(method, request, { ...options, signal: within(deadlineMs(method, request), options?.signal) }),
};

export const who = signal<WhoAmIResponse | undefined>(undefined);

export const mustLogIn = computed(() => who.value?.is_access_control_enabled === true && who.value.user === "");

/** The user whose session is open: "" without authentication, and undefined on the sign-in page. */
export const sessionUser = computed(() => mustLogIn.value ? undefined : who.value?.user);

/** A value of the enum keelson.v1.ConsoleMode. */
const READ_ONLY = 2;

/** False if the console is read-only. Buttons that write are then hidden, since the server would refuse them. */
export const mayWrite = computed(() => who.value !== undefined && who.value.console_mode !== READ_ONLY);

export const mayAdminister = computed(() => mayWrite.value && who.value!.is_admin);

/** Whether the user may see the load and the key count of the whole cluster. */
export const mayMonitor = computed(() => isMonitor(who.value));

/** Returns the keys that the user may access. */
export function permitted(kind: "read" | "write"): KeySpan[] {
  if (kind === "write" && !mayWrite.value) return [];
  const spans = who.value?.permitted?.[kind] ?? [];
  return spans.map(({ start, end }) => ({ start, end: end.length > 0 ? end : undefined }));
}

/** Whether the user may change all keys of `span`. That needs both permissions, since the console compares first. */
export function mayChange(span: KeySpan): boolean {
  return contains(permitted("read"), span) && contains(permitted("write"), span);
}

/** Grows with each write that this page attempts, and with Refresh on Access. Screens then reload their data. */
export const writeCount = signal(0);

/** Follows changes of the user's permissions. The end of a session is left to `explain`, as one member may lag. */
export async function refreshWho(): Promise<void> {
  const fresh = await etcd.call(Inspect.whoAmI, {}).catch(() => undefined);
  if (fresh !== undefined && !mustLogIn.value && (fresh.user !== "" || !fresh.is_access_control_enabled)) {
    who.value = { ...fresh, permitted: fresh.permitted ?? who.value!.permitted };
  }
}

export async function learnWho(): Promise<void> {
  const fresh = await etcd.call(Inspect.whoAmI, {});
  // `logOut` clears the user first, so only the cluster can have ended this session.
  if (who.value?.user && fresh.user === "" && fresh.is_access_control_enabled) sessionProblem.value = SESSION_ENDED;
  who.value = fresh;
}

/**
 * Loads the current user. If the URL has a one-time code from `keelson console`, logs in with it first. Rejects with an
 * EtcdError.
 */
export async function begin(): Promise<void> {
  const code = /^#link=(.+)/.exec(location.hash)?.[1];
  if (code === undefined) return await learnWho();
  location.replace("#/overview");
  // If this browser has already used the link, the login fails, but the earlier session is still valid.
  await logIn("", code).catch(() => learnWho());
}

/** Opens a console session for the user `name`. Rejects with an EtcdError if the server refuses the login. */
export async function logIn(name: string, password: string): Promise<void> {
  await leaving;
  const response = await fetch(`${API}/session`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name, password }),
    signal: within(transferDeadlineMs(0)),
  });
  if (!response.ok) throw new EtcdError("UNAUTHENTICATED", await messageOf(response));
  sessionProblem.value = "";
  await learnWho();
}

async function messageOf(response: Response): Promise<string> {
  const { message } = await response.json().catch(() => ({})) as { message?: string };
  return message ?? `HTTP status ${response.status}`;
}

const SESSION_ENDED = "Your session has expired, or was revoked.";

/** Says why the last session has ended, or why its logout may not have revoked its token. Empty after a logout. */
export const sessionProblem = signal("");

/** The logout request in flight. Its response removes the cookie, so a new login must wait for it. */
let leaving: Promise<unknown> = Promise.resolve();

/** Shows the sign-in form at once, because a cluster without a quorum takes seconds to respond. */
export async function logOut(): Promise<void> {
  who.value = { ...who.value!, user: "" };
  const sent = fetch(`${API}/session`, {
    method: "DELETE",
    headers: { "content-type": "application/json" },
    keepalive: true,
  });
  leaving = sent.catch(() => {});
  sessionProblem.value = await sent.then(logoutProblemOf, (error) => `Signing out failed (${error}).`);
  // Under `keelson console`, even WhoAmI fails without a session.
  await learnWho().catch(() => location.reload());
}

async function logoutProblemOf(response: Response): Promise<string> {
  if (response.ok) return "";
  if (response.status === 401) return "This member no longer knew your login. It had probably expired.";
  return `Your login may still be valid elsewhere (${await messageOf(response)}).`;
}

/** Whether the member or its cluster is unavailable, so that the same request may succeed later. */
export function isOutage(error: unknown): boolean {
  return error instanceof EtcdError && (error.status === "UNAVAILABLE" || error.status === "DEADLINE_EXCEEDED");
}

const TOO_LATE = "The cluster did not respond in time. It may have no leader.";
const TOO_LARGE = "The request is larger than the member's --max-request-bytes.";

const EXPLAINED: Readonly<Record<string, string>> = {
  "PERMISSION_DENIED": "Permission denied.",
  "REVISION_OF_AUTH_STORE_IS_OLD": "Users or roles have changed meanwhile.",
  "NO_LEADER": "The cluster has no leader at the moment. Try again later.",
  "REQUEST_TIMED_OUT": TOO_LATE,
  DEADLINE_EXCEEDED: TOO_LATE,
  "REQUIRED_REVISION_HAS_BEEN_COMPACTED": "This revision has been compacted.",
  "REQUIRED_REVISION_IS_A_FUTURE_REVISION": "This revision does not exist yet.",
  "DATABASE_SPACE_EXCEEDED": "The quota is exceeded, so writes are rejected. See Space.",
  "MESSAGE_TOO_LARGE": TOO_LARGE,
  "REQUEST_IS_TOO_LARGE": TOO_LARGE,
  "SERVER_STOPPED": "The member that served this page has stopped.",
  UNAVAILABLE: "The member that served this page is not responding.",
};

/** Returns a user-friendly message for an error. If the session has ended, also brings up the sign-in form. */
export function explain(error: unknown): string {
  if (error instanceof TypeError && error.message.includes("module")) {
    return "Part of this page failed to load. The server may have been upgraded: reload the page.";
  }
  if (!(error instanceof EtcdError)) return error instanceof Error ? error.message : String(error);
  if (isTokenError(error)) learnWho().catch(() => {});
  return EXPLAINED[error.reason] ?? error.message.replace(/^etcdserver: /, "");
}
