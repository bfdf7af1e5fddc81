/**
 * Injects the demo's faults while the job runs: kills a worker, kills a Raft leader and moves a
 * shard. Each fault starts when a given fraction of the map tasks is done.
 */

import { messageOf } from '../../../runtime/support/errors.js';
import type { JobControl, JobProgress } from '../../../services/mapreduce/options.js';
import { formatDuration } from '../quantities.js';
import type { DemoStore } from './demo-store.js';
import type { StageContext, StageRow } from './stage.js';

/** The group whose leader is killed, and the default destination of the shard move. */
const FAILOVER_GROUP = 1;
const DESTINATION_GROUP = 2;

interface Fault {
  readonly name: 'worker' | 'leader' | 'move';
  /** The fraction of map tasks that must be done before this fault starts. */
  readonly share: number;
  readonly strike: () => Promise<StageRow>;
}

export class Faults {
  readonly #context: StageContext;
  readonly #store: DemoStore;
  readonly #faults: Fault[];
  readonly #begun: Promise<void>[] = [];
  readonly #rows = new Map<Fault['name'], StageRow>();
  /** The start time of each phase of the job. */
  readonly phases = new Map<JobProgress['phase'], number>();
  /** Set when the job starts. */
  control: JobControl | undefined;

  constructor(context: StageContext, store: DemoStore) {
    this.#context = context;
    this.#store = store;
    this.#faults = [
      { name: 'worker', share: 1 / 4, strike: () => this.#killWorker() },
      { name: 'leader', share: 2 / 5, strike: () => this.#killLeader() },
      { name: 'move', share: 3 / 5, strike: () => this.#moveShard() },
    ];
  }

  /** The table rows of the completed faults, ordered by start time. */
  get rows(): readonly StageRow[] {
    return [...this.#rows.values()].sort((a, b) => a.atMs - b.atMs);
  }

  has(name: Fault['name']): boolean {
    return this.#rows.has(name);
  }

  see({ phase, tasksDone, tasksTotal }: JobProgress): void {
    const { output, nowMs } = this.#context;
    if (!this.phases.has(phase)) this.phases.set(phase, nowMs());
    output.progress().update({ phase, done: tasksDone, total: tasksTotal, unit: 'tasks' });
    const share = phase === 'map' ? tasksDone / tasksTotal : 1;
    while ((this.#faults[0]?.share ?? 2) <= share) {
      const fault = this.#faults.shift() as Fault;
      this.#begun.push(this.#strike(fault));
    }
  }

  /** Resolves when the system has recovered from every fault that was started. */
  async over(): Promise<void> {
    await Promise.all(this.#begun);
  }

  async #strike({ name, strike }: Fault): Promise<void> {
    try {
      const row = await strike();
      this.#rows.set(name, row);
      const took = row.durationMs === undefined ? '' : ` (${formatDuration(row.durationMs)})`;
      this.#context.narrate(`${row.what}: ${row.outcome}${took}`);
    } catch (error) {
      // A fault that failed adds no row to the results table, so the demo's final check will fail.
      this.#context.output.detail(`could not inject the ${name} fault: ${messageOf(error)}`);
    }
  }

  async #killWorker(): Promise<StageRow> {
    const atMs = this.#context.nowMs();
    const [worker = ''] = this.control?.workers() ?? [];
    await this.control?.killWorker(worker);
    const outcome = `${worker}; the other workers continue`;
    return { atMs, what: 'killed a MapReduce worker', outcome, durationMs: undefined };
  }

  /** Kills a leader and measures the time until its group acknowledges a new write. */
  async #killLeader(): Promise<StageRow> {
    const { server } = this.#store;
    const key = await this.#store.keyIn(FAILOVER_GROUP);
    const leader = await server.leader(FAILOVER_GROUP);
    const atMs = this.#context.nowMs();
    await server.kill(leader);
    const probe = this.#store.clerk('probe');
    await probe('append', key, '.');
    const durationMs = this.#context.nowMs() - atMs;
    const next = await server.leader(FAILOVER_GROUP);
    await server.restart(leader);
    const outcome = `${leader}; ${next} now leads group ${FAILOVER_GROUP}`;
    return { atMs, what: 'killed a Raft leader', outcome, durationMs };
  }

  async #moveShard(): Promise<StageRow> {
    const { admin } = this.#store.server.store;
    const shard = this.#store.busyShard();
    const from = (await admin.query()).owners[shard];
    const to = from === DESTINATION_GROUP ? FAILOVER_GROUP : DESTINATION_GROUP;
    const atMs = this.#context.nowMs();
    await admin.move(shard, to);
    const durationMs = this.#context.nowMs() - atMs;
    const outcome = `shard ${shard}, from group ${from} to ${to}, under load`;
    return { atMs, what: 'moved a shard', outcome, durationMs };
  }
}
