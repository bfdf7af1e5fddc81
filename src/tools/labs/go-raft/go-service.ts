/**
 * The service on top of a Raft in Go. It accepts what the course's tester of that year accepts. As
 * there, every entry with `CommandValid` counts as a command, so a no-op shifts the indexes.
 */
import { readGob } from '../go/gob.js';
import { STRICTER } from '../lab-world.js';
import type { Command } from '../own/interface.js';
import { brief } from '../own/plain-data.js';
import type { SafetyChecker } from '../own/safety-checker.js';
import type { RaftLab } from '../raft/raft-lab.js';
import type { CourseTester } from './go-code.js';
import type { ServiceEffect } from './go-server.js';

export class GoService {
  /** The commands that the tester has passed to `Start`. */
  readonly submitted = new Set<Command>();
  /** The first entry that a server has applied, and that the tester has not submitted. */
  #noOp: { readonly index: number; readonly command: Command } | undefined;
  readonly #lab: RaftLab;
  readonly #tester: CourseTester;
  readonly #checker: SafetyChecker | undefined;
  readonly #hasSnapshots: boolean;
  /** The command that was applied first at each index. Index 1 is the first item. */
  readonly #history: Command[] = [];
  /** The highest index that each server has applied, in any incarnation. */
  readonly #highest: number[];
  /** The size of each snapshot that any service has taken, by its index. */
  readonly #snapshots = new Map<unknown, number>();

  constructor(
    lab: RaftLab,
    tester: CourseTester,
    snapshotEvery: number,
    checker: SafetyChecker | undefined,
  ) {
    this.#checker = checker;
    this.#lab = lab;
    this.#tester = tester;
    this.#hasSnapshots = snapshotEvery > 0;
    this.#highest = lab.all().map(() => 0);
  }

  /** A restarted service reads its snapshot from the disk. */
  restart(server: number, snapshot: Uint8Array): void {
    this.#lab.began(server);
    if (this.#tester.expectsReplay) this.#highest[server] = 0;
    if (snapshot.length === 0 || !this.#hasSnapshots) return;
    const index = this.#indexIn(snapshot);
    if (index !== undefined) this.#moveTo(server, index);
    else if (this.#tester.checksOrder) this.#failForeignSnapshot(server, 'persisted');
  }

  handle(server: number, effect: ServiceEffect): void {
    if (effect.type === 'apply') this.#apply(server, effect.index, effect.command);
    else if (effect.type === 'snapshotDue') this.#snapshots.set(effect.index, effect.bytes);
    else this.#install(server, effect.index, this.#indexIn(effect.snapshot));
  }

  #apply(server: number, index: number, command: Command): void {
    const last = this.#lab.appliedAt(server);
    const isExact = this.#hasSnapshots && this.#tester.checksOrder;
    if (isExact ? index !== last + 1 : index > (this.#highest[server] ?? 0) + 1) {
      const advice =
        last === 0 && this.#snapshots.size > 0
          ? 'The service has no snapshot. Send a snapshot from the leader on applyCh, and save ' +
            'the latest snapshot whenever you persist, also after a restart'
          : 'Send each entry once and in order, with CommandValid set, from a single goroutine';
      const skipped = index > last + 1 ? '. If you skip a no-op, `go test` will fail too' : '';
      const problem = `applied index ${index} out of order: the service expects index ${last + 1}`;
      this.#fail(server, `${problem}. ${advice}${skipped}`);
      return;
    }
    if (index < 1 || (index <= last && this.#hasSnapshots)) return;
    if (!this.submitted.has(command)) this.#noOp ??= { index, command };
    this.#history[index - 1] ??= command;
    const first = this.#history[index - 1];
    this.#checker?.applied(this.#lab.name(server), index, command);
    if (first !== command)
      this.#fail(server, `applied ${brief(command)} at index ${index}, after ${brief(first)}`);
    if (index > last + 1) this.#moveTo(server, index - 1);
    if (index > last) this.#lab.reported(server, { type: 'applied', at: index, command });
    this.#highest[server] = Math.max(this.#highest[server] ?? 0, index);
  }

  /** Returns undefined unless the bytes are a whole snapshot of a service. */
  #indexIn(snapshot: Uint8Array): number | undefined {
    const index = readGob(snapshot) as number;
    return snapshot.length >= (this.#snapshots.get(index) ?? Infinity) ? index : undefined;
  }

  #install(server: number, index: number, namedAt: number | undefined): void {
    if (namedAt === undefined) this.#failForeignSnapshot(server, 'applied');
    else if (namedAt === index || (this.#lab.world.isLenient && !this.#tester.checksOrder)) {
      this.#moveTo(server, index);
    } else {
      const problem = `applied the snapshot of index ${namedAt} with SnapshotIndex ${index}`;
      this.#fail(server, problem + (this.#tester.checksOrder ? '' : STRICTER));
    }
  }

  /** The course lets a snapshot move a service backwards. */
  #moveTo(server: number, at: number): void {
    const commands = this.#history.slice(0, at);
    this.#lab.began(server);
    this.#lab.reported(server, { type: 'restored', at, namedAt: at, commands });
    this.#highest[server] = Math.max(this.#highest[server] ?? 0, at);
  }

  #failForeignSnapshot(server: number, verb: string): void {
    this.#fail(
      server,
      `${verb} a snapshot that is incomplete, or that no service has taken. ` +
        `Pass on the bytes from Snapshot() unchanged, and read them back after a restart`,
    );
  }

  #fail(server: number, problem: string): void {
    this.#lab.world.fail(`${this.#lab.name(server)} ${problem}`);
  }

  /** Continues the message of a check that has found another index or command than it expects. */
  noOpHint(reason: string): string {
    if (this.#noOp === undefined || !/index .*(instead of|is neither)/.test(reason)) return '';
    const { index, command } = this.#noOp;
    return (
      `. Index ${index} holds ${brief(command)}, which no test has submitted. Such a no-op ` +
      'shifts the indexes of the commands, so `go test` will fail too'
    );
  }
}
