import { doesNotMatch, match, notStrictEqual, strictEqual } from "node:assert/strict";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { executeOrThrow } from "../../processes/execute.ts";
import type { CommandResult } from "../../robustness/pods/pod.ts";
import { fromConda, PROJECT_DIRECTORY, ROOT_USER } from "../../runner/mod.ts";
import type { Case } from "../context.ts";
import { entryPoint, IMAGE_USER, makeVolume, placeFile, startNetwork } from "../helm/pods.ts";
import { SLOW } from "../kubernetes/api_server.ts";

const COMPOSE = fromConda("docker-compose=5.5.1", "docker-compose");

interface Service {
  readonly hostname: string;
  readonly command: readonly string[];
  readonly environment: Record<string, string>;
  readonly healthcheck: { readonly test: readonly string[] };
  readonly volumes: readonly { source: string; target: string }[];
  readonly secrets: readonly { source: string; target: string }[];
}

interface Container {
  readonly name: string;
  keelson(...args: string[]): Promise<CommandResult>;
  isHealthy(): Promise<boolean>;
}

export const compose: Case = {
  name: "compose",
  about: "the services of deploy/compose.yaml, run in namespaces, form a cluster and follow a rotation of the secret",
  release: "installs docker-compose",
  needs: [COMPOSE, ROOT_USER],
  async run(context) {
    const [program, ...words] = entryPoint(context) as [string, ...string[]];
    const secret = (await executeOrThrow(program, [...words, "secret", "new"])).stdout;
    placeFile(context.directory, "secret", secret, 0o440, IMAGE_USER);
    const { stdout } = await executeOrThrow(COMPOSE.path, [
      ...["--file", join(PROJECT_DIRECTORY, "deploy/compose.yaml"), "--project-directory", context.directory],
      ...["config", "--format", "json"],
    ]);
    const project = JSON.parse(stdout) as {
      services: Record<string, Service>;
      secrets: Record<string, { file: string }>;
    };
    const network = await startNetwork(context);
    const members: Container[] = [];
    for (
      const [name, { hostname, command, environment, healthcheck, volumes, secrets }] of Object.entries(
        project.services,
      )
    ) {
      const mounts = [
        ...volumes.map(({ source, target }) => ({
          source: makeVolume(join(context.directory, source), IMAGE_USER),
          target,
        })),
        ...secrets.map(({ source, target }) => ({ source: project.secrets[source]!.file, target, isReadOnly: true })),
      ];
      const pod = await network.createPod({ name: hostname, mounts });
      context.adopt({ stop: () => Promise.resolve(), logTail: () => pod.log().slice(-3000) });
      network.hosts[name] = pod.address;
      const options = { environment, user: IMAGE_USER };
      void pod.start([program, ...words, ...command], options);
      const keelson = (...args: string[]) => pod.exec([program, ...words, ...args], options);
      members.push({
        name,
        keelson,
        isHealthy: async () => (await keelson(...healthcheck.test.slice(2))).code === 0,
      });
    }
    strictEqual(members.length, 3);
    for (const { name, isHealthy } of members) await until(isHealthy, `${name} is healthy`, SLOW);
    strictEqual((await members[0]!.keelson("put", "greeting", "hello")).code, 0);
    strictEqual((await members[2]!.keelson("get", "greeting", "--print-value-only")).output, "hello\n");
    match((await members[1]!.keelson("auth", "status")).output, /Status: true/);
    await until(async () => (await members[1]!.keelson("status")).code === 0, "status reports no problem", SLOW);
    doesNotMatch((await members[1]!.keelson("status", "-w", "json")).output, /SETTING_/);

    placeFile(context.directory, "leaked", secret, 0o400, 0);
    const client = await network.createPod({
      name: "client",
      mounts: [{ source: context.directory, target: "/host" }],
    });
    const putWith = async (file: string, name: string) => {
      const flags = [`--secret-file=${join(context.directory, file)}`, `--endpoints=https://${name}:2379`];
      // The member must be the one that refuses, so the client accepts any certificate.
      return (await client.exec([program, ...words, "put", "a", "b", "--insecure-skip-tls-verify", ...flags])).code;
    };
    strictEqual(await putWith("leaked", members[0].name), 0);
    const target = [
      "--secret-file=/host/secret",
      `--endpoints=https://${members[0].name}:2379`,
    ];
    // Each step is refused until all members have loaded the one before.
    for (const flag of ["--start", "--recent=0", "--recent=0", "--dry-run"]) {
      const rotate = () => client.exec([program, ...words, "secret", "rotate", flag, ...target]);
      await until(async () => (await rotate()).code === 0, `secret rotate ${flag} succeeds`, SLOW);
    }
    for (const { name, isHealthy } of members) {
      await until(isHealthy, `${name} is healthy after the rotation`, SLOW);
      strictEqual(await putWith("secret", name), 0);
      notStrictEqual(await putWith("leaked", name), 0, `${name} accepts the old secret`);
    }
  },
};
