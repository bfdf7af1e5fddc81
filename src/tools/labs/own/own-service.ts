/** The service on top of a user's Raft. It passes entries to the tester, and takes snapshots. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { Command } from './interface.js';
import type { ApplyEffect, Call } from './own-server.js';
import { brief } from './plain-data.js';

export class OwnService {
  readonly #lab: RaftLab;
  readonly #snapshotEvery: number;
  /** The indexes that `start()` has returned: all of them, and those of each command. */
  readonly #startedAt = new Set<number>();
  readonly #indexes = new Map<Command, number[]>();
  /** Raft gets only the name of a snapshot, which keeps messages and stories readable. */
  readonly #snapshots = new Map<string, { namedAt: number; commands: readonly Command[] }>();

  constructor(lab: RaftLab, snapshotEvery: number) {
    this.#lab = lab;
    this.#snapshotEvery = snapshotEvery;
  }

  /** Whether any leader has accepted a command. */
  get hasCommands(): boolean {
    return this.#startedAt.size > 0;
  }

  /** Records a result of `start()`. Returns the course's index, which does not count no-ops. */
  started(server: number, command: Command, index: number): number {
    this.#startedAt.add(index);
    getOrAdd(this.#indexes, command, () => []).push(index);
    const appliedAt = this.#lab.appliedAt(server);
    let count = this.#lab.appliedBy(server);
    for (const at of this.#startedAt) if (at > appliedAt && at <= index) count++;
    return count;
  }

  /** Returns the problem with an effect that no correct Raft has, whatever the others applied. */
  problemWith(server: number, effect: ApplyEffect): string | undefined {
    const last = this.#lab.appliedAt(server);
    if (effect.type === 'install') {
      if (effect.index >= last) return undefined;
      return (
        `applied a snapshot up to index ${effect.index}, but its service is already at index ` +
        `${last}. Do not apply a snapshot that ends before lastApplied (Raft §7)`
      );
    }
    const { index, command } = effect;
    if (index !== last + 1) {
      const advice =
        last === 0 && this.#snapshots.size > 0
          ? 'The service has no snapshot. Apply a snapshot from the leader, and pass the latest ' +
            'snapshot to every host.persist, also after a restart'
          : 'Apply each entry once (Figure 2, All Servers). After a restart, the service has ' +
            'only the snapshot of the last host.persist';
      const expected = `the service expects index ${last + 1}`;
      return `applied index ${index} out of order: ${expected}. ${advice}`;
    }
    if (command === null || this.#indexes.get(command)?.includes(index)) return undefined;
    const given = this.#indexes.get(command)?.at(-1);
    const reason =
      given === undefined
        ? 'no start() has accepted that command. The command of a no-op is null'
        : `start() returned index ${given} for that command`;
    return `applied ${brief(command)} at index ${index}, but ${reason}`;
  }

  /** Returns a call of `snapshot()` if one is due. */
  apply(server: number, effect: ApplyEffect): Call | undefined {
    const lab = this.#lab;
    const { index } = effect;
    if (effect.type === 'install') {
      this.restore(server, effect.snapshot, index);
      return undefined;
    }
    lab.reported(server, { type: 'applied', at: index, command: effect.command ?? undefined });
    if (effect.command === null || this.#snapshotEvery === 0) return undefined;
    if ((lab.appliedBy(server) + 1) % this.#snapshotEvery !== 0) return undefined;
    const snapshot = `${lab.name(server)}-up-to-${index}`;
    this.#snapshots.set(snapshot, { namedAt: index, commands: lab.commandsOf(server) });
    return { kind: 'snapshot', index, snapshot };
  }

  /** A restarted service reads its snapshot from the disk, and has no `index` from Raft. */
  restore(server: number, snapshot: string, index?: number): void {
    const lab = this.#lab;
    const found = this.#snapshots.get(snapshot);
    if (found !== undefined)
      lab.reported(server, { type: 'restored', at: index ?? found.namedAt, ...found });
    else {
      lab.world.fail(
        `${lab.name(server)} ${index === undefined ? 'persisted' : 'applied'} the snapshot ` +
          `'${brief(snapshot)}', which no service has taken. ` +
          'Pass on the string from snapshot() unchanged',
      );
    }
  }
}
