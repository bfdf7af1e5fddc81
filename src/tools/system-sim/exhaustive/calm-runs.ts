/**
 * Tries `eventually` from a state. The faults and the requests stop, links with `loss` lose their
 * messages, and the actors run with their real delays, also outside of `within`. The reliable
 * messages of an actor that has crashed permanently never arrive. This is a quick filter: if the
 * run fails, the simulator decides.
 */
import type { Micros } from '../../../../actors/ports.js';
import { stream } from '../../../runtime/random/prng.js';
import { DELAY_MICROS_MAX } from '../../../services/system/stepping/stepper.js';
import { RECOVERY, SETTLING_STEPS } from '../recovery.js';
import type { Sampled } from './attempt.js';
import { FAILED } from './check-results.js';
import type { Message } from './links.js';
import { creationBy, type Input, type Local, START } from './local-steps.js';
import type { MoveParts } from './moves.js';
import type { Node, PendingInvoke } from './nodes.js';
import { RowTable } from './row-table.js';
import type { State } from './state.js';

/** Messages take no time here, so the next timer fires after this many, even if more follow. */
const MESSAGES_PER_TIMER = 64;
/** Timers that are this close fire together, as no message could pass between them. */
const TIE_MICROS = 1000;

interface CalmActor {
  local: Local;
  isDown: boolean;
  /** The due time of each timer of the local state. */
  dues: Micros[];
  /** The task that completes each invoke of the local state. */
  tasks: Task[];
}
type Task = Message | InvokeTask;
type InvokeTask = {
  readonly kind: 'invoke';
  readonly actor: number;
  readonly invoke: PendingInvoke;
};

export class CalmRuns {
  readonly #parts: MoveParts;
  readonly #random = stream(0, 'calm runs');
  /** The starts that were tried: each node without its lost messages, the memory and the time. */
  readonly #tried: RowTable;
  readonly #row: Int32Array;
  readonly #withoutLosses: (Node | undefined)[] = [];
  #actors: CalmActor[] = [];
  #queue: Task[] = [];
  #memory = 0;
  #steps = 0;

  constructor(parts: MoveParts) {
    this.#parts = parts;
    this.#row = new Int32Array(parts.width + 2);
    this.#tried = new RowTable(this.#row.length);
  }

  get bytes(): number {
    return this.#tried.bytes;
  }

  /** Returns true if the run recovers, or if an equal start was tried before. */
  recovers(state: State): boolean {
    const { checks, nodes, attempt } = this.#parts;
    const usesMemory = checks.recoveryUsesMemory;
    const row = this.#row;
    for (const [actor, node] of state.nodes.entries()) {
      while (this.#withoutLosses.length <= node.id) this.#withoutLosses.push(undefined);
      const start =
        this.#withoutLosses[node.id] ??
        nodes.of({ ...node, requested: [], inbox: node.inbox.filter(({ link }) => !link.loses) });
      this.#withoutLosses[node.id] = start;
      row[actor] = start.id;
    }
    row[row.length - 2] = usesMemory ? state.memory : -1;
    row[row.length - 1] = state.now / 1000;
    if (!this.#tried.add(row, 0)) return true;
    const hasRecovered = this.#run(state);
    const members = this.#actors.length - attempt.roster.firstMember;
    attempt.budget.spend('move', (2 + members / 8) * this.#steps);
    // The invariant has not kept the memory up to date in this run.
    return checks.recoveryUsesMemory === usesMemory ? hasRecovered : this.recovers(state);
  }

  #run(state: State): boolean {
    const { checks, attempt } = this.#parts;
    if (!this.#begin(state)) return false;
    const holds = (): boolean => checks.run('eventually', this.#actors, this.#memory) !== FAILED;
    for (let next = 0; this.#steps < RECOVERY.steps && attempt.budget.share < 1;) {
      const end = next + MESSAGES_PER_TIMER;
      for (; next < this.#queue.length && next < end; next++) {
        if (!this.#handle(this.#queue[next] as Task)) return false;
        if (this.#steps >= SETTLING_STEPS && holds()) return true;
      }
      let due = DELAY_MICROS_MAX;
      for (const { dues } of this.#actors) for (const it of dues) due = Math.min(due, it);
      if (due >= DELAY_MICROS_MAX) {
        if (next === this.#queue.length) return holds();
        continue;
      }
      attempt.now = Math.max(attempt.now, due);
      for (const actor of this.#actors) {
        const first = Math.min(...actor.dues);
        if (first > due + TIE_MICROS) continue;
        if (!this.#step(actor, { kind: 'timer', at: actor.dues.indexOf(first) })) return false;
      }
      if (this.#steps >= SETTLING_STEPS && holds()) return true;
    }
    return attempt.budget.share >= 1;
  }

  #begin({ nodes, memory, now }: State): boolean {
    const { attempt, steps } = this.#parts;
    attempt.now = now;
    this.#memory = memory;
    this.#steps = 0;
    this.#queue = [];
    const arrives = ({ link, from }: Message): boolean => {
      return !link.loses && !(link.isReliable && nodes[from]?.isLost);
    };
    this.#actors = nodes.map((node) => {
      const { local, timers, invokes, inbox, isLost } = node;
      if (isLost) return { local, isDown: true, dues: [], tasks: [] };
      const { actor } = local;
      if (node.mode !== 'up' && attempt.roster.isMember(actor) && !attempt.specs[actor]?.persist) {
        this.#queue.push(...inbox.filter(arrives));
        return { local: steps.absent(actor, local), isDown: false, dues: [], tasks: [] };
      }
      const dues = Array.from(local.state.timers.values(), ({ delayMicros }) => now + delayMicros);
      if (local.expiry !== undefined) dues.push(now + local.expiry);
      for (const { at, wait } of timers) if (!Number.isNaN(wait)) dues[at] = now + wait;
      const tasks = invokes.map((invoke): Task => ({ kind: 'invoke', actor: local.actor, invoke }));
      this.#queue.push(...inbox.filter(arrives), ...tasks);
      return { local, isDown: false, dues, tasks };
    });
    return nodes.every(({ mode, isStored, isLost }, at) => {
      const actor = this.#actors[at] as CalmActor;
      if ((mode === 'up' && !isStored) || isLost || actor.local.isAbsent) return true;
      return this.#step(Object.assign(actor, { tasks: [] }), START);
    });
  }

  /** The run may create members for which the search has no node. */
  #deliver(message: Message): boolean {
    const { attempt, steps } = this.#parts;
    const { roster } = attempt;
    const actors = this.#actors;
    if (message.to >= attempt.actorsMax) return false;
    for (let next = actors.length; next <= message.to; next++) {
      const { isDown } = actors[roster.ownerOf(next)] as CalmActor;
      actors.push({ local: steps.absent(next), isDown, dues: [], tasks: [] });
    }
    const actor = actors[message.to] as CalmActor;
    const { isAbsent } = actor.local;
    if (actor.isDown) return true;
    if (isAbsent && (!message.mayCreate || roster.isFull(message.to, actors))) return true;
    return (!isAbsent || this.#step(actor, creationBy(message))) && this.#step(actor, message);
  }

  #handle(task: Task): boolean {
    if (task.kind === 'message') return this.#deliver(task);
    const actor = this.#actors[task.actor] as CalmActor;
    const at = actor.tasks.indexOf(task);
    if (at < 0) return true;
    const { invoke } = task;
    if (invoke.kind === 'backoff') return true;
    if (invoke.kind === 'result') return this.#step(actor, { kind: 'settle', at, result: invoke });
    const { memory, result } = this.#pick(this.#parts.checks.runStub(invoke, this.#memory));
    this.#memory = memory;
    return this.#step(actor, { kind: 'settle', at, result });
  }

  /** Returns false if the step throws, or breaks the invariant. */
  #step(actor: CalmActor, input: Input): boolean {
    const { steps, checks, attempt } = this.#parts;
    const { local, sends, timers, invokes } = this.#pick(steps.take(actor.local, input));
    this.#steps++;
    if (local === undefined) return false;
    actor.local = local;
    actor.dues = timers.map(({ was, micros }) => actor.dues[was] ?? attempt.now + micros);
    for (const message of sends) this.#queue.push(message);
    if (invokes.length + actor.tasks.length > 0) {
      const { tasks } = actor;
      actor.tasks = invokes.map((was, at) => {
        return (
          tasks[was] ?? { kind: 'invoke', actor: local.actor, invoke: checks.jobOf(local, at) }
        );
      });
      this.#queue.push(...actor.tasks.filter((it) => !tasks.includes(it)));
    }
    if (checks.recoveryUsesMemory) this.#memory = checks.run('upkeep', this.#actors, this.#memory);
    return this.#memory !== FAILED;
  }

  #pick<T>(options: readonly Sampled<T>[]): T {
    return (options.length === 1 ? (options[0] as Sampled<T>) : this.#random.pick(options)).result;
  }
}
