/** Helm cannot derive the CA from the secret, so a Job of the chart fills in the ConfigMap that clients mount. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hostAndPort } from "../../base/addresses.ts";
import { utf8 } from "../../base/bytes.ts";
import { HttpClient } from "../../io/outbound/mod.ts";
import { failed, type Invocation } from "../../terminal/command_line/mod.ts";
import { caBundleOf } from "../trust/mod.ts";

const SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_MS_MAX = 30_000;

export async function publishCa(invocation: Invocation): Promise<void> {
  const { console, arguments: [name] } = invocation;
  const bundle = await caBundleOf(invocation);
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port = "443" } = console.environment;
  const read = (file: string): string => readFileSync(join(SERVICE_ACCOUNT, file), "utf8").trim();
  try {
    if (!host) throw new Error("KUBERNETES_SERVICE_HOST is not set; outside a pod, use `keelson cert ca`");
    const path = `/api/v1/namespaces/${read("namespace")}/configmaps/${encodeURIComponent(name)}`;
    const url = new URL(path, `https://${hostAndPort(host, port)}`);
    const { status, body } = await new HttpClient(read("ca.crt"), {}).send(url, {
      method: "PATCH",
      headers: { authorization: `Bearer ${read("token")}`, "content-type": "application/merge-patch+json" },
      body: utf8(JSON.stringify({ data: { "ca.crt": bundle } })),
      timeoutMs: REQUEST_MS_MAX,
    });
    if (status !== 200) throw new Error(`status ${status}: ${new TextDecoder().decode(body).trim()}`);
  } catch (error) {
    throw failed(`cannot update the ConfigMap ${name}: ${(error as Error).message}`);
  }
  console.out(`Wrote ca.crt to the ConfigMap ${name}.\n`);
}
