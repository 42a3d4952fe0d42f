/**
 * The server under test: `server.ts DESCRIPTOR_SET CODEC router|direct`. The suite starts one for each protocol and kind of
 * connection. It sends the settings to standard input and reads the address from standard output, each behind four bytes of
 * length.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { calledBy } from "../../../src/api/mod.ts";
import { ClientServer } from "../../../src/http/mod.ts";
import { silentLogger } from "../../../src/io/log.ts";
import { systemNetwork } from "../../../src/io/system/mod.ts";
import { ANONYMOUS } from "../../../src/member/common/caller.ts";
import { Security } from "../../../src/transport/tls/mod.ts";
import { startDoors, tcpUrl } from "../../http/support.ts";
import { Definitions, type ServerRequest } from "./definitions.ts";
import { conformanceService } from "./service.ts";

const [descriptorPath, codec, route] = process.argv.slice(2);
const definitions = new Definitions(readFileSync(descriptorPath), codec);
const settings = fromBinary(
  definitions.message<ServerRequest>("ServerCompatRequest"),
  (await Bun.stdin.bytes()).subarray(4),
);

function fileWith(name: string, contents: Uint8Array | undefined): string {
  if (!contents?.length) return "";
  const path = join(dirname(descriptorPath), `${process.pid}-${name}`);
  writeFileSync(path, contents);
  return path;
}

function securityOf({ serverCreds, clientTlsCert }: ServerRequest): Security {
  const options = {
    certificateFile: fileWith("server.crt", serverCreds?.cert),
    keyFile: fileWith("server.key", serverCreds?.key),
    clientCertificateFile: "",
    clientKeyFile: "",
    caFile: fileWith("ca.crt", clientTlsCert),
    requiresCertificate: clientTlsCert.length > 0,
    revocationFile: "",
    commonNames: [],
    hostNames: [],
    checksAddresses: false,
    isSelfSigned: false,
    versionMin: "1.2",
    versionMax: "1.3",
    ciphers: undefined,
  } as const;
  return new Security(options, silentLogger, "client");
}

const url = { ...tcpUrl(0), scheme: settings.useTls ? "https" : "http" } as const;
const security = settings.useTls ? securityOf(settings) : undefined;
const listener = await ClientServer.open({ network: systemNetwork, urls: [url], httpUrls: [], security });
const methods = conformanceService(definitions).methods().map((method) => calledBy(ANONYMOUS, method));
const options = {
  descriptors: [definitions.service],
  hasGateway: false,
  maxRequestSize: settings.messageReceiveLimit,
  directPaths: new Set(route === "direct" ? methods.map(({ path }) => path) : []),
};
const { port } = await startDoors(methods, options, [], [], listener);

const schema = definitions.message("ServerCompatResponse");
const address = toBinary(
  schema,
  create(schema, { host: url.host, port, pemCert: security && settings.serverCreds?.cert }),
);
const length = Buffer.alloc(4);
length.writeUInt32BE(address.length);
process.stdout.write(Buffer.concat([length, address]));
