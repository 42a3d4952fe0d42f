/** What commands say of a member in quarantine. It gives no status, so they learn that from its readiness report. */
export const IN_QUARANTINE = {
  text: "its data is in quarantine",
  remedy: "leave this member running: its log says whether it repairs itself, or what it waits for",
} as const;
