import { request } from "node:http";
import { until } from "../../harness/until.ts";
import { execute } from "../../processes/execute.ts";
import { Cluster, SETTLING, STEADY } from "../cluster/cluster.ts";
import type { Kind, Member, MemberPlan } from "../cluster/member.ts";
import { type Case, type Context, expectEqual } from "../context.ts";
import { programPath } from "../tools.ts";

const SLOWLY = { ...SETTLING, pollMs: 400 };

/** Runs a three-member cluster of etcd, and then one of Keelson at the same addresses, so that their IDs are equal. */
export const members: Case = {
  name: "members",
  about:
    "members added, promoted, updated and removed, the leadership moved, and what members ask each other, as by etcd",
  async run(context) {
    const address = () => `127.0.0.1:${context.takePort()}`;
    const plans = ["m1", "m2", "m3", "m4"].map((name) => ({ name, endpoint: address(), peerAddress: address() }));
    const expected = await tellOf(context, "etcd", plans);
    const actual = await tellOf(context, "subject", plans);
    expectEqual("a story of members", expected.join("\n"), actual.join("\n"));
    return `${expected.length} lines`;
  },
};

async function tellOf(context: Context, kind: Kind, plans: readonly MemberPlan[]): Promise<string[]> {
  const options = { defaults: { kind }, flags: [...STEADY, "--log-level=warn"], filePrefix: `${kind}-` };
  const cluster = await Cluster.start(context, plans.slice(0, 3), options);
  const story = new Story(cluster.members);
  await story.settle();
  await story.tell();
  await story.tellOfLearner(cluster.place({ ...plans[3], flags: ["--initial-cluster-state", "existing"] }));
  await cluster.stop();
  return story.lines;
}

class Story {
  readonly members: Member[];
  readonly lines: string[] = [];
  /** The IDs that depend on the time at which a member was added, by the member's name in this case. */
  readonly #ids = new Map<string, string>();

  constructor(members: Member[]) {
    this.members = members;
  }

  /** Waits until the cluster accepts membership changes, and makes the first member the leader. */
  async settle(): Promise<void> {
    const [first] = this.members;
    for (const member of this.members) {
      // A member refuses changes until its peers have been connected for 5 s. Afterwards it finds this URL in use.
      const add = () => etcdctl(member, ["member", "add", "twin", "--peer-urls", first.peerUrl]);
      await until(async () => (await add()).stderr.includes("Peer URLs already exists"), "a healthy cluster", SLOWLY);
    }
    await Promise.all(this.members.map(untilVersioned));
    const { ID, leader } = await this.#status(first);
    const id = BigInt(ID).toString(16);
    this.#ids.set("leader", id);
    if (ID === leader) return;
    await etcdctl(await this.#memberOf(leader), ["move-leader", id]);
    await this.#untilLed(this.members, (id) => id === ID);
  }

  async tell(): Promise<void> {
    const [leader, follower] = this.members;
    const peerUrls = ["--peer-urls", "http://127.0.0.1:9"];
    for (const format of ["simple", "json", "table", "fields"]) {
      await this.#do(leader, ["member", "list", "-w", format]);
    }
    await this.#do(follower, ["member", "list", "--consistency=s"]);
    await this.#do(follower, ["endpoint", "health", "--cluster"]);
    await this.#do(follower, ["member", "add", "late", "--learner", ...peerUrls]);
    await this.#know(follower, "late", peerUrls[1]);
    for (const through of [leader, follower]) {
      await this.#do(through, ["member", "promote", "late"]);
      await this.#do(through, ["member", "promote", "leader"]);
      await this.#do(through, ["member", "promote", "77"]);
      await this.#do(through, ["member", "update", "77", ...peerUrls]);
      await this.#do(through, ["member", "remove", "77"]);
      await this.#do(through, ["member", "add", "more", "--learner", "--peer-urls", "http://127.0.0.1:8"]);
      await this.#do(through, ["member", "add", "more", "--peer-urls", leader.peerUrl]);
      await this.#do(through, ["move-leader", "77"]);
      await this.#do(through, ["move-leader", "late"]);
    }
    await this.#do(follower, ["member", "update", "late", "--peer-urls", leader.peerUrl]);
    await this.#do(follower, ["member", "update", "late", "--peer-urls", "http://127.0.0.1:7"]);
    await this.#do(leader, ["member", "list"]);
    await this.#do(follower, ["member", "remove", "late", "-w", "json"]);
    await this.#do(follower, ["member", "remove", "late"]);
    await this.#do(leader, ["member", "add", "unheard", "-w", "json", "--peer-urls", "http://127.0.0.1:6"]);
    await this.#know(leader, "unheard", "http://127.0.0.1:6");
    await this.#do(leader, ["member", "add", "another", "--peer-urls", "http://127.0.0.1:8"]);
    await this.#know(leader, "another", "http://127.0.0.1:8");
    await this.#do(leader, ["member", "add", "more", "--peer-urls", "http://127.0.0.1:7"]);
    for (const name of ["leader", "unheard", "another"]) await this.#do(leader, ["member", "remove", name]);
    for (const [key, value] of [["a", "1"], ["b", "2"], ["a", "3"]]) await this.#do(leader, ["put", key, value]);
    await this.#do(leader, ["compaction", "3", "--physical"]);
    for (const member of [leader, follower]) await this.#askPeer(member);
  }

  /** A learner starts, catches up and is promoted. Then the leader is removed. */
  async tellOfLearner(member: Member): Promise<void> {
    const [leader, follower, third] = this.members;
    await this.#do(follower, ["member", "add", member.name, "--learner", "--peer-urls", member.peerUrl]);
    await this.#know(follower, "learner", member.peerUrl);
    // A learner serves no linearizable read, so the case waits for its readiness only after the promotion.
    const started = member.start();
    started.catch(() => {});
    await untilVersioned(member);
    await until(
      async () => {
        return (await etcdctl(member, ["get", "a", "--consistency=s"])).stdout !== "";
      },
      "the learner has caught up",
      SETTLING,
    );
    await this.#do(member, ["get", "a", "--consistency=s"]);
    await this.#do(member, ["get", "a"]);
    await this.#do(member, ["put", "a", "9"]);
    await this.#do(member, ["member", "list"]);
    await this.#do(member, ["endpoint", "hashkv"]);
    await this.#do(member, ["lease", "keep-alive", "--once", "77"]);
    await this.#do(leader, ["move-leader", "learner"]);
    await this.#askPeer(member);
    await this.#do(third, ["member", "promote", "learner"]);
    await this.#do(third, ["member", "promote", "learner"]);
    await started;
    await this.#do(member, ["put", "a", "10"]);
    await this.#do(member, ["member", "list", "-w", "table"]);
    const { ID } = await this.#status(leader);
    // etcd may exit before it responds, so only the effect is compared.
    await etcdctl(leader, ["member", "remove", this.#lookUp("leader").id]);
    await this.#untilLed([follower, member], (id) => id !== ID && id !== "0");
    await this.#do(member, ["put", "a", "11"]);
    await this.#do(follower, ["member", "list"]);
    await this.#do(follower, ["member", "promote", "leader"]);
    await this.#do(follower, ["member", "remove", "leader"]);
  }

  /** Sends the requests of the peer protocol. */
  async #askPeer({ peerUrl, name }: Member): Promise<void> {
    const { id } = this.#lookUp("leader");
    for (
      const [method, path, body] of [
        ["GET", "/members", ""],
        ["POST", "/members", ""],
        ["GET", "/version", ""],
        ["GET", "/downgrade/enabled", ""],
        ["GET", "/members/hashkv", "{}"],
        ["GET", "/members/hashkv", `{"revision":2}`],
        ["GET", "/members/hashkv", `{"revision":4}`],
        ["GET", "/members/hashkv", `{"revision":40}`],
        ["POST", `/members/promote/${BigInt(`0x${id}`)}`, ""],
        ["POST", "/members/promote/77", ""],
        ["POST", "/members/promote/x", ""],
        ["POST", "/leases", "\x08\x07"],
        ["POST", "/leases/internal", "\x0a\x02\x08\x07"],
        ["POST", "/leases/internal", "\xff"],
        ["GET", "/nothing", ""],
      ] as const
    ) this.#note(`${name}: ${method} ${path} ${JSON.stringify(body)}\n${await ask(peerUrl, method, path, body)}`);
  }

  /** Runs etcdctl. Its arguments may refer to members by their names in this case. */
  async #do(member: Member, words: string[]): Promise<void> {
    const told = `${member.name}: ${words.join(" ")}`;
    const { code, stdout, stderr } = await etcdctl(member, words.map((word) => this.#lookUp(word).id));
    // The client's own log lines contain addresses that vary between runs.
    const errors = stderr.split("\n").filter((line) => !line.startsWith("{")).join("\n");
    this.#note(`${told} (${code})\n${stdout}${errors}`.replaceAll(/took = [\d.]+m?s/g, "took"));
  }

  async #know(member: Member, as: string, peerUrl: string): Promise<void> {
    const { stdout } = await etcdctl(member, ["member", "list"]);
    const line = stdout.split("\n").find((line) => line.includes(peerUrl));
    if (line === undefined) throw new Error(`nobody has the address ${peerUrl}:\n${stdout}`);
    this.#ids.set(as, line.split(",", 1)[0]);
  }

  #lookUp(word: string): { readonly id: string } {
    return { id: this.#ids.get(word) ?? word };
  }

  #note(text: string): void {
    let noted = text;
    for (const [name, id] of this.#ids) {
      noted = noted.replaceAll(id, `<${name}>`).replaceAll(String(BigInt(`0x${id}`)), `<${name}>`);
    }
    this.lines.push(...withoutChance(noted).split("\n"));
  }

  async #untilLed(members: readonly Member[], isWanted: (leaderId: string) => boolean): Promise<void> {
    for (const member of members) {
      await until(async () => isWanted((await this.#status(member)).leader), `${member.name} has its leader`, SLOWLY);
    }
  }

  async #memberOf(id: string): Promise<Member> {
    for (const member of this.members) if ((await this.#status(member)).ID === id) return member;
    throw new Error(`no member has the id ${id}`);
  }

  async #status(member: Member): Promise<{ readonly ID: string; readonly leader: string }> {
    const { stdout } = await etcdctl(member, ["endpoint", "status", "-w", "fields"]);
    const field = (name: string): string => new RegExp(`"${name}" : (\\d+)`).exec(stdout)![1];
    return { ID: field("MemberID"), leader: field("Leader") };
  }
}

/** etcd takes seconds to settle the version of its storage. */
async function untilVersioned({ peerUrl, name }: Member): Promise<void> {
  const hasVersion = async () =>
    /etcdcluster\W+3\.7\.0\W+storage\W+3\.7\.0/.test(await ask(peerUrl, "GET", "/version", ""));
  await until(hasVersion, `${name} has its versions`, SLOWLY);
}

/**
 * IDs that depend on the time may change the order of members, and may be a digit shorter. The ID of a new member is
 * known only after it was added.
 */
function withoutChance(text: string): string {
  return text
    .replaceAll(/ +/g, " ")
    .replaceAll(/─+/g, "─")
    .replace(/Member [0-9a-f]+ added/, "Member added")
    // etcdctl prints EOF if a learner refuses the stream before the request is sent. cluster.test.ts checks the refusal.
    .replace(/(?<=keep-alive --once .*\n+Error: )EOF/, "etcdserver: rpc not supported for learner")
    .replaceAll(/("raft_term":|"RaftTerm" : )\d+/g, "$1<term>")
    .replace(/("member":\{"ID":)\d+/, "$1<new>")
    .replace(/(?<=ETCD_INITIAL_CLUSTER=")[^"]*/, (members) => members.split(",").sort().join(","))
    .replace(/(?<=\[\{).*(?=\}\])/, (members) => members.split("},{").map(withoutNewId).sort().join("},{"))
    .replace(
      /^(.*(, (un)?started, | is healthy: ).*\n)+/m,
      (lines) => lines.trimEnd().split("\n").sort().join("\n") + "\n",
    )
    .replace(/^(│ .*started.*\n)+/m, (lines) => lines.trimEnd().split("\n").sort().join("\n") + "\n");
}

function withoutNewId(member: string): string {
  return member.includes(`"name"`) ? member : member.replace(/"ID":\d+/, `"ID":<new>`);
}

function etcdctl({ endpoint }: Member, words: string[]) {
  return execute(programPath("etcdctl"), ["--endpoints", endpoint, ...words], { timeoutMs: 20_000 });
}

/** Returns the response's status, content type and body as text. */
function ask(peerUrl: string, method: string, path: string, body: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const headers = { "content-length": body.length };
    const call = request(`${peerUrl}${path}`, { method, headers }, (response) => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("end", () => {
        const type = response.headers["content-type"];
        resolve(`${response.statusCode} ${type} ${JSON.stringify(Buffer.concat(chunks).toString("latin1"))}`);
      });
    });
    call.once("error", reject);
    call.end(Buffer.from(body, "latin1"));
  });
}
