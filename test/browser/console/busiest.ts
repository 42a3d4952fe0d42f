import { connect } from "../../../src/client/grpc/mod.ts";
import { until } from "../../harness/until.ts";
import { check, sees, type Trial } from "./trial.ts";

const WRITER_COUNT = 32;

/** The busiest clients and keys are true on an idle member, and on one that counts only a sample. */
export async function busiest(trial: Trial): Promise<void> {
  const [{ url }] = await trial.startMembers([{ name: "busiest" }]);
  using etcd = connect(url);
  const page = await trial.newPage();
  const rowsOf = (name: string) => page.getByRole("group", { name }).locator("tbody tr");

  await trial.run("an open console is not the busiest client of an idle member", async () => {
    await page.goto(`${url}/console/#/requests?view=busiest`);
    await sees(page, "No requests");
    // The next measurement covers a refresh of the user's permissions.
    await page.waitForResponse(/WhoAmI/);
    const busy = await rowsOf("Busiest clients").waitFor({ timeout: 3000 }).then(() => true, () => false);
    check(!busy, "the console is listed");
  });

  await trial.run("above 500 calls a second, keys without a slash get their prefix, and their share", async () => {
    let count = 0;
    let isOver = false;
    const write = async () => {
      while (!isOver) await etcd.put(++count % 10 === 0 ? "config/hot" : `session:${count}`, "");
    };
    const writers = Array.from({ length: WRITER_COUNT }, write);
    const estimated = async () => {
      const text = await page.locator("main").innerText();
      return text.includes("estimates from a sample") && text;
    };
    const text = await until(estimated, "estimates", { timeoutMs: 60_000 }).finally(() => isOver = true);
    await Promise.all(writers);
    const writesOf = (name: string) => Number(new RegExp(`^${name}\\t\\S+\\t(\\S+)`, "m").exec(text)?.[1]);
    const all = writesOf("clients without a login at 127.0.0.1");
    check(Math.abs(writesOf("session:\\*") / all - 0.9) < 0.1 && writesOf("config/hot") > 0, text);
  });
}
