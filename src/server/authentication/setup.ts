import { resolve } from "node:path";
import { type Condition, condition } from "../../base/conditions/condition.ts";
import { hasCleartextClients, idText } from "../../cluster/membership/mod.ts";
import type { Config, Environment } from "../../config/mod.ts";
import type { Disk } from "../../io/disk.ts";
import { systemCrypto } from "../../io/system/mod.ts";
import type { TaskGroup } from "../../io/tasks.ts";
import type { Logger } from "../../io/log.ts";
import {
  type ChangeAudit,
  COPY_PATH,
  type Declarations,
  LEDGER_PATH,
  type LocalLedger,
  type Member,
  type Plan,
  type Protection,
  Provisioner,
  type ProvisioningReport,
  type Standing,
} from "../../member/mod.ts";
import { isProviderName } from "../../transport/tokens/mod.ts";
import { openCopyFile } from "./copy_file.ts";
import type { LedgerFile } from "./ledger_file.ts";
import { missingCredentialProblem, type OpenAccessConfig, openAddressProblem } from "./open_access.ts";
import { protectionOf } from "./protection.ts";
import { emptyRootVariable, hasRootPassword, readRootPassword, requiresAuthentication } from "./root_credential.ts";
import type { FileDeclarations, UsersFile } from "./users_file.ts";
import { UsersReview } from "./users_review.ts";

/** A changed file is applied once two polls in a row have read the same, so that a half-written one is not. */
const POLL_MS = 1000;
/** A file that drops a grant must stay the same for this long, because a part of a file is often valid YAML. */
const REVOCATION_DELAY_MS = 10_000;
/** A member whose copy is not followed asks its peers again after this time. */
const COMPARISON_INTERVAL_MS = 3000;
/** A new or restored member waits this long for its first pass to begin, so that a silent peer does not keep it down. */
const FIRST_PASS_WAIT_MS = 3 * REVOCATION_DELAY_MS;
const RETRY_MS = 100;
const WARNING_INTERVAL_MS = 30_000;

interface Passed {
  readonly declared: Declarations;
  readonly recorded: object;
  readonly authRevision: number;
  /** When another pass is due although nothing has changed on this member. */
  readonly untilMs: number;
}

export interface AuthenticationParts {
  readonly tasks: TaskGroup;
  readonly log: Logger;
  readonly disk: Disk;
  readonly environment: Environment;
  /** Records the changes of users and roles. Default: they are not audited. */
  readonly audit?: ChangeAudit;
  readonly config: OpenAccessConfig & Pick<Config, "dataDir"> & Partial<Pick<Config, "provider">>;
}

export class AuthenticationSetup {
  readonly protection: Protection | undefined;
  readonly #parts: AuthenticationParts;
  readonly #file: UsersFile | undefined;
  readonly #openLedgerFile: typeof LedgerFile.open | undefined;
  readonly #review: UsersReview;
  /** This is set once `start` has finished. */
  #provisioner: Provisioner | undefined;
  #lastRead: FileDeclarations | undefined;
  /** Since when every poll has read `#lastRead`. Undefined before the first poll, and after one that has failed. */
  #unchangedSinceMs: number | undefined;
  /** What the last complete pass began with. Another one is due once any of that has changed. */
  #passed: Passed | undefined;
  #standing: Standing | undefined;
  /** Says why the last pass has not applied the file, or has applied it only as a rescue. */
  #obstacle: Condition | undefined;
  /** Aborts the current attempt to apply the users file, when the file changes or cannot be read. */
  #pass: AbortController | undefined;
  /** The current error message of each stage, or "" if the stage last succeeded. */
  readonly #errors = { read: "", apply: "" };
  #problems: readonly string[] = [];

  private constructor(parts: AuthenticationParts, file?: UsersFile, openLedgerFile?: typeof LedgerFile.open) {
    this.#openLedgerFile = openLedgerFile;
    this.#parts = parts;
    this.#file = file;
    this.protection = protectionOf(parts.config, parts.environment);
    this.#review = new UsersReview(parts.log);
  }

  /** Creates the authentication setup. The parsers are loaded only if `--auth-users-file` is set. */
  static async open(parts: AuthenticationParts): Promise<AuthenticationSetup> {
    const path = parts.config.authUsersFile;
    if (path === "") return new AuthenticationSetup(parts);
    const { UsersFile } = await import("./users_file.ts");
    const { LedgerFile } = await import("./ledger_file.ts");
    return new AuthenticationSetup(parts, new UsersFile(path), LedgerFile.open);
  }

  /** Throws if this member must not found a cluster, because its credentials are unusable or missing. */
  checkFounding(): void {
    const { config, environment } = this.#parts;
    this.#lastRead = this.#file?.read();
    readRootPassword(environment);
    if (!this.#hasRootCredential) refuse(missingCredentialProblem(config, environment));
    refuse(openAddressProblem(config, environment));
  }

  /**
   * Resolves when clients may be served, and rejects if they must not be. The member must be ready, so that it has
   * applied all that was committed before it started.
   */
  async start(member: Member): Promise<void> {
    const { tasks, log, disk, config, environment, audit } = this.#parts;
    if (!member.facade.access.isEnabled) refuse(openAddressProblem(config, environment));
    const { provider, clientSecurity } = config;
    const byOidc = (user: string): boolean => provider !== undefined && isProviderName(user, provider);
    const identification = {
      byCertificate: this.#hasSecret || Boolean(clientSecurity?.requiresCertificate),
      byOidc,
      isPerson: (user: string) => byOidc(user) && user.startsWith(provider!.usernamePrefix),
    };
    const local = await this.#openLedger(member);
    const copies = await openCopyFile(disk, `${config.dataDir}/${COPY_PATH}`);
    const path = config.authUsersFile && resolve(config.authUsersFile);
    const provisioner = new Provisioner({ member, crypto: systemCrypto, identification, local, copies, path, audit });
    // Only a new cluster needs a valid users file. A typing error must not keep another down after a power failure.
    if (provisioner.isClusterNew) this.#lastRead = this.#file?.read();
    if (provisioner.isClusterNew && requiresAuthentication(environment)) this.checkFounding();
    if (provisioner.isClusterNew && this.#hasRootCredential) {
      await this.#secure(provisioner);
    } else if (!provisioner.wasEverEnabled && this.#hasAdoptedSecret(member)) {
      // This throws if the users file is unreadable. Enabling authentication without its users would lock clients out.
      this.#lastRead = this.#file?.read();
      await this.#secure(provisioner);
      log.warn(
        "enabled authentication on an existing cluster, which has adopted --secret-file: every client needs a user",
      );
    }
    if (this.#isExpected && !member.facade.access.isEnabled) {
      const who = member.facade.access.isOpen
        ? "that can connect has full access"
        : "without root's certificate is only a guest";
      log.warn(`authentication is disabled: every client ${who}`, {
        reason: this.#whyDisabled(provisioner),
        remedy: member.conditions.find(({ code }) => code === "LOGINS_DISABLED")?.remedy ??
          "give the clients users, add the user root with the role root, then run: keelson auth enable",
      });
    }
    this.#provisioner = provisioner;
    const file = this.#file;
    if (file !== undefined && (provisioner.isNewToRecord || provisioner.isRestored)) {
      await this.#passBeforeServing(file, provisioner);
    } else tasks.run(() => file ? this.#poll(file, provisioner) : this.#withdraw(provisioner));
  }

  /** Whether the member's next start would be refused if authentication were disabled. */
  get isAddressExposed(): boolean {
    return openAddressProblem(this.#parts.config, this.#parts.environment) !== undefined;
  }

  /** The warnings about access that the settings may not mean. */
  get conditions(): Condition[] {
    const provisioner = this.#provisioner;
    // A member with a protection reports its own conditions.
    const isOpenByMistake = this.#isExpected && this.protection === undefined;
    const isMissing = isOpenByMistake && provisioner?.wasEverEnabled === false;
    return [
      ...isMissing ? [condition("AUTHENTICATION_MISSING", { reason: this.#whyDisabled(provisioner) })] : [],
      ...provisioner?.isRestored && this.#restoreProblem ? [condition("USERS_FILE_AWAITED", {})] : [],
      ...this.#passed && this.#obstacle ? [this.#obstacle] : [],
      ...this.#review.conditions,
    ];
  }

  /** Whether the users file, or a part of it, currently cannot be applied. Undefined without such a file. */
  get isFileFailing(): boolean | undefined {
    return this.#file && (this.#hasError || this.#problems.length > 0 || this.#obstacle?.effect === "lapse");
  }

  /** Why the file of a restored cluster does not apply. A rescue file is not meant to. */
  get #restoreProblem(): string | undefined {
    return this.#isRescue ? undefined : this.#errors.read || this.#errors.apply || this.#obstacle?.text;
  }

  get #isRescue(): boolean {
    return this.#obstacle?.code === "USERS_FILE_RESCUES";
  }

  get #hasError(): boolean {
    return this.#errors.read !== "" || this.#errors.apply !== "";
  }

  /** Whether `--secret-file` is set, in which case root is identified by a certificate. */
  get #hasSecret(): boolean {
    return this.#parts.config.secretFile !== "";
  }

  /** Whether a setting suggests that the operator expects authentication to be enabled. */
  get #isExpected(): boolean {
    const { environment } = this.#parts;
    return this.protection !== undefined || emptyRootVariable(environment) !== undefined;
  }

  get #hasRootCredential(): boolean {
    const hasDeclaredPassword = this.#lastRead?.users.some(({ name, password }) => name === "root" && password);
    return this.#hasSecret || hasRootPassword(this.#parts.environment) || hasDeclaredPassword === true;
  }

  /**
   * Whether the cluster has finished adopting `--secret-file`, so that authentication should be enabled. Clients from
   * before the secret can no longer connect, so none loses access by that. Without authentication the port would be
   * open to everyone, since it accepts TLS without a client certificate.
   */
  #hasAdoptedSecret({ members }: Member): boolean {
    return this.#hasSecret && !this.#parts.config.isAdoptingSecret && !hasCleartextClients(members);
  }

  #whyDisabled({ wasEverEnabled }: Provisioner): string {
    if (wasEverEnabled) return "an administrator disabled it";
    if (this.#hasSecret) return "members still serve clients over http or by --trusted-ca-file";
    if (this.#hasRootCredential) return "a root password enables it only on a new cluster";
    const variable = emptyRootVariable(this.#parts.environment);
    if (variable !== undefined) return `${variable} is empty`;
    return "no root credential is set (--secret-file or ETCD_ROOT_PASSWORD)";
  }

  #openLedger(member: Member): Promise<LocalLedger> | undefined {
    const { disk, log, config: { dataDir, authUsersFile } } = this.#parts;
    const path = `${dataDir}/${LEDGER_PATH}`;
    return this.#openLedgerFile?.({
      disk,
      log,
      path,
      clusterId: idText(member.clusterId),
      usersFile: resolve(authUsersFile),
    });
  }

  /** Enables authentication. It retries without limit, because the alternative would be to serve without protection. */
  async #secure(provisioner: Provisioner): Promise<void> {
    const { tasks, log, environment } = this.#parts;
    const password = readRootPassword(environment);
    if (this.#lastRead !== undefined) provisioner.checkPrefixes(this.#lastRead);
    let warningDueMs = tasks.monotonicMs() + POLL_MS;
    while (!provisioner.wasEverEnabled) {
      tasks.throwIfStopped();
      try {
        // The first poll checks the users file again, and logs any problems.
        this.#report({ changes: await provisioner.enableOnce(this.#lastRead, password), problems: [] });
      } catch (error) {
        if (tasks.monotonicMs() >= warningDueMs) {
          warningDueMs = tasks.monotonicMs() + WARNING_INTERVAL_MS;
          log.warn("waiting for authentication to be enabled before serving clients", { error });
        }
        await tasks.sleep(RETRY_MS);
      }
    }
  }

  /**
   * Starts to poll, and resolves after one whole pass, because restored data may give more than the file does. A cluster
   * that is known to be restored serves only once a member has applied its file. Any other member serves if it cannot.
   */
  async #passBeforeServing(file: UsersFile, provisioner: Provisioner): Promise<void> {
    const { tasks, log } = this.#parts;
    const deadlineMs = tasks.monotonicMs() + FIRST_PASS_WAIT_MS;
    await this.#poll(file, provisioner);
    const mayServe = (): boolean => {
      if (provisioner.isRestored) return this.#isRescue;
      if (this.#standing === "undecided") return this.#hasError || tasks.monotonicMs() >= deadlineMs;
      return this.#hasError || this.#passed !== undefined;
    };
    log.info("comparing the grants with --auth-users-file before serving clients");
    let warningDueMs = tasks.monotonicMs() + 2 * POLL_MS;
    while (!mayServe()) {
      const reason = this.#restoreProblem;
      if (provisioner.isRestored && reason && tasks.monotonicMs() >= warningDueMs) {
        warningDueMs = tasks.monotonicMs() + WARNING_INTERVAL_MS;
        log.warn("serving no clients until --auth-users-file applies, because the restored data may grant more", {
          reason,
          remedy: `${
            this.#obstacle?.remedy ?? "correct the file"
          }. To serve the restored grants, start without that flag`,
        });
      }
      tasks.throwIfStopped();
      await tasks.sleep(POLL_MS / 2);
    }
  }

  async #poll(file: UsersFile, provisioner: Provisioner): Promise<void> {
    const { tasks } = this.#parts;
    try {
      const previous = this.#lastRead;
      const declared = this.#lastRead = await file.readInSteps(() => tasks.sleep(0));
      if (declared !== previous || this.#unchangedSinceMs === undefined) this.#unchangedSinceMs = tasks.monotonicMs();
      this.#errors.read = "";
      const unchangedMs = tasks.monotonicMs() - this.#unchangedSinceMs;
      if (declared !== previous) this.#pass?.abort();
      else if (this.#pass === undefined) void this.#applyIfDue(declared, unchangedMs, provisioner);
    } catch (error) {
      this.#unchangedSinceMs = undefined;
      this.#pass?.abort();
      this.#fail("read", error as Error);
    }
    if (this.#lastRead !== undefined) this.#review.update(this.#lastRead, provisioner);
    tasks.after(POLL_MS, () => void this.#poll(file, provisioner));
  }

  async #withdraw(provisioner: Provisioner): Promise<void> {
    const { tasks } = this.#parts;
    await provisioner.withdraw().catch(() => tasks.after(POLL_MS, () => void this.#withdraw(provisioner)));
  }

  async #applyIfDue(declared: FileDeclarations, unchangedMs: number, provisioner: Provisioner): Promise<void> {
    const { tasks } = this.#parts;
    const { recorded, authRevision } = provisioner;
    const last = this.#passed;
    // A command may have removed the cause of a problem.
    const mayBeSolved = this.#problems.length > 0 && last?.authRevision !== authRevision;
    const isSame = last?.declared === declared && last.recorded === recorded && !mayBeSolved;
    if (isSame && tasks.monotonicMs() < last.untilMs) return;
    const { signal } = this.#pass = new AbortController();
    try {
      const plan = await provisioner.prepare(declared);
      const isFollowed = plan.standing === "followed";
      if (provisioner.isAtOtherPath && hasOnlyAdministrator(declared) && (plan.dropped.length > 0 || !isFollowed)) {
        if (last?.declared !== declared) this.#report(await provisioner.grantUnrecorded(declared));
        this.#standing = "followed";
        this.#obstruct(condition("USERS_FILE_RESCUES", {}));
        this.#passed = { declared, recorded, authRevision, untilMs: Infinity };
      } else {
        // An earlier pass with another standing says nothing of this one.
        if (this.#standing !== plan.standing) this.#passed = undefined;
        this.#standing = plan.standing;
        if (this.#isSavedWhole(declared, plan, unchangedMs)) {
          this.#obstruct(obstacleOf(plan));
          this.#report(await provisioner.apply(plan, signal));
          const untilMs = isFollowed ? Infinity : tasks.monotonicMs() + COMPARISON_INTERVAL_MS;
          if (!signal.aborted) this.#passed = { declared, recorded, authRevision, untilMs };
        }
      }
      this.#errors.apply = "";
    } catch (error) {
      this.#fail("apply", error as Error);
    }
    this.#pass = undefined;
  }

  /** Whether the file can be trusted to mean its revocations. Throws if it has lost a whole list. */
  #isSavedWhole({ absentLists }: FileDeclarations, { standing, dropped }: Plan, unchangedMs: number): boolean {
    const shortened = new Set(dropped.map(({ kind }) => kind === "permission" ? "roles" : "users"));
    const lost = absentLists.filter((name) => shortened.has(name));
    if (lost.length > 0) {
      throw new Error(
        `--auth-users-file ${this.#parts.config.authUsersFile} seems half-saved: it no longer lists ${
          lost.join(" or ")
        }. ` +
          `To revoke all that they were granted, write ${lost.map((name) => `"${name}: []"`).join(" and ")}`,
      );
    }
    return dropped.length === 0 || standing !== "followed" || unchangedMs >= REVOCATION_DELAY_MS;
  }

  #obstruct(obstacle: Condition | undefined): void {
    if (obstacle !== undefined && obstacle.code !== this.#obstacle?.code) {
      this.#parts.log.warn(`this member ${obstacle.text}`, { remedy: obstacle.remedy });
    }
    this.#obstacle = obstacle;
  }

  #fail(stage: "read" | "apply", error: Error): void {
    const { tasks, log } = this.#parts;
    if (error.message !== this.#errors[stage] && !tasks.isStopped) {
      log.error("cannot apply --auth-users-file; will try again", { error });
    }
    this.#errors[stage] = error.message;
  }

  #report({ changes, problems }: ProvisioningReport): void {
    const { log } = this.#parts;
    if (changes.length > 0) log.info("provisioned users and roles", { changes });
    const isNew = problems.some((problem) => !this.#problems.includes(problem));
    if (isNew) log.error("cannot apply a part of --auth-users-file", { problems });
    this.#problems = problems;
  }
}

/** A copy that is merely behind, or on a new machine, only warns: status must pass while an edit spreads. */
function obstacleOf({ standing, dropped }: Plan): Condition | undefined {
  if (standing === "followed") return undefined;
  if (standing === "earlier") return condition("USERS_FILE_EARLIER", {});
  return condition(standing === "disputed" && dropped.length > 0 ? "USERS_FILE_DISPUTED" : "USERS_FILE_DIFFERS", {});
}

/** Whether the file has no roles, and declares only one administrator with a password, as a rescue file does. */
function hasOnlyAdministrator({ users: [user, ...others], absentLists }: FileDeclarations): boolean {
  if (!absentLists.includes("roles") || user?.password === undefined || others.length > 0) return false;
  return user.name === "root" || user.roles.includes("root");
}

function refuse(problem: string | undefined): void {
  if (problem !== undefined) throw new Error(problem);
}
