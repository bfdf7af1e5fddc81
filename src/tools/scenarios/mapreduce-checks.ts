/** Checks the promises of a MapReduce coordinator about workers, timeouts and finished tasks. */
import type { Observation } from '../../../actors/actor.js';
import type { JobSnapshot } from '../../../machines/mapreduce/invariants.js';
import { type JobContext, type JobEvent, phaseOf } from '../../../machines/mapreduce/job-state.js';
import type { TaskContext } from '../../../machines/mapreduce/task.js';
import type { Simulation } from '../sim/simulation.js';

export class CoordinatorChecker {
  readonly #sim: Simulation;
  readonly #written: ReadonlySet<string>;
  /** The most work that each attempt has reported, and the time of that report. */
  readonly #progress = new Map<string, { readonly work: number; readonly at: number }>();

  /** `written` holds the attempts that have really written their output. */
  constructor(sim: Simulation, written: ReadonlySet<string>) {
    this.#sim = sim;
    this.#written = written;
  }

  observe({ before, event: given, after }: Observation): void {
    const event = given as JobEvent;
    const was = (before as JobSnapshot | undefined)?.context;
    const job = (after as JobSnapshot).context;
    if (was === undefined || job.ended !== null) return;
    if (event.type === 'progressReported') {
      const { attempt, progress } = event.call;
      const work = progress.bytes + progress.records + progress.pairs;
      if (work > (this.#progress.get(attempt)?.work ?? 0))
        this.#progress.set(attempt, { work, at: event.now });
    }
    if (event.type === 'sweepDue') this.#checkIdleWorkers(job, event.now);
    if (was === job) return;
    this.#checkLiveWorkers(job);
    const previous = [...was.maps, ...was.reduces];
    for (const [at, { context }] of [...job.maps, ...job.reduces].entries()) {
      const old = previous[at]?.context as TaskContext;
      if (old !== context) this.#checkTask(job, event, old, context);
    }
  }

  /** The coordinator ignores a dead worker forever, so a mistake costs the job a worker (S47). */
  #checkLiveWorkers({ workers }: JobContext): void {
    for (const [name, { isGone, incarnation }] of Object.entries(workers)) {
      const actor = this.#sim.actor(name);
      if (!isGone || !actor.isAlive || actor.incarnation !== incarnation) continue;
      this.#sim.violate(
        'mapreduce.S47',
        `the coordinator treats incarnation ${incarnation} of ${name} as dead, but it is running`,
      );
    }
  }

  /** An unassigned or stalled task must go to a waiting worker (S48; MapReduce §3.3). */
  #checkIdleWorkers(job: JobContext, now: number): void {
    const worker = Object.keys(job.workers).find((name) => job.workers[name]?.parked != null);
    if (worker === undefined) return;
    for (const { value, context } of phaseOf(job) === 'map' ? job.maps : job.reduces) {
      const [only, second] = context.live;
      const isStalled = only !== undefined && now - only.progressAt > job.spec.taskTimeoutMicros;
      if (value !== 'idle' && !(isStalled && second === undefined)) continue;
      const task = `${isStalled ? 'stalled' : 'unassigned'} ${context.kind} task ${context.index}`;
      this.#sim.violate('mapreduce.S48', `the coordinator did not give idle ${worker} the ${task}`);
      return;
    }
  }

  #checkTask(job: JobContext, event: JobEvent, was: TaskContext, is: TaskContext): void {
    const sim = this.#sim;
    if (is.winner !== null && !this.#written.has(is.winner.id)) {
      sim.violate(
        'mapreduce.S25',
        `the coordinator accepted attempt ${is.winner.id}, which had not written its output`,
      );
    }
    if (event.type !== 'sweepDue') {
      const hasFailed = event.type === 'taskAsked' && event.call.previous?.type === 'failed';
      if (hasFailed || is.failuresCount <= was.failuresCount) return;
      sim.violate(
        'mapreduce.S48',
        `the coordinator counted a failure of ${is.kind} task ${is.index}, but no attempt failed`,
      );
      return;
    }
    const timeout = job.spec.taskTimeoutMicros;
    for (const { id, worker, startedAt } of was.live) {
      const micros = event.now - (this.#progress.get(id)?.at ?? startedAt);
      if (micros >= timeout || is.live.some((it) => it.id === id)) continue;
      const ended = `the coordinator ended attempt ${id} on ${worker}`;
      sim.violate(
        'mapreduce.S48',
        `${ended} ${micros} µs after its last progress, but the timeout is ${timeout} µs`,
      );
    }
  }
}
