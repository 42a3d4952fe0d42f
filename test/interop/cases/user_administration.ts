import { join } from "node:path";
import { delay, until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { Case, Context } from "../context.ts";
import { programPath } from "../tools.ts";
import { CLIENT_DIRECTORY, NODE_ETCD3 } from "./node_client.ts";

const SET_UP = [
  ...["user add root:root", "user grant-role root root", "user add app:secret", "role add app"],
  ...["role grant-permission app read --prefix a/", "user grant-role app app", "auth enable"],
];

/** Commands before a write, and after it. The user lacks the permission in between, if at all. */
type Step = readonly [name: string, before: readonly string[], after: readonly string[]];

const ROUTINE: readonly Step[] = [
  ["same-password", ["user passwd app --interactive=false"], []],
  ["permission", ["role revoke-permission app --prefix a/"], ["role grant-permission app read --prefix a/"]],
  ["role-of-user", ["user revoke-role app app"], ["user grant-role app app"]],
  ["role", ["role delete app", "role add app"], [
    "user grant-role app app",
    "role grant-permission app read --prefix a/",
  ]],
  ["authentication", ["auth disable"], ["auth enable"]],
];
/** The client has to log in again. etcd3 does not: it resumes with the token that it has. */
const NEW_USER: Step = ["user", ["user delete app", "user add app:secret"], ["user grant-role app app"]];

export const userAdministration: Case = {
  name: "user_administration",
  about:
    "watches of etcdctl, Go's client and etcd3, direct and through the gRPC proxy, while their user is provisioned again",
  needs: [NODE_ETCD3],
  async run(context) {
    const server = await context.start("subject", ["--bcrypt-cost", "4"]);
    const administer = async (commands: readonly string[], user = ["--user", "root:root"]) => {
      for (const command of commands) {
        const args = ["--endpoints", server.endpoint, ...user, ...command.split(" ")];
        await executeOrThrow(programPath("etcdctl"), args, { input: "secret\n" });
      }
    };
    await administer(SET_UP, []);
    const port = context.takePort();
    const flags = ["grpc-proxy", "start", "--listen-addr", `127.0.0.1:${port}`, "--endpoints", server.endpoint];
    await context.launch("proxy", [...context.subject, ...flags]).listensAt(port);
    let followers = [...follow(context, "direct", server.endpoint), ...follow(context, "proxy", `127.0.0.1:${port}`)];
    await until(async () => {
      await administer(["put a/ready x"]);
      return followers.every((follower) => follower.keys().length > 0);
    }, "every client watches");

    const expected: string[] = [];
    for (const [name, before, after] of [...ROUTINE, NEW_USER]) {
      if (name === NEW_USER[0]) followers = followers.filter((follower) => !follower.name.startsWith("etcd3"));
      await administer([...before, `put a/${name}-during x`, ...after, `put a/${name}-after x`]);
      expected.push(`a/${name}-during`, `a/${name}-after`);
      for (const follower of followers) await follower.sees(expected);
    }

    await administer(["user revoke-role app app", "put a/forbidden x"]);
    await delay(500);
    for (const follower of followers) await follower.sees(expected);
  },
};

function follow(context: Context, way: string, endpoint: string) {
  const commands = {
    etcdctl: [programPath("etcdctl"), "--endpoints", endpoint, "--user", "app:secret", "watch", "--prefix", "a/"],
    go: [programPath("clientv3"), "--endpoint", endpoint, "--follow-as", "app:secret", "--prefix", "a/"],
    etcd3: ["node", join(CLIENT_DIRECTORY, "follow.mjs"), `http://${endpoint}`, "app", "secret", "a/"],
  };
  return Object.entries(commands).map(([client, command]) => {
    const name = `${client}-${way}`;
    const watcher = context.launch(name, command);
    const lines = () => watcher.logLines();
    const keys = () => lines().filter((line) => line.startsWith("a/"));
    const sees = async (expected: readonly string[]) => {
      const hasEnded = () => lines().some((line) => /^(ended|Error):/.test(line));
      await until(() => keys().includes(expected.at(-1)!) || hasEnded(), `${name} sees ${expected.at(-1)}`);
      const seen = keys().filter((key) => key !== "a/ready").join(" ");
      if (seen !== expected.join(" ")) throw new Error(`${name} saw\n  ${seen}\ninstead of\n  ${expected.join(" ")}`);
    };
    return { name, keys, sees };
  });
}
