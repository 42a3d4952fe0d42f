import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { utf8, utf8Text } from "../../../src/base/bytes.ts";
import type { ObjectsError } from "../../../src/io/objects.ts";
import { S3Objects } from "../../../src/io/stores/mod.ts";
import { bucketUrl, readS3Settings } from "../../../src/io/stores/s3_settings.ts";
import { Authority } from "../../harness/certificates.ts";
import { startHttpProxy } from "../../harness/http_proxy.ts";
import { expectContract } from "./contract.ts";
import { type Answer, CREDENTIALS, error, escaped, S3Server } from "./s3_server.ts";

const RETRIES = { attemptsMax: 3, firstContactAttemptsMax: 2, firstPauseMs: 1 };
const HOME = mkdtempSync(join(tmpdir(), "keelson-s3-"));
afterAll(() => rmSync(HOME, { recursive: true }));

function open(server: S3Server, address = "s3://bucket", variables: Record<string, string> = {}): S3Objects {
  return new S3Objects(address, { ...CREDENTIALS, HOME, AWS_ENDPOINT_URL: server.url, ...variables }, RETRIES);
}

test.each(["honored", "ignored", "rejected"] as const)(
  "a bucket where If-None-Match is %s keeps the contract",
  async (mode) => {
    using server = await S3Server.start();
    server.conditionalWrites = mode;
    await expectContract(open(server));
    // Another process knows nothing about the store yet.
    expect(await open(server).create("top.json", utf8("other"))).toBe(false);
    expect(utf8Text(server.contents.get("top.json")!)).toBe("{}");
  },
);

test.each(["ignored", "rejected"] as const)(
  "a bucket that forbids overwrites, and where If-None-Match is %s, keeps the contract",
  async (mode) => {
    using server = await S3Server.start();
    Object.assign(server, { conditionalWrites: mode, forbidsOverwrites: true });
    const objects = open(server);
    await expectContract(objects, { forbidsOverwrites: true });
    // The retry meets the object of the first attempt, whether or not the store has been probed.
    for (const [name, each] of Object.entries({ probed: objects, fresh: open(server) })) {
      server.lostResponseCount = 1;
      expect(await each.create(name, utf8("1"))).toBe(false);
      expect(await each.read(name)).toEqual(utf8("1"));
    }
  },
);

test("once the store is known to honor If-None-Match, an upload is one request", async () => {
  using server = await S3Server.start();
  const objects = open(server);
  for (const name of ["a", "b", "c"]) await objects.create(name, utf8("1"));
  expect(server.requests.map((line) => line.replace(/ .*\//, " "))).toEqual([
    "GET a",
    "PUT a",
    "PUT a",
    "PUT b",
    "PUT c",
  ]);
});

test.each([
  ["as Amazon does", (key: string) => encodeURIComponent(key).replaceAll("%20", "+")],
  ["as a path", (key: string) => escaped(encodeURI(key))],
  ["not at all", escaped],
])("a folder with special characters works if listings encode keys %s", async (_, encodeKey) => {
  using server = await S3Server.start();
  server.encodeKey = encodeKey;
  await expectContract(open(server, "s3://bucket/a b+c (é)/prod/"));
  expect([...server.contents.keys()]).toContain("a b+c (é)/prod/top.json");
});

test.each<[string, Answer]>([
  ["500", { status: 500, body: error("InternalError") }],
  ["503", { status: 503, body: error("SlowDown") }],
  ["429", { status: 429 }],
  ["409", { status: 409, body: error("ConditionalRequestConflict") }],
  ["a timeout", { status: 400, body: error("RequestTimeout") }],
  ["a broken connection", { status: 200, body: "half", isCut: true }],
])("every operation is retried after %s, but not forever", async (_, fault) => {
  using server = await S3Server.start();
  const objects = open(server);
  await objects.create("first", utf8("1"));
  const failingTwice = <T>(operation: () => Promise<T>) => (server.faults.push(fault, fault), operation());
  expect(await failingTwice(() => objects.create("a/b", utf8("whole")))).toBe(true);
  expect(await failingTwice(() => objects.read("a/b"))).toEqual(utf8("whole"));
  expect(await failingTwice(() => objects.list("a/"))).toEqual([{ name: "a/b", size: 5 }]);
  expect(await failingTwice(() => objects.folders(""))).toEqual(["a"]);
  await failingTwice(() => objects.remove("a/b"));
  expect(server.contents.has("a/b")).toBe(false);
  server.faults.push(fault, fault, fault);
  await expect(objects.read("first")).rejects.toMatchObject({
    kind: "away",
    message: expect.stringContaining("3 attempts"),
  });
});

test.each<[Answer, ObjectsError["kind"], string]>([
  [{ status: 403, body: error("AccessDenied") }, "refused", "s3://bucket: GET a failed: 403 AccessDenied"],
  [{ status: 507 }, "full", "507"],
  [{ status: 505 }, "refused", "505"],
  [{ status: 409, body: error("InvalidBucketState") }, "refused", "409 InvalidBucketState"],
  [{ status: 404, body: "<html>Not Found</html>" }, "refused", "not an S3 endpoint"],
  [{ status: 302, headers: { location: "/bucket/b" } }, "refused", "302"],
])("%j is reported at once", async (fault, kind, text) => {
  using server = await S3Server.start();
  server.faults.push(fault);
  await expect(open(server).read("a")).rejects.toMatchObject({ kind, message: expect.stringContaining(text) });
  expect(server.requests.length).toBe(1);
});

test("a 403 for a missing object names the permission, and other refusals do not", async () => {
  using server = await S3Server.start();
  const objects = open(server);
  const hint = "s3:ListBucket without a prefix condition";
  server.hidesMissingObjects = true;
  await expect(objects.read("a")).rejects.toMatchObject({ kind: "refused", message: expect.stringContaining(hint) });
  await expect(objects.create("a", Uint8Array.of(1))).rejects.toThrow(hint);
  server.faults.push({ status: 403, body: error("AccessDenied") });
  await expect(objects.remove("a")).rejects.toThrow(/403 AccessDenied no$/);
  server.faults.push({ status: 403, body: error("SignatureDoesNotMatch") });
  await expect(objects.read("a")).rejects.toThrow(/403 SignatureDoesNotMatch no$/);
});

const page = (contents: string) => `<ListBucketResult>${contents}</ListBucketResult>`;
const LAST = "<IsTruncated>false</IsTruncated>";

test.each([
  ["is empty", ""],
  ["is an error with status 200", error("InternalError")],
  ["is cut short", `<ListBucketResult>${LAST}<Contents><Key>a/1</Key><Size>1</Size></Contents>`],
  ["has lost its middle", page(`${LAST}<Contents><Key>a/1</Key><Size>1</Size>`)],
  ["is cut in its first tag", '<?xml version="1.0"?><ListBuck'],
])("a listing is retried, and then fails, if a page %s", async (_, body) => {
  using server = await S3Server.start();
  for (let i = 0; i < 4; i++) server.faults.push({ status: 200, body });
  await expect(open(server).list("a/")).rejects.toThrow(/incomplete listing.*3 attempts/);
});

test.each([
  ["is a proxy's login page", "<html></html>"],
  ["does not say whether it is the last", page("")],
  ["is truncated without a token", page("<IsTruncated>true</IsTruncated>")],
  ["repeats its token", page("<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>")],
  ["lacks a size", page(`${LAST}<Contents><Key>a/1</Key></Contents>`)],
  ["has a key outside the prefix", page(`${LAST}<Contents><Key>b/1</Key><Size>1</Size></Contents>`)],
])("a listing fails at once if a page %s", async (_, body) => {
  using server = await S3Server.start();
  for (let i = 0; i < 4; i++) server.faults.push({ status: 200, body });
  await expect(open(server).list("a/")).rejects
    .toMatchObject({ kind: "refused", message: expect.stringContaining("incomplete listing") });
});

test("a listing may use any XML syntax", async () => {
  using server = await S3Server.start();
  const entries = "<!-- <Contents> --><Contents><Key><![CDATA[a/1]]></Key><Size>1</Size></Contents>" +
    "<Contents >\n<Key>a&#x2f;2</Key><ETag>&quot;x&quot;</ETag><Size>2</Size></Contents>";
  server.faults.push({ status: 200, body: `<?xml version="1.0"?>\n${page(LAST + entries)}\n` });
  expect(await open(server).list("a/")).toEqual([{ name: "a/1", size: 1 }, { name: "a/2", size: 2 }]);
});

test("a long error keeps its code and message", async () => {
  using server = await S3Server.start();
  const request = `<CanonicalRequestBytes>${"47 ".repeat(5000)}</CanonicalRequestBytes>`;
  server.faults.push({ status: 403, body: `<Error><Code>Denied</Code><Message>a &lt; b</Message>${request}</Error>` });
  await expect(open(server).read("a")).rejects.toThrow(/403 Denied a < b$/);
});

test("the first retry of an outage is reported, once for all requests", async () => {
  using server = await S3Server.start();
  const reasons: string[] = [];
  const environment = { ...CREDENTIALS, HOME, AWS_ENDPOINT_URL: server.url };
  const objects = new S3Objects("s3://bucket", environment, { ...RETRIES, onRetry: (reason) => reasons.push(reason) });
  for (const name of ["a", "b"]) {
    server.faults.push({ status: 503, body: error("SlowDown") }, { status: 500 });
    await objects.read(name);
  }
  expect(reasons).toEqual(["GET a failed: 503 SlowDown no"]);
});

test("a wrong scheme, a bad proxy variable and a proxy's refusal are not outages", async () => {
  using server = await S3Server.start();
  using proxy = Bun.listen({
    hostname: "127.0.0.1",
    port: 0,
    socket: { data: (socket) => void socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n") },
  });
  const cases: [variables: Record<string, string>, text: string][] = [
    [{ AWS_ENDPOINT_URL: server.url.replace("http:", "https:") }, "check that it serves https://"],
    [{ AWS_ENDPOINT_URL: "https://store.test", HTTPS_PROXY: "socks5://127.0.0.1:1" }, "HTTPS_PROXY is not"],
    [{ AWS_ENDPOINT_URL: "https://store.test", HTTPS_PROXY: `127.0.0.1:${proxy.port}` }, "407"],
  ];
  for (const [variables, text] of cases) {
    await expect(open(server, "s3://bucket", variables).list("")).rejects
      .toMatchObject({ kind: "refused", message: expect.stringContaining(text) });
  }
});

test.each([
  [{ AWS_S3_SERVER_SIDE_ENCRYPTION: "AES256" }, { "x-amz-server-side-encryption": "AES256" }],
  [{ AWS_S3_SSE_KMS_KEY_ID: "alias/backup" }, {
    "x-amz-server-side-encryption": "aws:kms",
    "x-amz-server-side-encryption-aws-kms-key-id": "alias/backup",
  }],
])("%j satisfies a bucket policy that demands encryption", async (variables, headers) => {
  using server = await S3Server.start();
  server.demandedHeaders = headers;
  await expect(open(server).create("a", utf8("1"))).rejects.toThrow("set AWS_S3_SERVER_SIDE_ENCRYPTION");
  await expectContract(open(server, "s3://bucket", variables));
});

test("a listing stops paging at its count, and omits the markers of folders", async () => {
  using server = await S3Server.start();
  for (const name of ["a/", "a/1", "a/2", "a/3", "a/4", "a/5"]) server.contents.set(name, new Uint8Array());
  const objects = open(server);
  expect(await objects.list("a/", undefined, 1)).toEqual([{ name: "a/1", size: 0 }]);
  server.requests.length = 0;
  expect(await objects.list("a/", "a/1", 1)).toEqual([{ name: "a/2", size: 0 }]);
  expect(await objects.list("a/", "a/5")).toEqual([]);
  expect(server.requests.length).toBe(2);
});

test("a store that lists keys by age instead of by name keeps the contract", async () => {
  using server = await S3Server.start();
  server.listsByAge = true;
  await expectContract(open(server));
});

test("a missing bucket is not taken for a missing object", async () => {
  using server = await S3Server.start();
  const objects = open(server, "s3://typo");
  const operations = [objects.read("a"), objects.list(""), objects.create("a", utf8("1")), objects.remove("a")];
  for (const result of await Promise.allSettled(operations)) {
    expect(result).toMatchObject({
      reason: { kind: "refused", message: expect.stringContaining('bucket "typo" does not exist') },
    });
  }
});

test("a wrong region is corrected once, and empty variables count as unset", async () => {
  using server = await S3Server.start();
  const objects = open(server, "s3://bucket", {
    AWS_REGION: "",
    AWS_ENDPOINT_URL_S3: "",
    AWS_SESSION_TOKEN: "",
    AWS_CA_BUNDLE: "",
  });
  expect([await objects.list(""), await objects.list("")]).toEqual([[], []]);
  expect(server.requests.length).toBe(3);
});

const US = { AWS_REGION: "us-east-2" };
const VARIANTS = join(HOME, "variants");
writeFileSync(VARIANTS, "[default]\nuse_fips_endpoint = true\nuse_dualstack_endpoint = true");

test("a region without FIPS endpoints is refused", async () => {
  await expect(readS3Settings({ HOME, AWS_REGION: "cn-north-1", AWS_USE_FIPS_ENDPOINT: "true" }))
    .rejects.toThrow("has no FIPS endpoint");
});

test.each([
  ["backups", { AWS_REGION: "eu-west-1" }, "https://backups.s3.eu-west-1.amazonaws.com/"],
  ["backups.example.com", { AWS_REGION: "eu-west-1" }, "https://s3.eu-west-1.amazonaws.com/backups.example.com/"],
  ["Old_Name", { AWS_REGION: "us-east-1" }, "https://s3.us-east-1.amazonaws.com/Old_Name/"],
  ["backups", { AWS_DEFAULT_REGION: "cn-north-1" }, "https://backups.s3.cn-north-1.amazonaws.com.cn/"],
  ["backups", { ...US, AWS_USE_FIPS_ENDPOINT: "true" }, "https://backups.s3-fips.us-east-2.amazonaws.com/"],
  ["backups", { ...US, AWS_USE_DUALSTACK_ENDPOINT: "TRUE" }, "https://backups.s3.dualstack.us-east-2.amazonaws.com/"],
  ["backups", { ...US, AWS_CONFIG_FILE: VARIANTS }, "https://backups.s3-fips.dualstack.us-east-2.amazonaws.com/"],
  [
    "backups",
    { ...US, AWS_CONFIG_FILE: VARIANTS, AWS_USE_FIPS_ENDPOINT: "false" },
    "https://backups.s3.dualstack.us-east-2.amazonaws.com/",
  ],
  ["backups", { AWS_ENDPOINT_URL: "http://store:9000/s3/" }, "http://store:9000/s3/backups/"],
  ["backups", { AWS_ENDPOINT_URL: "https://store", AWS_S3_ADDRESSING_STYLE: "virtual" }, "https://backups.store/"],
])("bucket %s with %j is at %s", async (bucket, variables, url) => {
  const settings = await readS3Settings({ HOME, ...variables });
  expect(bucketUrl(bucket, settings.region!, settings)).toBe(url);
});

test.each([
  [{ AWS_ENDPOINT_URL: "store:9000" }, "must start with https://"],
  [{ AWS_USE_FIPS_ENDPOINT: "true" }, "set AWS_USE_FIPS_ENDPOINT=false"],
  [{ AWS_USE_DUALSTACK_ENDPOINT: "true" }, "set AWS_USE_DUALSTACK_ENDPOINT=false"],
  [{ AWS_USE_FIPS_ENDPOINT: "yes" }, "use true or false"],
  [{ AWS_REGION: "eu/west" }, "invalid AWS region"],
  [{ AWS_S3_ADDRESSING_STYLE: "host" }, "use auto, path or virtual"],
  [{ AWS_S3_ADDRESSING_STYLE: "virtual" }, "use path-style URLs"],
  [{ AWS_S3_SERVER_SIDE_ENCRYPTION: "yes" }, "use AES256, aws:kms"],
  [{ AWS_S3_SERVER_SIDE_ENCRYPTION: "AES256", AWS_S3_SSE_KMS_KEY_ID: "key" }, "excludes AES256"],
  [{ AWS_CA_BUNDLE: "/nonexistent" }, "cannot read AWS_CA_BUNDLE"],
  [{ AWS_CA_BUNDLE: "/dev/null" }, "has no PEM certificate"],
  [{ AWS_SECRET_ACCESS_KEY: "another" }, "403 SignatureDoesNotMatch"],
  [{ AWS_ACCESS_KEY_ID: "", AWS_EC2_METADATA_DISABLED: "true" }, "set AWS_ACCESS_KEY_ID"],
])("%j is refused: %s", async (variables, text) => {
  using server = await S3Server.start();
  await expect(open(server, "s3://bucket", variables).list(""))
    .rejects.toMatchObject({ kind: "refused", message: expect.stringContaining(text) });
});

test("a store with a private CA is reached by virtual host, through a proxy", async () => {
  const ca = await Authority.create("private");
  using server = await S3Server.start(await ca.issue("", { names: ["bucket.store.test"] }));
  using proxy = await startHttpProxy();
  const variables = {
    AWS_ENDPOINT_URL: server.url.replace("127.0.0.1", "store.test"),
    AWS_S3_ADDRESSING_STYLE: "virtual",
    HTTPS_PROXY: proxy.url,
  };
  await expect(open(server, "s3://bucket", variables).list("")).rejects.toThrow("set AWS_CA_BUNDLE");
  writeFileSync(join(HOME, "ca.crt"), ca.certificate);
  await expectContract(open(server, "s3://bucket", { ...variables, AWS_CA_BUNDLE: join(HOME, "ca.crt") }));
  expect(proxy.heads[0]).toStartWith("CONNECT bucket.store.test:");
});

test("a changed CA bundle takes effect, unless it is unusable", async () => {
  const [old, ca] = await Promise.all([Authority.create("old"), Authority.create("new")]);
  using server = await S3Server.start(await ca.issue("", { names: ["127.0.0.1"] }));
  const path = join(HOME, "renewed.crt");
  writeFileSync(path, old.certificate);
  const objects = open(server, "s3://bucket", { AWS_CA_BUNDLE: path });
  await expect(objects.list("")).rejects.toThrow("cannot verify the certificate");
  for (const contents of [ca.certificate, "half saved"]) {
    writeFileSync(path, contents);
    expect(await objects.list("")).toEqual([]);
  }
});
