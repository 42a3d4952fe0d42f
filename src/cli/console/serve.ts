import { Hono } from "hono";
import { serviceDescriptors, withoutChanges } from "../../api/mod.ts";
import { EtcdError } from "../../client/mod.ts";
import { Inspect } from "../../client/messages/mod.ts";
import { type Central, ClientServer, ListenError, SeenRequests } from "../../http/mod.ts";
import { systemClock, systemNetwork } from "../../io/system/mod.ts";
import { ownError } from "../../transport/rpc/call/mod.ts";
import { consoleFiles } from "../../server/mod.ts";
import { openSession, type Session } from "../../connection/mod.ts";
import { badArguments, badFeature, failed, Interruption, type Invocation } from "../../terminal/command_line/mod.ts";
import { commandPrefixOf } from "./command_prefix.ts";
import { forwardedMethods } from "./forward.ts";
import { Links } from "./links.ts";

const HOST = "127.0.0.1";
/** The request size limit in bytes. The command line's --max-request-bytes and the member's limit apply as well. */
const REQUEST_SIZE_MAX = 16 * 1024 * 1024;
/** How long calls in progress may continue after Ctrl-C. */
const DRAIN_MS = 500;

export async function serveConsole(invocation: Invocation): Promise<void> {
  const { flags, console } = invocation;
  const commandPrefix = commandPrefixOf(flags, console);
  const session = await openSession(invocation);
  await checkCluster(session);
  const server = await listen(Number(flags.integer("port")));
  const [{ address }] = server.addresses;
  const links = new Links();
  const printLink = (text: string) => console.out(`${text} http://${address}/console/#link=${links.issue()}\n`);
  const isReadOnly = flags.boolean("read-only");
  server.start({
    central: centralOf(links, () => printLink("Link used. For another browser:")),
    log: await console.log(),
    clock: systemClock,
    methods: [],
    descriptors: serviceDescriptors,
    settings: {
      maxRequestSize: REQUEST_SIZE_MAX,
      hasGateway: false,
      cors: ["own"],
      hostWhitelist: ["own"],
      ownHosts: [],
    },
    console: {
      isOn: () => true,
      methods: withoutChanges(
        forwardedMethods({ caller: session.caller, links, isReadOnly, commandPrefix }),
        () => isReadOnly,
      ),
      files: consoleFiles,
      cookie: `keelson-console-${address.split(":")[1]}`,
    },
  });
  const { happened, release } = new Interruption(console);
  printLink("Serving the console until Ctrl-C. Open this one-time link:");
  await happened;
  release();
  await server.stop(DRAIN_MS);
  session.caller.close();
}

/** Throws a CommandError if the console cannot work: the endpoint is not Keelson, or a required login is missing. */
async function checkCluster(session: Session): Promise<void> {
  const who = await session.checked(
    session.caller.call(Inspect.whoAmI, {}, session.deadline()).catch((error) => {
      if (!(error instanceof EtcdError) || error.status !== "UNIMPLEMENTED") throw error;
      throw badFeature("the console needs a Keelson member, but this endpoint is etcd or a proxy");
    }),
  );
  if (who.is_access_control_enabled && who.user === "") {
    throw failed("authentication is enabled: pass --user, or a user's certificate with --cert and --key");
  }
}

async function listen(port: number): Promise<ClientServer> {
  if (port < 0 || port > 65_535) throw badArguments("--port must be from 0 to 65535");
  const url = { scheme: "http", text: `http://${HOST}:${port}`, host: HOST, port: String(port), path: "" } as const;
  try {
    return await ClientServer.open({ network: systemNetwork, urls: [url], httpUrls: [] });
  } catch (error) {
    if (!(error instanceof ListenError)) throw error;
    throw failed(`${error.message}\nChoose another port with --port.`);
  }
}

/** Implements login and logout. The page logs in with an empty user name, and a link's code as the password. */
function centralOf(links: Links, onRedeemed: () => void): Central {
  const seen = new SeenRequests();
  return {
    pages: new Hono(),
    claimRequest: (key) => seen.claim(key),
    async logIn({ name, password }) {
      if (name !== "") {
        throw ownError("CONSOLE_LOGIN_REFUSED", { detail: "To sign in, restart `keelson console` with --user." });
      }
      const token = links.redeem(password);
      if (token === undefined) {
        throw ownError("CONSOLE_LOGIN_REFUSED", { detail: "This link is wrong or was already used." });
      }
      onRedeemed();
      return token;
    },
    logOut: async (token) => links.end(token),
  };
}
