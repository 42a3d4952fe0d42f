import { keyBytes, shellWord } from "../../../base/text/key_text.ts";
import { Namespaces as Service } from "../../../client/messages/mod.ts";
import { base64, type Commands, curlCall, keelson } from "../../parts/command.tsx";
import { Head } from "../../parts/screen.tsx";
import { route } from "../../route.ts";
import { who } from "../../session.ts";
import { NamespaceList, TenantList } from "./namespace_list.tsx";
import { NamespaceView } from "./namespace_view.tsx";

export function Namespaces() {
  const { get } = route.value;
  const name = get("name");
  const child = get("child");
  const after = get("after");
  return (
    <>
      <Head title="Namespaces" commands={commandsOf(name)} />
      <div class="body">
        {!who.value!.is_admin
          ? <TenantList after={after} />
          : name === ""
          ? <NamespaceList />
          : <NamespaceView key={JSON.stringify([name, after])} name={name} child={child} after={after} />}
      </div>
    </>
  );
}

function commandsOf(name: string): Commands {
  if (!who.value!.is_admin) return { keelson: `${keelson()} namespace usage`, curl: curlCall(Service.usage, {}) };
  // `keelson namespace get` decodes backslash escapes itself, so the shell must pass them on unchanged.
  const argument = shellWord(name);
  return {
    keelson: name === "" ? `${keelson()} namespace list` : `${keelson()} namespace get ${argument}`,
    curl: name === "" ? curlCall(Service.list, {}) : curlCall(Service.get, { name: base64(keyBytes(name)) }),
  };
}
