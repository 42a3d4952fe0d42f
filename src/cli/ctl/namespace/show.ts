/** `namespace list`, `get` and `usage`. */

import { withRevision } from "../../../base/conditions/condition.ts";
import { keyText } from "../../../base/text/key_text.ts";
import { Namespaces } from "../../../client/messages/mod.ts";
import { readTenants } from "../../../client/rollback/mod.ts";
import { openSession } from "../../../connection/mod.ts";
import { badArguments, type Invocation } from "../../../terminal/command_line/mod.ts";
import { harmlessJson } from "../../../terminal/output/mod.ts";
import { expectArguments } from "../numbers.ts";
import { isJson, shareConditions } from "../../overview/mod.ts";
import { readBytes } from "../../target.ts";
import { readName } from "./arguments.ts";
import { listText, namespaceJson, namespaceText, tenantJson, tenantsText, warningsText } from "./report.ts";
import { callService } from "./service.ts";

export async function listNamespaces(invocation: Invocation): Promise<void> {
  const { console } = invocation;
  expectArguments(invocation, 0, "namespace list does not accept any arguments");
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  const response = await callService(session, Namespaces.list, {});
  const { namespaces } = response;
  const ignored = response.ignored.map(({ name, reason }) => ({ name: keyText(name), reason }));
  if (asJson) {
    console.out(`${harmlessJson({ namespaces: namespaces.map((one) => namespaceJson(one)), ignored })}\n`);
    return;
  }
  console.out(namespaces.length === 0 ? "No namespaces\n" : listText(namespaces));
  console.error(namespaces.map(warningsText).join(""));
  for (const { name, reason } of ignored) {
    console.error(`Warning: the definition of ${name} is ignored (${reason}); "namespace delete" removes it\n`);
  }
}

export async function getNamespace(invocation: Invocation): Promise<void> {
  const { console } = invocation;
  const name = readName(invocation, "get");
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  let page = await callService(session, Namespaces.get, { name });
  const children = [...page.children];
  while (page.has_more_children) {
    page = await callService(session, Namespaces.get, { name, children_after: children.at(-1)!.prefix });
    children.push(...page.children);
  }
  const namespace = page.namespace!;
  console.out(asJson ? `${harmlessJson(namespaceJson(namespace, children))}\n` : namespaceText(namespace, children));
  if (asJson) return;
  console.error(warningsText(namespace));
  const tenants = await readTenants((request) => callService(session, Namespaces.usage, request), new Uint8Array());
  const { revision } = page.header!;
  for (const found of shareConditions(tenants, namespace.name)) {
    const { text, remedy } = withRevision(found, Number(revision));
    console.error(`Warning: ${text}\nTo make room, ${remedy}.\n`);
  }
}

export async function showUsage(invocation: Invocation): Promise<void> {
  const { console, arguments: [prefix = "", ...others] } = invocation;
  if (others.length > 0) throw badArguments("namespace usage takes at most one prefix");
  const session = await openSession(invocation);
  const asJson = isJson(session.display.format);
  const found = await readTenants((request) => callService(session, Namespaces.usage, request), readBytes(prefix));
  const tenants = found.tenants.filter(({ is_parent, usage }) => !is_parent || usage!.stored_bytes > 0n);
  if (asJson) {
    const named = tenants.map((tenant) => ({ name: keyText(tenant.name), ...tenantJson(tenant) }));
    console.out(`${harmlessJson({ tenants: named })}\n`);
  } else console.out(tenants.length === 0 ? "No tenant whose keys you may all read\n" : tenantsText(tenants));
}
