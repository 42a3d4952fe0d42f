import type { ComponentType } from "preact";
import { Problem } from "./screen.tsx";
import { useLoaded } from "./use_loaded.ts";

/** Returns a component whose code is loaded when it is first shown, which keeps the first screen small. */
export function lazy<Props extends object>(load: () => Promise<ComponentType<Props>>): ComponentType<Props> {
  return (props) => {
    const { value: Loaded, problem } = useLoaded(load, []);
    return Loaded === undefined ? <Problem text={problem} /> : <Loaded {...props} />;
  };
}
