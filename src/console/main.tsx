/**
 * The console: a page that shows a cluster, and changes what the caller's roles allow. It is an ordinary client: it
 * talks through src/client, and what it needs beyond etcd's API is public as keelson.v1.Inspect.
 *
 * Invariants
 * 1. There is no inline script or style, and no data becomes HTML, so the Content Security Policy needs no exceptions.
 * 2. A change of a single key is a transaction that fails if another client has changed the key first.
 * 3. Every write goes through `write` (parts/write.tsx), and only a button or a submitted form calls that.
 *    Its requests carry a signal from parts/writer.ts, so that a canceled write sends nothing more. The exception is
 *    a rollback, which cannot be canceled (parts/rollback/). An unknown outcome is looked up before it is reported.
 * 4. A screen says so if its data is cut or may be out of date.
 * 5. A list renders only its visible rows and loads its data in pages, so its length does not matter.
 * 6. What the user has typed, scrolled to or collected survives live updates, an outage and navigation (kept.ts).
 * 7. Nothing that was read from one history of the cluster is shown in, or written to, another (replacement.ts).
 *
 * Read in this order: route, deadline, session, replacement, cluster, drafts, kept, screens, frame; screens/ and, as
 * they need them, parts/.
 */

import { render } from "preact";
import { useEffect, useState } from "preact/hooks";
import { Frame } from "./frame.tsx";
import { Problem } from "./parts/screen.tsx";
import { applyTheme } from "./parts/theme.ts";
import { replacementCount } from "./replacement.ts";
import { SignIn } from "./screens/sign_in.tsx";
import { begin, explain, mustLogIn, who } from "./session.ts";

function Console() {
  const [problem, setProblem] = useState("");
  useEffect(() => {
    const open = () => void begin().catch((error) => setProblem(explain(error)));
    open();
    // Pasting a one-time link into this tab changes only the hash, and does not reload the page.
    addEventListener("hashchange", () => location.hash.startsWith("#link=") && open());
  }, []);
  if (who.value === undefined) {
    return (
      <main class="gate">
        <Problem text={problem} />
      </main>
    );
  }
  return mustLogIn.value ? <SignIn /> : <Frame key={`${replacementCount.value} ${who.value.user}`} />;
}

applyTheme();
render(<Console />, document.body);
