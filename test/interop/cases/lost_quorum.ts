import assert from "node:assert/strict";
import { connect } from "../../../src/client/mod.ts";
import { Auth } from "../../../src/client/messages/mod.ts";
import { startServer } from "../../../src/package/testing/mod.ts";
import { until } from "../../harness/until.ts";
import type { Case } from "../context.ts";

export const lostQuorum: Case = {
  name: "lost_quorum_with_password",
  about: "status, doctor and the console's login name the missing members, although no login is possible",
  async run(context) {
    await using server = await startServer({ members: 3 });
    using etcd = connect(server.url);
    await etcd.call(Auth.userAdd, { name: "root", password: "secret" });
    await etcd.call(Auth.userGrantRole, { user: "root", role: "root" });
    await etcd.call(Auth.enable, {});
    await Promise.all(server.members.slice(1).map((member) => member.kill()));
    await until(async () => /^etcd_server_has_leader 0$/m.test(await (await fetch(`${server.url}/metrics`)).text()));

    const flags = ["--endpoints", server.url, "--user", "root:secret", "--command-timeout", "1s"];
    const outputs = await Promise.all([["status"], ["status", "-w", "json"], ["doctor"]].map(async (command) => {
      const { code, stdout } = await context.attempt([...command, ...flags], { directory: context.directory });
      if (code !== 1) throw new Error(`${command.join(" ")} exited with ${code}: ${stdout}`);
      return stdout;
    }));
    const { state, findings } = JSON.parse(outputs[1]);
    assert.deepEqual([state, findings[0].code, findings[0].facts.upCount], ["quorum_lost", "QUORUM_LOST", 1]);
    const login = await fetch(`${server.url}/console/api/session`, {
      method: "POST",
      headers: { origin: server.url, "content-type": "application/json" },
      body: JSON.stringify({ name: "root", password: "secret" }),
    });
    for (const text of [...outputs, await login.text()]) {
      const isTold = /quorum lost: 1 of 3 members up, 2 needed; missing: /.test(text) && /m2 at /.test(text) &&
        /m3 at /.test(text);
      if (!isTold) throw new Error(`the missing members are not named: ${text}`);
    }
  },
};
