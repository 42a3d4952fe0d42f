import { deepStrictEqual } from "node:assert";
import { gateway } from "../../processes/gateway.ts";
import type { LibraryName } from "./page.ts";
import type { Site } from "./site.ts";

const LIBRARIES: LibraryName[] = ["grpc-web", "protobuf-ts", "connect-web, Connect", "connect-web, gRPC-Web"];

/** What OpenTelemetry and Sentry add to a page's requests. */
export const TRACING = {
  "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01",
  "tracestate": "a=1",
  "baggage": "b=2",
  "sentry-trace": "0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-1",
};

/** The RPC libraries that pages have, against a member with authentication. */
export async function rpc(site: Site): Promise<void> {
  const [{ url }] = (await site.cluster({ name: "rpc", flags: ["--bcrypt-cost", "4"] })).members;
  const root = { name: "root", password: "root" };
  const call = (path: string, request: object) => gateway<{ token: string }>(url, path, request, undefined, 60_000);
  await call("auth/user/add", root);
  await call("auth/user/grant", { user: "root", role: "root" });
  await call("auth/enable", {});
  const { token } = await call("auth/authenticate", root);
  const expected = { error: "3: etcdserver: user name is empty", length: 100_000 };
  await Promise.all(LIBRARIES.map(async (library) => {
    await site.check(`${library}: an error, a login and calls`, async ({ named }) => {
      deepStrictEqual(await named.call("calls", library, url, false, {}), expected);
    });
    await site.check(`${library}: the same with credentials and tracing headers`, async ({ named }) => {
      deepStrictEqual(await named.call("calls", library, url, true, TRACING), expected);
    });
    await site.check(`${library}: a watch lasts through heartbeats`, async ({ named }) => {
      deepStrictEqual(await named.call("watch", library, url, token), ["created", "heartbeat", "heartbeat", "event"]);
    });
  }));
}
