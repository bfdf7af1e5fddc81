/** The deploys that one host runs, and their standing compared with later deploys. */
import { ROLLBACK_LEASES } from '../../../../actors/durable/deploy-order.js';
import type {
  DeployAnnouncement,
  DeployStanding,
  View,
} from '../../../../actors/durable/protocol.js';
import { limit } from '../../../../machines/limits.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import type { Definition } from '../definition.js';
import type { HostPorts, HostSettings } from '../ports.js';
import { headerOf, stateOf } from '../record/header.js';
import { differsFrom, type LaterDeploy, RolledBackDeploys } from '../xstate/later-deploys.js';
import { stampIn } from '../xstate/record.js';
import { decodeShape, shapeOf, stampOf } from '../xstate/shape.js';

/** The deploys of one machine that follow the host's deploy in one shard. */
export interface Standing {
  /** Changes with the list of those deploys. */
  readonly signature: string;
  /** The deploys that run and differ. If there are any, the host is _outdated_. */
  readonly newer: readonly LaterDeploy[];
  /** All later deploys that differ. While any of them runs, they keep the instances they wrote. */
  readonly writers: readonly LaterDeploy[];
  readonly rolledBack: RolledBackDeploys;
}

/** Whether a later deploy runs and differs from the host's deploy. */
export function isOutdated(standing: Pick<Standing, 'newer'> | undefined): boolean {
  return standing !== undefined && standing.newer.length > 0;
}

export function compareWithLater(
  definition: Definition,
  later: DeployStanding['later'],
): Omit<Standing, 'signature'> {
  const own = shapeOf(definition);
  const all = later.map((it) => ({ ...it, ...decodeShape(it.shape) }));
  const writers = all.filter((it) => differsFrom(own, it));
  const newer = writers.filter((it) => it.rolledBackMicros === Infinity);
  const rolledBack = all.filter((it) => it.rolledBackMicros < Infinity);
  return { newer, writers, rolledBack: new RolledBackDeploys(own, rolledBack) };
}

/** The stamp of the later deploy that has written an instance and still keeps it, if any. */
export function laterStampOf(standing: Standing | undefined, view: View): string | undefined {
  if (standing === undefined || !isOutdated(standing)) return undefined;
  const { record, committedMicros } = view;
  if (stateOf(record) === '' && headerOf(record).pending.length === 0) return undefined;
  const stamp = stampIn(record);
  // Records from before cluster version 5 have no stamp, and neither has the lock of a creation.
  const writer = standing.writers.findLast(({ id, addedMicros }) => {
    return stamp === undefined ? addedMicros <= committedMicros : stampOf(id) === stamp;
  });
  return writer && stampOf(writer.id);
}

/** A larger shape is not stored, so earlier deploys assume that everything has changed. */
const SHAPE_CHARS_MAX = limit('durable.shapeChars', 256 * 1024, [1, 256]);
const ROLLBACK_COMMAND = "'conclave instances deploys --rollback'";

/** @internal */
export class OwnDeploys {
  readonly #ports: HostPorts;
  readonly #settings: HostSettings;
  /** The machines that differ from those that the store's last process had. */
  readonly #changed = new Set<string>();
  /** By machine, while it is outdated in any shard: whether its waiting work was reported. */
  readonly #outdated = new Map<string, { isReported: boolean }>();

  constructor(ports: HostPorts, settings: HostSettings) {
    this.#ports = ports;
    this.#settings = settings;
  }

  /** Returns false if the machine was already known to have changed. */
  markChanged(machine: string): boolean {
    return this.#changed.size < this.#changed.add(machine).size;
  }

  /** The same definitions with the ids of cluster version 4, which a shard may have stored. */
  get earlierAnnouncements(): readonly DeployAnnouncement[] {
    return this.announcements('later').map((it) => {
      return { ...it, id: shapeOf(this.#definitionOf(it.machine)).earlierId };
    });
  }

  announcements(time: 'first' | 'later'): readonly DeployAnnouncement[] {
    return [...this.#settings.definitions].map(([machine, definition]) => {
      const role = this.#ports.deployRole?.(machine) ?? 'running';
      return {
        machine,
        id: shapeOf(definition).id,
        version: String(definition.machine.version ?? ''),
        shape: '',
        isChange: this.#changed.has(machine),
        hasMigrate: definition.migrate !== undefined,
        role: role === 'alone' && time === 'later' ? 'running' : role,
      };
    });
  }

  withShape(announcement: DeployAnnouncement): DeployAnnouncement {
    const { encoded } = shapeOf(this.#definitionOf(announcement.machine));
    return encoded.length > SHAPE_CHARS_MAX() ? announcement : { ...announcement, shape: encoded };
  }

  /** Whether any later deploy differs, even one that was rolled back. */
  isFollowedByChange({ machine, later }: DeployStanding): boolean {
    const own = shapeOf(this.#definitionOf(machine));
    return later.some(({ shape }) => differsFrom(own, decodeShape(shape)));
  }

  /** Returns `before` if nothing has changed. It reports a rollback once, for all shards. */
  standingAfter(
    before: Standing | undefined,
    { machine, later }: DeployStanding,
  ): Standing | undefined {
    const signature = later.map((it) => [it.id, it.rolledBackMicros, it.hasMigrate]).join();
    if (signature === (before?.signature ?? '')) return before;
    const standing = { ...compareWithLater(this.#definitionOf(machine), later), signature };
    const { newer } = standing;
    const wasOutdated = isOutdated(before);
    if (newer.length > 0 && !wasOutdated && !this.#outdated.has(machine)) {
      this.#outdated.set(machine, { isReported: false });
    } else if (newer.length === 0 && wasOutdated && this.#outdated.delete(machine)) {
      this.#report(machine, rolledBackMessage(machine));
    }
    return standing;
  }

  /** Reports, once for all shards, that no worker has taken the work that was handed over. */
  reportWaiting(machine: string): void {
    const outdated = this.#outdated.get(machine);
    if (outdated === undefined || outdated.isReported) return;
    outdated.isReported = true;
    this.#report(
      machine,
      `timers, messages or jobs of '${machine}' have waited a lease for a later deploy; check ` +
        `that a worker of that deploy runs, or roll it back with ${ROLLBACK_COMMAND}`,
    );
  }

  #report(machine: string, message: string): void {
    this.#ports.onError(Object.assign(new ConclaveError('INCOMPATIBLE', message), { machine }));
  }

  #definitionOf(machine: string): Definition {
    return this.#settings.definitions.get(machine) as Definition;
  }
}

function rolledBackMessage(machine: string): string {
  return (
    `the machine '${machine}' was rolled back to this process's definition, because no process ` +
    'of its later deploy is running; to undo the rollback, start such a process'
  );
}

/** The end of the error of a call that an outdated process must not make. */
export function outdatedAdvice(leaseMs: number): string {
  const seconds = Math.ceil((ROLLBACK_LEASES * leaseMs) / 1000);
  return (
    'The call has had no effect: repeat it in a process of that deploy. To roll back, stop all ' +
    `those processes, and wait ${seconds} s or run ${ROLLBACK_COMMAND}`
  );
}
