/**
 * Checks after each test that nothing has leaked, such as bytes of a budget or open ranges of an MVCC store. A fixture
 * that holds such resources for clients registers its check here.
 */

let checks: (() => unknown)[] = [];

/** `check` runs once, after the current test, and throws if a resource is still held. */
export function checkAfterTest(check: () => unknown): void {
  checks.push(check);
}

export async function runChecks(): Promise<void> {
  const due = checks;
  checks = [];
  for (const check of due) await check();
}
