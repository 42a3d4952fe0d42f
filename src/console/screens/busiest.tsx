/** The part of the Requests screen that shows what `keelson top` shows. */

import { useState } from "preact/hooks";
import { LOAD_TITLES, loadCells, loadName, loadScope } from "../../client/inspect/mod.ts";
import { Inspect, type Load, type TopResponse } from "../../client/messages/mod.ts";
import { follow } from "../parts/follow.ts";
import { Problem, Table } from "../parts/screen.tsx";
import { useRunning } from "../parts/use_loaded.ts";

/** A member responds every few seconds, so a longer silence means that the connection is dead. */
const SILENCE_MS = 15_000;

export function Busiest() {
  const [top, setTop] = useState<TopResponse>();
  const [problem, setProblem] = useState("");
  useRunning((signal) => {
    const show = (response: TopResponse | undefined, problem: string) => {
      setTop(response);
      setProblem(problem);
    };
    follow(Inspect.top, {}, signal, (response) => show(response, ""), (text) => show(undefined, text), SILENCE_MS);
  }, []);
  return (
    <div class="body">
      <Problem text={problem} />
      {top === undefined ? problem === "" && <p class="quiet">Measuring</p> : (
        <>
          <p class="quiet">{loadScope(top)}</p>
          <Loads label="Busiest clients" title="Client" loads={top.clients} />
          <Loads label="Busiest keys" title="Keys" loads={top.keys} />
          <p class="quiet small">The row of a prefix, which ends in *, leaves out the rows below that prefix.</p>
        </>
      )}
    </div>
  );
}

function Loads(
  { label, title, loads }: { readonly label: string; readonly title: string; readonly loads: readonly Load[] },
) {
  const heads = LOAD_TITLES.map((name) => <th key={name} class="number">{name}</th>);
  return (
    <section class="section">
      <h2>{label}</h2>
      {loads.length === 0 ? <p class="quiet">No requests</p> : (
        <Table label={label} titles={[title]} heads={heads}>
          {loads.map((load) => (
            <tr key={`${load.kind} ${loadName(load)}`}>
              <td class="mono wrap">{loadName(load)}</td>
              {loadCells(load).map((cell, i) => <td key={i} class="number">{cell}</td>)}
            </tr>
          ))}
        </Table>
      )}
    </section>
  );
}
