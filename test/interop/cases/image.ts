import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { until } from "../../harness/until.ts";
import { fromConda } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { CONTAINER_NEEDS, startContainerd, VERSION } from "../deploy/images.ts";
import { IN_SANDBOX, Sandbox } from "../deploy/sandbox.ts";

const PODMAN = fromConda("podman=5.8.2", "podman");
const IMAGE = `docker.io/library/keelson:${VERSION}`;
const ENTRY_POINT = "/usr/local/bin/keelson";
/** These differ from the default arguments, which a member cannot tell from the same ones typed out. */
const OPEN = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://127.0.0.1:2379"];

interface Invocation {
  readonly image: string;
  /** ctr has no entry point: a command replaces all of the image's. */
  readonly command?: readonly string[];
  readonly variables?: readonly string[];
  /** The flags with which a client logs in. */
  readonly login?: readonly string[];
  readonly volume: string;
  /** Where in the volume the member must keep its data. */
  readonly data: string;
  readonly endpoint: string;
}

/** 127.0.0.2 reaches a listener on 0.0.0.0, but not one on localhost. */
const ETCD_STYLE = { volume: "/var/lib/etcd", data: "default.etcd", endpoint: "127.0.0.2:2379" };
const BY_VARIABLES = {
  ...ETCD_STYLE,
  variables: [
    "ETCD_NAME=m1",
    "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:4001",
    "ETCD_ADVERTISE_CLIENT_URLS=http://m1:4001",
  ],
  data: "m1.etcd",
  endpoint: "127.0.0.2:4001",
};
const INVOCATIONS: readonly Invocation[] = [
  { ...ETCD_STYLE, image: IMAGE, volume: "/data", variables: ["ALLOW_NONE_AUTHENTICATION=yes"] },
  { ...ETCD_STYLE, image: IMAGE, volume: "/data", command: [ENTRY_POINT, ...OPEN] },
  { ...ETCD_STYLE, image: IMAGE, command: [ENTRY_POINT, "etcd", ...OPEN] },
  {
    ...ETCD_STYLE,
    image: IMAGE,
    command: [ENTRY_POINT, "/usr/local/bin/etcd", "--data-dir=/var/lib/etcd", ...OPEN],
    data: "",
  },
  { ...BY_VARIABLES, image: IMAGE },
  // With OIDC a member refuses to start unless it finds the system's CAs.
  {
    ...ETCD_STYLE,
    image: IMAGE,
    variables: ["ETCD_AUTH_OIDC_ISSUER=https://127.0.0.1:1", "ETCD_AUTH_OIDC_AUDIENCE=a", "ETCD_ROOT_PASSWORD=secret"],
    login: ["--user=root:secret"],
  },
  { ...ETCD_STYLE, image: `${IMAGE}-etcd`, command: ["etcd", ...OPEN] },
  { ...BY_VARIABLES, image: `${IMAGE}-etcd` },
];

export const image: Case = {
  name: "image",
  about: "containerd and Podman load the images under their names, and containerd runs them as etcd's image is run",
  release: "installs containerd and Podman",
  needs: [...CONTAINER_NEEDS, PODMAN],
  async run(context) {
    const sandbox = await Sandbox.start(context);
    const path = await startContainerd(sandbox);
    const run = (...command: string[]) => sandbox.run("env", path, ...command);
    writeFileSync(join(context.directory, "policy.json"), '{"default": [{"type": "insecureAcceptAnything"}]}');
    const podman = ["env", `${path}:${dirname(PODMAN.path)}`, "podman", "--storage-driver=vfs", "--runtime=runc"];
    for (const suffix of ["", "-etcd"]) {
      const archive = `keelson-${VERSION}${suffix}-image-amd64.tar`;
      await run("ctr", "image", "import", archive);
      await run(...podman, "load", "--signature-policy=policy.json", "--input", archive);
      await run(...podman, "image", "exists", `keelson:${VERSION}${suffix}`);
    }

    for (const [index, invocation] of INVOCATIONS.entries()) {
      const { image, command = [], variables = [], login = [], volume, data, endpoint } = invocation;
      const [name, folder] = [`member${index}`, join(context.directory, `volume${index}`)];
      mkdirSync(folder);
      if (image === IMAGE) await run("chown", "65534", folder);
      const options = [
        "--rm",
        "--net-host",
        "--read-only",
        `--mount=type=bind,src=${folder},dst=${volume},options=rbind:rw`,
      ];
      const stop = sandbox.launch(
        name,
        "env",
        path,
        "ctr",
        "run",
        ...options,
        ...variables.map((text) => `--env=${text}`),
        image,
        name,
        ...command,
      );
      await until(() => run("keelson", "put", "greeting", name, "--endpoints", endpoint, ...login), name, IN_SANDBOX);
      const etcdctl = [ENTRY_POINT, "etcdctl", "get", "greeting", "--endpoints", endpoint, ...login];
      const printed = await run("ctr", "run", "--rm", "--net-host", image, "client", ...etcdctl);
      if (printed !== `greeting\n${name}\n`) throw new Error(`etcdctl in the image printed ${printed}`);
      // The root file system is read-only, and has only the system libraries that the image adds.
      const pid = new RegExp(`^${name} +(\\d+)`, "m").exec(await run("ctr", "task", "ls"))![1];
      const mappings = await run("cat", `/proc/${pid}/maps`);
      if (!mappings.includes("/memfd:keelson-crc32c")) throw new Error(`${name} has not loaded the CRC library`);
      await stop();
      if (!existsSync(join(folder, data, "member/wal"))) throw new Error(`${name} kept its data outside its volume`);
    }
  },
};
