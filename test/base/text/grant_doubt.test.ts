import { expect, test } from "bun:test";
import { grantDoubt } from "../../../src/base/text/grant_doubt.ts";

/** Each grant is written as ROLE=PREFIX, and the first is judged. */
function doubtOf(line: string): string | undefined {
  const grants = line.split(" ").map((word) => word.split("=")).map(([role, prefix]) => ({ role, prefix }));
  return grantDoubt(grants[0], grants);
}

test.each([
  ["red=/t/ a=/t/1/ b=/t/2/", 'covers "/t/1/" of role a and "/t/2/" of role b'],
  ["red=/ blue=/t/blue/", 'covers "/t/blue/" of role blue'],
  ["tenant=/tenants/ tenant1=/tenants/tenant1/", 'covers "/tenants/tenant1/" of role tenant1'],
  ["tenant-=/t/ tenant-blue=/t/blue/", 'covers "/t/blue/" of role tenant-blue'],
  ["mail-prod=/prod/ shop-prod=/prod/shop/", 'covers "/prod/shop/" of role shop-prod'],
  ["red-team=/team/ a-team=/team/1/ b-team=/team/2/", 'covers "/team/1/" of role a-team and "/team/2/" of role b-team'],
  ["red=/red b=/redwood/", 'covers "/redwood/" of role b'],
])("%s is doubtful", (line, text) => expect(doubtOf(line)).toBe(text));

test.each([
  "red=/t/red/ blue=/t/blue/",
  "firm=/firm/ web=/firm/web/ db=/firm/db/",
  "firm=/firm/ web-firm=/firm/web/ db-firm=/firm/db/",
  "tenant-red=/t/red web=/t/red/web/",
  "billing=invoices/ guest=invoices/public/ web=invoices/public/",
  "a=/x/ a=/x/a/ a=/x/b/ b=/x/",
])("%s is not doubtful", (line) => expect(doubtOf(line)).toBeUndefined());
