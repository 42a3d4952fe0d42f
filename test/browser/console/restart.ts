import { guard, signIn } from "./hostile.ts";
import { check, sees, type Trial } from "./trial.ts";

/** The console keeps no password, so its session lasts only as long as the member accepts its token. */
export async function restart(trial: Trial): Promise<void> {
  const [member] = await trial.startMembers([{ name: "restart" }]);
  using etcd = await guard(member.url);
  const page = await trial.newPage();
  await signIn(page, member.url, "alice");
  await page.goto(`${member.url}/console/#/keys?key=app/theme`);
  await sees(page, "dark");

  const showsSignedIn = async (text: string) => {
    const password = page.getByLabel("Password");
    await page.getByText(text).or(password).first().waitFor();
    check(!await password.isVisible(), "the console asks for the password again");
  };
  for (const signal of ["SIGTERM", "SIGKILL"] as const) {
    await trial.run(`the console stays signed in, and follows its key, through a restart by ${signal}`, async () => {
      await member.restart(signal);
      await etcd.put("app/theme", `after ${signal}`);
      await showsSignedIn(`after ${signal}`);
      await page.reload();
      await showsSignedIn(`after ${signal}`);
    });
  }
}
