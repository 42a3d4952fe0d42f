/** The client's reference: what a program imports, and every type that it can reach from there. */

import { type Declaration, declarationsOf, type Declared } from "./declarations.ts";

/** The declarations under each heading of the page, as a module in src followed by names that it declares. */
const ROOTS: Readonly<Record<string, readonly (readonly [module: string, ...names: string[]])[]>> = {
  "Connecting": [["client/mod", "connect"], ["client/grpc/mod", "connect"]],
  "The client": [["client/client", "Client"]],
  "Keys and values": [["client/entry", "Entry"], ["client/range", "Bytes", "Keys"], ["client/caller", "CallOptions"], [
    "client/key_values",
    "ReadOptions",
    "ListOptions",
    "EntryList",
    "WriteOptions",
  ], ["client/update", "Updater", "OptionalUpdater", "SKIP", "DELETE"]],
  "Typed values": [["client/typed/view", "View"], ["client/typed/schema", "ValueError"]],
  "Transactions": [["client/txn", "Txn", "version", "createRevision", "modRevision", "value", "leaseId"]],
  "Watches": [["client/watch", "Watch", "WatchOptions"], ["client/observed", "Observed"]],
  "Leases and registrations": [["client/lease", "Lease"], ["client/registration", "Registration", "RegisterOptions"]],
  "Locks and elections": [["client/locks/held", "Held", "HoldOptions"], ["client/locks/election", "Election"]],
  "Errors": [["client/error", "EtcdError"]],
  "Testing": [["package/testing/mod", "startServer"]],
};

/** The modules whose declarations the page needs. */
export const CLIENT_MODULES: readonly string[] = [...new Set(Object.values(ROOTS).flat().map(([module]) => module))];

/** Matches the class members that the page omits, because programs do not call them by name. */
const HIDDEN = /^(?:#private|private |constructor|\[)/;
/** These types are omitted, because the page on errors explains them. */
const ELSEWHERE = ["EtcdText", "ErrorReason"];

/** Returns the client's reference page in Markdown. `files` has the texts of the declaration files, by module. */
export function clientPage(files: ReadonlyMap<string, string>): string {
  const byModule = new Map([...files].map(([module, text]) => [module, declarationsOf(text)]));
  const sections = Object.entries(ROOTS).map(([heading, roots]) => ({
    heading,
    declarations: roots.flatMap(([module, ...names]) =>
      names.map((name) => byModule.get(module)!.find((each) => each.name === name)!)
    ),
  }));
  // Omit the protobuf message types, which the API reference describes.
  const types = new Map(
    [...byModule].filter(([module]) => /^(?:client|package)\/(?!messages)/.test(module)).flatMap(([, all]) => all)
      .filter(({ name, text }) => !/^(?:const|function) /.test(text) && !ELSEWHERE.includes(name))
      .map((type) => [type.name, type]),
  );
  const placed = new Set(sections.flatMap(({ declarations }) => declarations));
  for (const { declarations } of sections) {
    // The loop also visits the types that it appends to the list.
    for (const declaration of declarations) {
      for (const type of usedBy(declaration, types)) {
        if (!placed.has(type)) declarations.push(type);
        placed.add(type);
      }
    }
  }
  return `# Client reference

The types of \`keelson\`, \`keelson/grpc\` and \`keelson/testing\`. [The guide](../client.md) has examples. Raw calls use the
messages of [the API](api.md), and [Errors](errors.md) lists the texts of \`EtcdText\`.

Clients, watches, leases, registrations and locks end with a block that declares them with \`await using\`, and so does an
\`Observed\` with \`using\`.

${
    sections.map(({ heading, declarations }) =>
      `## ${heading}\n\n${declarations.map((declaration) => entryOf(declaration, types)).join("\n")}`
    ).join("\n")
  }`;
}

function visibleMembers({ members = [] }: Declaration): Declared[] {
  return members.filter(({ text, comment }) => !HIDDEN.test(text) && !comment.startsWith("@internal"));
}

function usedBy(declaration: Declaration, types: ReadonlyMap<string, Declaration>): Declaration[] {
  const text = [declaration, ...visibleMembers(declaration)].map(({ text }) => text).join(" ");
  const names = new Set(
    text.replace(/\/\*\*(?:[^*]|\*(?!\/))*| implements .{0,120}?Disposable\b/g, "").match(/\b[A-Z]\w+/g),
  );
  return [...names].flatMap((name) => name === declaration.name ? [] : types.get(name) ?? []);
}

function entryOf(declaration: Declaration, types: ReadonlyMap<string, Declaration>): string {
  const { name, text, comment, members } = declaration;
  const links = usedBy(declaration, types).map(({ name }) => `[${name}](#${name.toLowerCase()})`);
  const list = visibleMembers(declaration).map(({ text, comment }) => {
    const signature = text.replace(/(?:, )?\.\.\.rest: never\[\]|readonly /g, "").replace(/^get (\w+)\(\)/, "$1");
    return `- \`${signature.replace(/\s+/g, " ")}\`${comment && `\\\n  ${comment.replace(/(?<!\s)\s*\n/g, " ")}`}`;
  });
  return [
    `### ${name}`,
    comment,
    members === undefined || text.includes(" extends ") ? `\`\`\`ts\n${text}\n\`\`\`` : "",
    list.join("\n"),
    links.length === 0 ? "" : `See ${links.join(", ")}.`,
  ].filter((part) => part !== "").join("\n\n") + "\n";
}
