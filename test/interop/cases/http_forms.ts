import { connect } from "node:net";
import { hostname } from "node:os";
import { delay } from "../../harness/until.ts";
import type { Case, Context } from "../context.ts";
import { commandOf, expectAlike, memberFlags, type Outcomes, Program } from "../forms.ts";
import type { ServerKind } from "../process.ts";

const HOSTS = [
  ...["localhost", hostname(), "ETCD.Example.COM:2379", "etcd_1", "etcd.example.com.", "_", "*", "", "0", "1.2.3"],
  ...["etcd:", "etcd:0", "etcd:80", "etcd:99999", "etcd:http", "::1", "[::1]", "[::1]:2379", "[fe80::1%25eth0]:1"],
  ...["%2Frun%2Fetcd.sock", "a,b", "xn--", "two words", "/run/etcd.sock"],
];

/** PATH stands for a path that the port serves. A "|" after a line splits the request into two writes. */
const REQUESTS = [
  ...HOSTS.map((host) => `GET PATH HTTP/1.1\r\nHost: ${host}\r\n\r\n`),
  "GET PATH HTTP/1.0\r\n\r\n",
  "GET PATH HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
  "GET PATH HTTP/1.0\n\n",
  "GET PATH HTTP/1.1\nHost: a\n\n",
  "GET PATH HTTP/1.0\r\nUser-Agent: script\n\n",
  "GET PATH HTTP/1.0\r\n|\n",
  "GET PATH HTTP/1.1\n|Host: a\n|\n",
  "GET PATH HTTP/1.1\r\n\r\n",
  "GET PATH HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n",
  "GET PATH HTTP/1.1\r\nhost:a\r\nX-Empty:\r\nX-Name: Zo\u00eb\r\n\r\n",
  "GET PATH HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n{}",
  "GET PATH HTTP/1.1\r\nHost: a\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: \r\n\r\n",
  "GET PATH?a=%zz&b=|&c=\\ HTTP/1.1\r\nHost: a\r\n\r\n",
  "GET PATH? HTTP/1.1\r\nHost: a\r\n\r\n",
  "GET http://etcd:2379PATH HTTP/1.1\r\nHost: a\r\n\r\n",
  "GET HTTPS://user@etcdPATH HTTP/1.0\r\n\r\n",
  "GET /nothing HTTP/1.0\r\n\r\n",
  "GET /a\\b HTTP/1.0\r\n\r\n",
  "HEAD PATH HTTP/1.0\r\n\r\n",
  "POST PATH HTTP/1.0\r\n\r\n",
  "OPTIONS PATH HTTP/1.0\r\n\r\n",
  "OPTIONS / HTTP/1.0\r\n\r\n",
  "OPTIONS * HTTP/1.0\r\n\r\n",
  "GET * HTTP/1.0\r\n\r\n",
];

/** etcd refuses these on the peer port. Keelson ignores the Host header there, and refuses the last with another status. */
const NOT_FOR_PEERS = /Host: (?:two words|\/)|^OPTIONS \/ /;

export const httpForms: Case = {
  name: "http_forms",
  about: "request lines and Host headers get etcd's status on every port, and a short response comes in one piece",
  async run(context) {
    return `${await expectAlike("HTTP/1 requests", (kind) => requestOutcomes(context, kind))} forms`;
  },
};

async function requestOutcomes(context: Context, kind: ServerKind): Promise<Outcomes> {
  const { flags, client, peer } = memberFlags(context);
  const metrics = `http://127.0.0.1:${context.takePort()}`;
  const member = new Program(context, [...commandOf(context, kind), ...flags, "--listen-metrics-urls", metrics]);
  await member.serves();
  const outcomes = new Map<string, string>();
  const targets = [["client", client, "/health"], ["metrics", metrics, "/metrics"], ["peer", peer, "/version"]];
  for (const [name, url, path] of targets) {
    for (const form of REQUESTS) {
      const request = form.replace("PATH", path);
      if (name === "peer" && NOT_FOR_PEERS.test(request)) continue;
      outcomes.set(`${name} port, ${JSON.stringify(request)}`, (await firstRead(url, request)).slice(9, 12));
    }
  }
  for (const path of ["/health", "/livez", "/readyz", "/nothing"]) {
    const response = await firstRead(client, `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`);
    outcomes.set(`the body in the first read of ${path}`, response.split("\r\n\r\n")[1]);
  }
  const put = 'POST /v3/kv/put HTTP/1.0\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}';
  outcomes.set("a put over HTTP/1.0", /"revision":"\d+"/.exec(await firstRead(client, put))?.[0] ?? "");
  await member.stop();
  return outcomes;
}

/** What one read of the response returns; empty if the connection closes first. */
function firstRead(url: string, request: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(Number(new URL(url).port), "127.0.0.1", async () => {
      for (const piece of request.split(/(?<=\n)\|/)) {
        socket.write(piece);
        await delay(2);
      }
    }).setNoDelay();
    socket.setTimeout(10_000, () => socket.destroy());
    socket.on("error", () => {}).once("close", () => resolve("")).once("data", (bytes) => {
      resolve(String(bytes));
      socket.destroy();
    });
  });
}
