import { useState } from "preact/hooks";
import { takeFocus } from "../parts/focus.ts";
import { Mark } from "../parts/icons.tsx";
import { notices } from "../parts/notice.tsx";
import { Field, Problem } from "../parts/screen.tsx";
import { explain, logIn, sessionProblem, who } from "../session.ts";

export function SignIn() {
  const [problem, setProblem] = useState("");
  const [isRunning, setRunning] = useState(false);
  const notice = notices.value.at(-1)?.publicText;
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    const fields = new FormData(event.currentTarget as HTMLFormElement);
    setRunning(true);
    setProblem("");
    try {
      await logIn(String(fields.get("name")), String(fields.get("password")));
    } catch (error) {
      setProblem(explain(error));
      setRunning(false);
    }
  };
  return (
    <main class="gate">
      <Mark size={32} />
      <h1>Sign in to {who.value?.member_name || location.host}</h1>
      {notice !== undefined && <p class="wrap" role="status">{notice}</p>}
      <form class="stack" onSubmit={submit}>
        <Field label="User" name="name" autocomplete="username" required ref={takeFocus} />
        <Field label="Password" name="password" type="password" autocomplete="current-password" required />
        <Problem text={problem || sessionProblem.value} />
        <button type="submit" class="primary" disabled={isRunning}>Sign in</button>
      </form>
    </main>
  );
}
