/** More pages arrive than a member admits, from the address that its authenticated services use too. */
import type { Socket } from "node:net";
import { connect } from "../../../src/client/grpc/mod.ts";
import { delay, until, within } from "../../harness/until.ts";
import { type Case, check, type Context } from "../context.ts";
import { withDescriptors } from "../server.ts";
import { rawSocket, together } from "../sockets.ts";
import { Tool } from "../tool.ts";

const SERVED_MS_MAX = 30_000;
const TTL_SECONDS = 5;
const ROOT = { user: "root", password: "secret" };
const SET_UP = [
  "role add guest",
  "role grant-permission guest read --prefix public/",
  "put public/a first",
];

interface Crowd {
  readonly flags: readonly string[];
  readonly pageCount: number;
  readonly admittedMin: number;
  /** The flag that the refusals name. */
  readonly limit: string;
}

const CROWDS: readonly Crowd[] = [
  // With the refused pages still connected, this crowd reaches the limits on both memory and connections.
  { flags: [], pageCount: 15_000, admittedMin: 10_000, limit: "--max-" },
  ...["--front-threads=0", "--front-threads=2"].flatMap((threads) => [
    {
      flags: [threads, "--max-buffered-bytes=16777216"],
      pageCount: 2500,
      admittedMin: 500,
      limit: "--max-buffered-bytes",
    },
    { flags: [threads, "--max-connections=600"], pageCount: 1000, admittedMin: 250, limit: "--max-connections" },
  ]),
];

export const guestCrowd: Case = {
  name: "guest_crowd",
  about: "guests are refused first: a service keeps its watch and lease, and another connects after the crowd",
  isTimed: true,
  async run(context) {
    const counts: string[] = [];
    for (const crowd of CROWDS) counts.push(`${await serve(context, crowd)} of ${crowd.pageCount}`);
    return `admitted ${counts.join(", ")} pages`;
  },
};

/** Returns how many pages were admitted. */
async function serve(context: Context, { flags, pageCount, admittedMin, limit }: Crowd): Promise<number> {
  const server = context.server({
    flags: ["--auth-guest-role=guest", "--http-keys", ...flags],
    wrapper: ["env", `ETCD_ROOT_PASSWORD=${ROOT.password}`, ...withDescriptors(20_000)],
  });
  await server.start();
  const url = `http://127.0.0.1:${server.port}`;
  const run = (command: string) => new Tool(context, [...command.split(" "), `--endpoints=${url}`]);
  for (const command of SET_UP) run(`${command} --user=${ROOT.user}:${ROOT.password}`).succeeds();
  const early = connect(url, ROOT);
  const late = connect(url, ROOT);
  const guest = connect(url);
  const pages: Page[] = [];
  const leave = () => pages.forEach(({ socket }) => socket.destroy());
  const close = () => [early, late, guest].forEach((client) => client.close());
  context.onEnd(leave);
  context.onEnd(close);
  await early.register("service", "up", { ttl: TTL_SECONDS });
  const earlyWatch = early.watch("public/");
  await earlyWatch.begun;

  await together(pageCount, async () => {
    const page = new Page(await rawSocket(server.port));
    pages.push(page);
    await page.receives(/event: (synced|interrupted)/);
  }, 20);

  const lateWatches = Array.from({ length: 200 }, () => late.watch("public/"));
  await within(SERVED_MS_MAX, Promise.all(lateWatches.map(({ begun }) => begun)));
  await late.put("public/a", "second");
  for (const watch of [earlyWatch, ...lateWatches]) {
    check(!(await within(SERVED_MS_MAX, watch[Symbol.asyncIterator]().next())).done, "a service's watch has ended");
  }
  for (const page of pages) await page.receives(/"second"|event: interrupted\ndata: .*\n/);
  const refused = pages.filter(({ text }) => !text.includes('"second"'));
  const admittedCount = pageCount - refused.length;
  check(admittedCount >= admittedMin && refused.length > 0, `${admittedCount} of ${pageCount} pages were admitted`);
  for (const { text } of refused) {
    check(["HTTP/1.1 200", "retry: ", "guests", limit].every((part) => text.includes(part)), `a page got ${text}`);
  }
  const { output } = run("status --user=root:secret");
  check(output.includes("refused guests") && output.includes(limit), `status says: ${output}`);

  const observed = guest.observe("public/");
  await Promise.race([observed, delay(1000)]);
  await delay(TTL_SECONDS * 1000);
  check((await server.metrics())["etcd_debugging_server_lease_expired_total"] === 0, "the service lost its lease");
  leave();
  check((await within(SERVED_MS_MAX, observed)).size === 1, "a guest was not served after the crowd had left");
  close();
  await server.stop("SIGKILL");
  return admittedCount;
}

/** Requests what an `EventSource` does. Like a browser, it keeps its connection after a refusal. */
class Page {
  readonly socket: Socket;
  text = "";

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (data) => this.text += data);
    socket.write("GET /kv?prefix=public/&watch HTTP/1.1\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n");
  }

  async receives(pattern: RegExp): Promise<void> {
    if (!pattern.test(this.text)) await until(() => pattern.test(this.text), () => `${pattern} in ${this.text}`);
  }
}
