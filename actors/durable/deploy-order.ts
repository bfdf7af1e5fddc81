/**
 * The order of the deploys of each machine, as one shard stores it. The _current_ deploy is the
 * latest one that has not been rolled back. docs/inside/durable.md explains the protocol.
 *
 * Processes of the current deploy write nothing here while they are alone. A process of an earlier
 * deploy announces itself at each heartbeat, which counts the time as _absence_ of all later
 * deploys. Their processes then announce themselves too, which resets that count.
 */

import { limit } from '../../machines/limits.js';
import { amount, flag, list, struct, text, type ValueOf } from '../codec/schema.js';
import { getOrAdd } from '../get-or-add.js';
import type {
  ANNOUNCE,
  DeployAnnouncement,
  DeployStanding,
  LIST_DEPLOYS,
  ReplyOf,
  RequestOf,
  ROLL_BACK,
} from './protocol.js';
import { RollCall } from './roll-call.js';

/** A deploy is rolled back when its absence reaches this many of its leases. */
export const ROLLBACK_LEASES = 7;
/** A deploy counts as rolling out for this many leases after it has become current. */
const ROLLOUT_LEASES = 120;
/** A shard forgets a machine's oldest deploy beyond this number. It would count as new again. */
const DEPLOYS_MAX = 256;
/** Only this many of the latest deploys keep their shapes. An empty shape matches no other. */
const SHAPES_MAX = limit('durable.shapes', 16, [1, 2]);
/** A roll call stays open for the longest lease, but at least for this time. */
const ROLL_CALL_MICROS_MIN = 5_000_000;
/** The approximate heap size of a deploy without its strings. */
const DEPLOY_BYTES = 160;

const DEPLOY = struct({
  id: text,
  /** The `version` of the machine, or an empty string. */
  version: text,
  /** Only hosts can decode a shape. */
  shape: text,
  /** Whether a different machine ran before, even one that this order lacks. */
  isChange: flag,
  /** Whether any of its processes has had a `migrate` function. */
  hasMigrate: flag,
  leaseMicros: amount,
  addedMicros: amount,
  /** When the deploy was added, or returned after a rollback. */
  sinceMicros: amount,
  /** For how long only earlier deploys have announced themselves, as of `countedMicros`. */
  absentMicros: amount,
  /** It stops advancing at the rollback. */
  countedMicros: amount,
});
type Deploy = ValueOf<typeof DEPLOY>;

export const DEPLOY_ORDER = struct({
  revision: amount,
  machines: list(struct({ machine: text, deploys: list(DEPLOY) })),
});
type StoredOrder = ValueOf<typeof DEPLOY_ORDER>;
type Announcements = RequestOf<typeof ANNOUNCE>;

export class DeployOrder {
  /** Grows whenever hosts must read the order again. A host that has read nothing uses 0. */
  revision: number;
  roll = new RollCall();
  /** By machine, oldest first. */
  readonly #deploys: Map<string, Deploy[]>;

  constructor({ revision, machines }: StoredOrder = { revision: 1, machines: [] }) {
    this.revision = revision;
    this.#deploys = new Map(machines.map(({ machine, deploys }) => [machine, [...deploys]]));
  }

  get stored(): StoredOrder {
    const machines = [...this.#deploys].map(([machine, deploys]) => ({ machine, deploys }));
    return { revision: this.revision, machines };
  }

  get heapBytes(): number {
    let bytes = this.roll.heapBytes;
    for (const [machine, deploys] of this.#deploys) {
      for (const { id, version, shape } of deploys) {
        bytes += DEPLOY_BYTES + machine.length + id.length + version.length + shape.length;
      }
    }
    return bytes;
  }

  announce(request: Announcements, nowMicros: number): void {
    const { deploys, leaseMicros } = request;
    this.roll.answer(request, nowMicros);
    for (const announced of deploys) {
      const all = getOrAdd(this.#deploys, announced.machine, () => []);
      if (!all.some(({ id }) => id === announced.id)) {
        add(all, announced, leaseMicros, nowMicros);
        this.revision++;
      }
      if (announced.role === 'replaced') continue;
      const at = all.findIndex(({ id }) => id === announced.id);
      const before = all[at] as Deploy;
      const hasMigrate = before.hasMigrate || announced.hasMigrate;
      if (isRolledBack(before) || hasMigrate !== before.hasMigrate) this.revision++;
      all[at] = {
        ...before,
        isChange: before.isChange || announced.isChange,
        hasMigrate,
        leaseMicros,
        sinceMicros: isRolledBack(before) ? nowMicros : before.sinceMicros,
        absentMicros: 0,
        countedMicros: nowMicros,
      };
      this.#countAbsence(all, at + 1, nowMicros, announced.role);
    }
  }

  /** The reply to `ANNOUNCE` and to `READ_DEPLOYS`. */
  report({ host, deploys, revision }: Announcements, nowMicros: number): ReplyOf<typeof ANNOUNCE> {
    const isUnchanged = revision === this.revision;
    return {
      revision: this.revision,
      mustAnnounce:
        this.roll.awaits(host, nowMicros) || deploys.some((it) => this.#mustAnnounce(it)),
      standings: isUnchanged ? [] : deploys.map((it) => this.#standingOf(it, nowMicros)),
    };
  }

  /** The new revision makes each host read the order, and so notice the call. */
  callRoll(nowMicros: number): void {
    const running = [...this.#deploys.values()].flat().filter((it) => !isRolledBack(it));
    const leaseMicros = running.reduce((most, it) => Math.max(most, it.leaseMicros), 0);
    this.roll.call(nowMicros, Math.max(leaseMicros, ROLL_CALL_MICROS_MIN));
    this.revision++;
  }

  list(sinceMicros: number, nowMicros: number): ReplyOf<typeof LIST_DEPLOYS> {
    return [...this.#deploys].flatMap(([machine, deploys]) => {
      return deploys.map((it) => ({
        machine,
        id: it.id,
        version: it.version,
        ageMicros: Math.max(0, nowMicros - it.addedMicros),
        leaseMicros: it.leaseMicros,
        isRolledBack: isRolledBack(it),
        hosts: this.roll.hostsOf(machine, it.id, sinceMicros),
      }));
    });
  }

  /** Returns whether any of the deploys was running. */
  rollBack({ deploys }: RequestOf<typeof ROLL_BACK>, nowMicros: number): boolean {
    const { revision } = this;
    for (const { machine, id } of deploys) {
      const all = this.#deploys.get(machine) ?? [];
      const at = all.findIndex((it) => it.id === id && !isRolledBack(it));
      if (at < 0) continue;
      all[at] = { ...(all[at] as Deploy), absentMicros: Infinity, countedMicros: nowMicros };
      this.revision++;
    }
    return this.revision > revision;
  }

  /**
   * Handles a log entry without a revision, as in the format of cluster version 3. Returns false if
   * its host must not step the machine's instances. It then counts as a process of the earliest
   * deploy.
   */
  admitsUnnamedDeploy(machine: string, nowMicros: number): boolean {
    const all = this.#deploys.get(machine) ?? [];
    if (all[currentOf(all)]?.isChange) this.#countAbsence(all, 0, nowMicros, 'running');
    return !all[currentOf(all)]?.isChange;
  }

  /**
   * One announcement adds at most one lease, so an outage of the store causes no rollback. Each
   * full lease raises the revision, which makes the deploy's live processes announce themselves.
   */
  #countAbsence(all: Deploy[], from: number, nowMicros: number, role: 'running' | 'alone'): void {
    for (let at = from; at < all.length; at++) {
      const deploy = all[at] as Deploy;
      if (isRolledBack(deploy)) continue;
      const { leaseMicros, absentMicros: before } = deploy;
      const passedMicros = Math.min(Math.max(0, nowMicros - deploy.countedMicros), leaseMicros);
      const absentMicros = role === 'alone' ? Infinity : before + passedMicros;
      all[at] = { ...deploy, absentMicros, countedMicros: nowMicros };
      if (Math.floor(absentMicros / leaseMicros) > before / leaseMicros) this.revision++;
    }
  }

  #mustAnnounce({ machine, id, role, isChange, hasMigrate }: DeployAnnouncement): boolean {
    const all = this.#deploys.get(machine) ?? [];
    const own = all.find((it) => it.id === id);
    if (own === undefined) return true;
    if (role === 'replaced') return false;
    const hasNews = (isChange && !own.isChange) || (hasMigrate && !own.hasMigrate);
    return own !== all[currentOf(all)] || own.absentMicros > 0 || hasNews;
  }

  #standingOf({ machine, id }: DeployAnnouncement, nowMicros: number): DeployStanding {
    const all = this.#deploys.get(machine) ?? [];
    const at = all.findIndex((it) => it.id === id);
    const own = all[at];
    if (own === undefined) return { machine, isKnown: false, isRollingOut: false, later: [] };
    const isRecent = nowMicros < own.sinceMicros + ROLLOUT_LEASES * own.leaseMicros;
    const later = all.slice(at + 1).map((it) => {
      return {
        id: it.id,
        shape: it.shape,
        hasMigrate: it.hasMigrate,
        addedMicros: it.addedMicros,
        rolledBackMicros: isRolledBack(it) ? it.countedMicros : Infinity,
      };
    });
    return { machine, isKnown: true, isRollingOut: own.isChange && isRecent, later };
  }
}

function isRolledBack({ absentMicros, leaseMicros }: Deploy): boolean {
  return absentMicros >= ROLLBACK_LEASES * leaseMicros;
}

/** The position of the current deploy, or -1. */
function currentOf(all: readonly Deploy[]): number {
  return all.findLastIndex((it) => !isRolledBack(it));
}

function add(
  all: Deploy[],
  { id, version, shape, hasMigrate }: DeployAnnouncement,
  leaseMicros: number,
  nowMicros: number,
): void {
  if (all.length === DEPLOYS_MAX) all.shift();
  const times = { leaseMicros, sinceMicros: nowMicros, absentMicros: 0, countedMicros: nowMicros };
  const deploy = { id, version, shape, hasMigrate, isChange: false, addedMicros: nowMicros };
  all.splice(positionOf(version, all), 0, { ...deploy, ...times });
  for (const [at, it] of all.entries()) {
    const keepsShape = at >= all.length - SHAPES_MAX();
    all[at] = { ...it, isChange: it.isChange || at > 0, shape: keepsShape ? it.shape : '' };
  }
}

/**
 * A new deploy is the latest one, unless its `version` belongs before another one. An edit or
 * another build of an earlier version must not overtake the version that has migrated instances.
 */
export function positionOf(version: string, all: readonly Pick<Deploy, 'version'>[]): number {
  const same = version === '' ? -1 : all.findLastIndex((it) => it.version === version);
  if (same >= 0) return same + 1;
  const higher = all.findIndex((it) => isLowerVersion(version, it.version));
  return higher < 0 ? all.length : higher;
}

/** Only versions such as `2` and `v1.10.3` are comparable. */
function isLowerVersion(version: string, other: string): boolean {
  if (![version, other].every((it) => /^v?\d+(\.\d+)*$/.test(it))) return false;
  const numbersOf = (it: string): number[] => it.replace('v', '').split('.').map(Number);
  const own = numbersOf(version);
  const differences = numbersOf(other).map((number, at) => number - (own[at] ?? 0));
  return (differences.find((it) => it !== 0) ?? 0) > 0;
}
