/** The icons, as stroked SVG paths on a 16 by 16 grid. */

const PATHS = {
  overview: "M2.5 9.5h3l2-5 2.5 7 1.5-3.5h2",
  keys: "M2.5 4.5a1 1 0 0 1 1-1h3l1.5 1.5h4.5a1 1 0 0 1 1 1v6a1 1 0 0 1-1 1h-9a1 1 0 0 1-1-1z",
  history: "M3 5.5A5.5 5.5 0 1 1 2.5 8M2.5 3v3h3M8 5v3.2l2 1.3",
  watch: "M1.5 8S4 3.5 8 3.5 14.5 8 14.5 8 12 12.5 8 12.5 1.5 8 1.5 8zM8 6a2 2 0 1 0 0 4 2 2 0 0 0 0-4z",
  leases: "M4 2.5h8M4 13.5h8M5 2.5c0 3 6 4.5 6 11M11 2.5c0 3-6 4.5-6 11",
  access: "M4 7.5h8v6H4zM5.5 7.5V5a2.5 2.5 0 0 1 5 0v2.5",
  namespaces: "M2.5 2.5h11v11h-11zM7 2.5v11M7 8h6.5",
  space: "M2.5 4c0-2 11-2 11 0s-11 2-11 0zM2.5 4v8c0 2 11 2 11 0V4M2.5 8c0 2 11 2 11 0",
  requests: "M2.5 4h11M2.5 8h7M2.5 12h4",
  metrics: "M2.5 2.5v11h11M5 10.5l2.5-3 2 1.5 3.5-4.5",
  backups: "M8 2.5V10M5 7l3 3 3-3M2.5 10.5v3h11v-3",
  find: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9zM10.5 10.5l3 3",
  folder: "M6 4l4 4-4 4",
  close: "M4 4l8 8M12 4l-8 8",
  theme: "M8 2.5a5.5 5.5 0 1 0 0 11zM8 2.5a5.5 5.5 0 0 1 0 11",
  good: "M3.5 8.5l3 3 6-7",
  warn: "M8 2.5l6 11H2zM8 6.5v3M8 11.3v.4",
  bad: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 5v4M8 11v.4",
} as const;

export type IconName = keyof typeof PATHS;

/** Keelson's logo, a ship's hull. */
export function Mark({ size }: { readonly size: number }) {
  return (
    <svg class="mark" width={size} height={size} viewBox="0 0 32 32" fill="currentColor" aria-hidden="true">
      <path d="M2 8h28c0 8.5-5.5 13.5-11.5 15v6h-5v-6C7.5 21.5 2 16.5 2 8z" />
    </svg>
  );
}

/** A decorative icon. It is hidden from screen readers, so the text beside it must carry the meaning. */
export function Icon({ name, class: className }: { readonly name: IconName; readonly class?: string }) {
  return (
    <svg
      class={className}
      width="16"
      height="16"
      viewBox="0 0 16 16"
      fill="none"
      stroke="currentColor"
      stroke-width="1.4"
      stroke-linecap="round"
      stroke-linejoin="round"
      aria-hidden="true"
    >
      <path d={PATHS[name]} />
    </svg>
  );
}

/** A colored label with the icon of its kind. */
export function Tag({ kind, text }: { readonly kind: "good" | "warn" | "bad"; readonly text: string }) {
  return (
    <span class={`tag ${kind}`}>
      <Icon name={kind} />
      {text}
    </span>
  );
}
