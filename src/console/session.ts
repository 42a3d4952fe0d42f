/** Who asks whom: the client of the member that served this page, and the user that it knows by a cookie. */

import { computed, signal } from "@preact/signals";
import { Inspect, type WhoAmIResponse } from "../client/messages/mod.ts";
import { connect, EtcdError } from "../client/mod.ts";

const API = new URL("api", location.href).href;

export const etcd = connect(API);

export const who = signal<WhoAmIResponse | undefined>(undefined);

export const mustLogIn = computed(() => who.value?.is_access_control_enabled === true && who.value.user === "");

/** ConsoleMode of keelson.v1. */
const READ_ONLY = 2;

/** Buttons that change something are not offered where the server would refuse it. */
export const mayWrite = computed(() => who.value !== undefined && who.value.console_mode !== READ_ONLY);

export async function learnWho(): Promise<void> {
  who.value = await etcd.call(Inspect.whoAmI, {});
}

/** The first request. `keelson console` prints links with a code, which opens a session. Rejects with an EtcdError. */
export async function begin(): Promise<void> {
  const code = /^#link=(.+)/.exec(location.hash)?.[1];
  if (code === undefined) return await learnWho();
  location.replace("#/overview");
  // The link may have been used by this very browser, whose session then still holds.
  await logIn("", code).catch(learnWho);
}

/** Rejects with an EtcdError. */
export async function logIn(name: string, password: string): Promise<void> {
  await leaving;
  const response = await fetch(`${API}/session`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name, password }),
  });
  if (!response.ok) throw new EtcdError("UNAUTHENTICATED", await messageOf(response));
  logoutProblem.value = "";
  await learnWho();
}

async function messageOf(response: Response): Promise<string> {
  const { message } = await response.json().catch(() => ({})) as { message?: string };
  return message ?? `HTTP status ${response.status}`;
}

/** Why the last logout has left its token valid; empty if it has not. */
export const logoutProblem = signal("");

/** Its response removes the cookie, so a new login must wait for it. */
let leaving: Promise<unknown> = Promise.resolve();

/** Shows the form at once, because a cluster without a quorum takes seconds to respond. */
export async function logOut(): Promise<void> {
  who.value = { ...who.value!, user: "" };
  const sent = fetch(`${API}/session`, {
    method: "DELETE",
    headers: { "content-type": "application/json" },
    keepalive: true,
  });
  leaving = sent.catch(() => {});
  logoutProblem.value = await sent.then(logoutProblemOf, (error) => `Signing out failed (${error}).`);
  // Under `keelson console` not even this can be asked without a session.
  await learnWho().catch(() => location.reload());
}

async function logoutProblemOf(response: Response): Promise<string> {
  if (response.ok) return "";
  if (response.status === 401) return "This member no longer knew your login. It had probably expired.";
  return `Your login may still be valid elsewhere (${await messageOf(response)}).`;
}

const TOO_LATE = "The cluster did not respond in time. It may have no leader.";

const EXPLAINED: Readonly<Record<string, string>> = {
  "PERMISSION_DENIED": "Permission denied.",
  "NO_LEADER": "The cluster has no leader at the moment. Try again later.",
  "REQUEST_TIMED_OUT": TOO_LATE,
  DEADLINE_EXCEEDED: TOO_LATE,
  "REQUIRED_REVISION_HAS_BEEN_COMPACTED": "This revision has been compacted.",
  "DATABASE_SPACE_EXCEEDED": "The quota is exceeded, so writes are rejected. See Space.",
  UNAVAILABLE: "The member that served this page is not responding.",
};

/** An error in words for people. Asks for a login where that is what is missing. */
export function explain(error: unknown): string {
  if (error instanceof TypeError && error.message.includes("module")) {
    return "Part of this page failed to load. The server may have been upgraded: reload the page.";
  }
  if (!(error instanceof EtcdError)) return String(error);
  if (error.status === "UNAUTHENTICATED" || error.reason === "USER_NAME_IS_EMPTY") {
    learnWho().catch(() => {});
  }
  return EXPLAINED[error.reason] ?? error.message.replace(/^etcdserver: /, "");
}
