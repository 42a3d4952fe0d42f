import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import {
  type CallKind,
  CALLS,
  CONNECT,
  differences,
  GATEWAY,
  GRPC,
  GRPC_WEB,
  outcomeOf,
  PEER,
  plainOutcomes,
  type Protocol,
  seed,
  type Target,
} from "../../http/request_forms/calls.ts";
import type { Forms } from "../../http/request_forms/form.ts";
import { HTTP1 } from "../../http/request_forms/http1.ts";
import { HTTP2 } from "../../http/request_forms/http2.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, memberFlags, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";

export const requestForms: Case = {
  name: "request_forms",
  isGate: true,
  about: "each kind of call, in each form of HTTP/1.0, 1.1 and 2, has etcd's response and stores what etcd stores",
  run: (context) => compare(context, "alone"),
};

export const requestFormPairs: Case = {
  name: "request_form_pairs",
  about: "the same for every pair of forms",
  release: "takes minutes",
  run: (context) => compare(context, "pairs"),
};

type Port = "client" | "tls" | "peer";

/** etcd serves its gateway over HTTP/2 only with TLS. It has neither Connect nor gRPC-Web. */
const ROUTES: readonly (readonly [Protocol, Forms, Port, reference: ServerKind])[] = [
  [GATEWAY, HTTP1, "client", "etcd"],
  [GATEWAY, HTTP2, "tls", "etcd"],
  [GRPC, HTTP2, "client", "etcd"],
  [PEER, HTTP1, "peer", "etcd"],
  [CONNECT, HTTP1, "client", "subject"],
  [CONNECT, HTTP2, "client", "subject"],
  [GRPC_WEB, HTTP1, "client", "subject"],
  [GRPC_WEB, HTTP2, "client", "subject"],
];

/** On Deno these get an error. */
const REFUSED_ON_DENO = /tabs around values/;

async function compare(context: Context, choice: "alone" | "pairs"): Promise<string> {
  const [etcd, subject] = await Promise.all([start(context, "etcd"), start(context, "subject")]);
  const isDeno = /\bdeno run\b/.test(context.settings.subject);
  const found: string[] = [];
  let count = 0;
  for (const [protocol, all, port, reference] of ROUTES) {
    // gRPC has no trailers in a request. etcd executes such a call and closes the connection; Keelson responds.
    const forms = [all.plain, ...all[choice]].filter(({ name }) => protocol !== GRPC || !name.includes("trailers")).map(
      (form) => isDeno && REFUSED_ON_DENO.test(form.name) ? { ...form, mayFail: true } : form,
    );
    const calls: readonly CallKind[] = protocol === PEER ? CALLS.filter(({ name }) => name === "range") : CALLS;
    const plain = plainOutcomes({ etcd, subject }[reference][port], protocol, all.plain);
    found.push(
      ...await differences(subject[port], protocol, calls, forms, (call, form) =>
        // Whether etcd serves a half-closed socket depends on a race.
        reference === "etcd" && !form.mayFail ? outcomeOf(etcd[port], protocol, call, form) : plain(call)),
    );
    count += calls.length * forms.length;
  }
  if (found.length > 0) throw new Error(`${found.length} of ${count} requests differ\n${found.join("\n")}`);
  return `${count} requests`;
}

async function start(context: Context, kind: ServerKind): Promise<Record<Port, Target>> {
  const { flags, client: url, peer } = memberFlags(context);
  const secure = `https://127.0.0.1:${context.takePort()}`;
  flags[flags.indexOf("--listen-client-urls") + 1] += `,${secure}`;
  await new Program(context, [...commandOf(context, kind), ...flags, "--auto-tls"]).serves();
  await seed(url);
  const at = (url: string) => ({ host: "127.0.0.1", port: Number(new URL(url).port), allowHalfOpen: true });
  return {
    client: { url, connect: () => connect(at(url)) },
    tls: { url, connect: () => connectTls({ ...at(secure), ALPNProtocols: ["h2"], rejectUnauthorized: false }) },
    peer: { url, connect: () => connect(at(peer)) },
  };
}
