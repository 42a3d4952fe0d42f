/** Declares the commands for authentication and RBAC. */

import type { Command, Flag } from "../../../terminal/command_line/mod.ts";

const ACCESS = "Authentication";

const INTERACTIVE: Flag = {
  name: "interactive",
  kind: "bool",
  defaultValue: true,
  usage: "prompt for the password; false: read it from standard input",
};

const RANGE_FLAGS: readonly Flag[] = [
  { name: "prefix", kind: "bool", usage: "all keys with this prefix" },
  { name: "from-key", kind: "bool", usage: "all keys greater than or equal to this one" },
];

export const ACCESS_COMMANDS: readonly Command[] = [{
  name: "auth",
  group: ACCESS,
  summary: "Enables and disables authentication",
  examples: ["user add root", "auth enable"],
  subcommands: [{
    name: "disable",
    completes: [],
    summary: "Disables authentication",
    examples: ["auth disable --user root"],
    run: async (invocation) => (await import("../access.ts")).disableAuth(invocation),
  }, {
    name: "enable",
    completes: [],
    summary: "Enables authentication and RBAC",
    examples: ["user add root", "auth enable"],
    run: async (invocation) => (await import("../access.ts")).enableAuth(invocation),
  }, {
    name: "status",
    completes: [],
    summary: "Shows whether authentication is enabled",
    examples: ["auth status"],
    run: async (invocation) => (await import("../access.ts")).authStatus(invocation),
  }],
}, {
  name: "user",
  group: ACCESS,
  summary: "Manages users",
  examples: ["user add alice", "user grant-role alice reader"],
  subcommands: [{
    name: "add",
    argumentsUsage: "<name or name:password> [options]",
    completes: [],
    summary: "Adds a user",
    examples: ["user add alice", "user add alice --interactive=false < password.txt"],
    flags: [
      INTERACTIVE,
      { name: "new-user-password", kind: "string", usage: "password of the new user" },
      {
        name: "no-password",
        kind: "bool",
        usage: "allow authentication by client certificate only",
      },
    ],
    run: async (invocation) => (await import("../access.ts")).addUser(invocation),
  }, {
    name: "delete",
    argumentsUsage: "<name>",
    completes: ["user"],
    summary: "Deletes a user",
    examples: ["user delete alice"],
    run: async (invocation) => (await import("../access.ts")).deleteUser(invocation),
  }, {
    name: "get",
    argumentsUsage: "<name> [options]",
    completes: ["user"],
    summary: "Shows the roles of a user",
    examples: ["user get alice --detail"],
    flags: [{ name: "detail", kind: "bool", usage: "include the permissions of each role" }],
    run: async (invocation) => (await import("../access.ts")).getUser(invocation),
  }, {
    name: "grant-role",
    argumentsUsage: "<name> <role>",
    completes: ["user", "role"],
    summary: "Grants a role to a user",
    examples: ["user grant-role alice reader"],
    run: async (invocation) => (await import("../access.ts")).grantRole(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all users",
    examples: ["user list"],
    run: async (invocation) => (await import("../access.ts")).listUsers(invocation),
  }, {
    name: "passwd",
    argumentsUsage: "<name> [options]",
    completes: ["user"],
    summary: "Changes a user's password",
    examples: ["user passwd alice"],
    flags: [INTERACTIVE],
    run: async (invocation) => (await import("../access.ts")).changePassword(invocation),
  }, {
    name: "revoke-role",
    argumentsUsage: "<name> <role>",
    completes: ["user", "role"],
    summary: "Revokes a role from a user",
    examples: ["user revoke-role alice reader"],
    run: async (invocation) => (await import("../access.ts")).revokeRole(invocation),
  }],
}, {
  name: "role",
  group: ACCESS,
  summary: "Manages roles and their permissions",
  examples: ["role add reader", "role grant-permission reader read app/ --prefix"],
  subcommands: [{
    name: "add",
    argumentsUsage: "<name>",
    completes: [],
    summary: "Adds a role",
    examples: ["role add reader"],
    run: async (invocation) => (await import("../access.ts")).addRole(invocation),
  }, {
    name: "delete",
    argumentsUsage: "<name>",
    completes: ["role"],
    summary: "Deletes a role",
    examples: ["role delete reader"],
    run: async (invocation) => (await import("../access.ts")).deleteRole(invocation),
  }, {
    name: "get",
    argumentsUsage: "<name>",
    completes: ["role"],
    summary: "Shows the permissions of a role",
    examples: ["role get reader"],
    run: async (invocation) => (await import("../access.ts")).getRole(invocation),
  }, {
    name: "grant-permission",
    argumentsUsage: "[options] <role> <read|write|readwrite> <key> [endkey]",
    completes: ["role", ["read", "write", "readwrite"], "key"],
    bytesFrom: 2,
    summary: "Grants a role access to a key or range",
    examples: ["role grant-permission reader read app/ --prefix"],
    flags: RANGE_FLAGS,
    run: async (invocation) => (await import("../access.ts")).grantPermission(invocation),
  }, {
    name: "list",
    completes: [],
    summary: "Lists all roles",
    examples: ["role list"],
    run: async (invocation) => (await import("../access.ts")).listRoles(invocation),
  }, {
    name: "revoke-permission",
    argumentsUsage: "[options] <role> <key> [endkey]",
    completes: ["role", "key"],
    bytesFrom: 1,
    summary: "Revokes a role's access to a key or range",
    examples: ["role revoke-permission reader app/ --prefix"],
    flags: RANGE_FLAGS,
    run: async (invocation) => (await import("../access.ts")).revokePermission(invocation),
  }],
}];
