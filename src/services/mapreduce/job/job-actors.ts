/**
 * Manages the actors of one job. It starts the coordinator (or its replicas) and the workers, keeps
 * at least one worker alive, and stops them all at the end.
 */

import type { CoordinatorInput } from '../../../../actors/mapreduce/coordinator-actor.js';
import { encodeWorkerId } from '../../../../actors/mapreduce/wire.js';
import type { Address } from '../../../../actors/ports.js';
import type { Endpoint } from '../../../runtime/host/endpoint.js';
import type { SharedThreadOptions, SystemEvent } from '../../../runtime/host/system-options.js';
import { ConclaveError, messageOf } from '../../../runtime/support/errors.js';
import { clearTimeout, setTimeout } from '../../../runtime/support/timers.js';
import { ActorSystem } from '../../../runtime/system/actor-system.js';
import type { JobEnvironment } from '../job-environment.js';
import type { JobControl, MapReduceOptions } from '../options.js';
import type { JobPlan } from './job-plan.js';
import type { WorkerInput } from './mr-worker.js';
import type { ReplicatedCoordinator } from './replicated-coordinator.js';

const COORDINATOR = 'mr-coordinator';
const CLIENT = 'mr-client';
/** A tiny job that still runs after this long has slow tasks, and gets all its workers. */
const LATER_WORKERS_MILLIS = 1_000;
/** A tiny job's first worker shares the coordinator's thread, because starting one is slow. */
const TINY_JOB_THREAD: SharedThreadOptions = { index: 0, limits: {} };

type Exit = Extract<SystemEvent, { type: 'exited' }>;
type OnEvent = NonNullable<MapReduceOptions['onEvent']>;

export class JobActors implements JobControl {
  readonly system: ActorSystem;
  readonly client: Endpoint;
  readonly coordinator: Address = COORDINATOR;
  /** Rejects if the job cannot continue because the coordinator or all workers have died. */
  readonly lost: Promise<never>;
  readonly #alive = new Set<Address>();
  readonly #environment: JobEnvironment;
  readonly #onEvent: OnEvent;
  readonly #fail: (error: Error) => void;
  #workersCount = 0;
  #isClosing = false;
  #laterWorkers: NodeJS.Timeout | undefined;
  #replicated: ReplicatedCoordinator | undefined;

  static async start(
    input: CoordinatorInput,
    { workersCount, firstWorkersCount }: Pick<JobPlan, 'workersCount' | 'firstWorkersCount'>,
    environment: JobEnvironment,
    options: MapReduceOptions,
  ): Promise<JobActors> {
    let actors: JobActors | undefined;
    const { network, epochMicros } = options;
    const system = await ActorSystem.start({
      ...(network !== undefined && { network }),
      ...(epochMicros !== undefined && { epochMicros }),
      memory: true,
      onEvent: (event) => actors?.handleSystemEvent(event),
    });
    actors = new JobActors(system, environment, options.onEvent ?? (() => {}));
    try {
      // Start the coordinator first, so that its mailbox can queue the workers' first requests.
      const isReplicated = options.replicatedCoordinator === true;
      const thread = firstWorkersCount < workersCount ? TINY_JOB_THREAD : undefined;
      const started: Promise<unknown>[] = [
        isReplicated ? actors.#replicate(input) : actors.#spawnCoordinator(input, thread),
      ];
      for (let i = 0; i < firstWorkersCount; i++) started.push(actors.#spawnWorker(thread));
      await Promise.all(started);
      actors.#addWorkersLater(workersCount - firstWorkersCount);
      return actors;
    } catch (error) {
      await actors.close();
      throw error;
    }
  }

  private constructor(system: ActorSystem, environment: JobEnvironment, onEvent: OnEvent) {
    this.system = system;
    this.client = system.endpoint(CLIENT);
    this.#environment = environment;
    this.#onEvent = onEvent;
    ({ promise: this.lost, reject: this.#fail } = Promise.withResolvers<never>());
    // Prevent an unhandled rejection before the caller awaits the promise.
    this.lost.catch(() => {});
  }

  // These are arrow functions so that a caller can destructure the control object.
  readonly workers = (): readonly string[] => [...this.#alive].sort();

  readonly killWorker = (name: string): Promise<void> => this.system.kill(name);

  readonly addWorker = (): Promise<string> => this.#spawnWorker();

  readonly killCoordinator = (): Promise<string> => {
    if (this.#replicated !== undefined) return this.#replicated.killLeader();
    const message = 'killCoordinator requires the option replicatedCoordinator';
    return Promise.reject(new ConclaveError('USAGE', message));
  };

  /** The job continues without a worker that cannot start, because it already has another. */
  #addWorkersLater(count: number): void {
    const warn = (error: unknown): void => {
      const message = `a further worker could not start: ${messageOf(error)}`;
      if (!this.#isClosing) this.#onEvent({ level: 'warn', message });
    };
    this.#laterWorkers = setTimeout(() => {
      for (let i = 0; i < count; i++) this.addWorker().catch(warn);
    }, LATER_WORKERS_MILLIS);
  }

  /** Stops all actors and their running attempts. */
  async close(): Promise<void> {
    this.#isClosing = true;
    clearTimeout(this.#laterWorkers);
    await Promise.all([this.system.close(), this.#replicated?.close()]);
  }

  async #spawnWorker(sharedThread?: SharedThreadOptions): Promise<string> {
    this.#workersCount += 1;
    const name = `mr-worker-${this.#workersCount}`;
    const module = new URL('./mr-worker.js', import.meta.url);
    const input: WorkerInput = { coordinator: COORDINATOR, environment: this.#environment };
    await this.system.spawn({ name, module, input, sharedThread });
    return name;
  }

  async #spawnCoordinator(
    input: CoordinatorInput,
    sharedThread?: SharedThreadOptions,
  ): Promise<void> {
    const module = new URL('./coordinator.js', import.meta.url);
    const supervision = { restart: 'never' } as const;
    await this.system.spawn({ name: COORDINATOR, module, input, supervision, sharedThread });
  }

  async #replicate(input: CoordinatorInput): Promise<void> {
    const proxy = this.system.endpoint(COORDINATOR);
    // Only this option needs Raft and the store.
    const { ReplicatedCoordinator } = await import('./replicated-coordinator.js');
    this.#replicated = await ReplicatedCoordinator.start(proxy, input, (event) => {
      if (event.type === 'exited' && !this.#isClosing) this.#replicaExited(event);
    });
  }

  /** A killed replica is restarted. A replica that crashes and is not restarted fails the job. */
  #replicaExited({ actor, death, restartInMs }: Exit): void {
    const why = death.error === undefined ? death.cause : messageOf(death.error);
    this.#onEvent({
      level: 'warn',
      message: `replica ${actor} of the coordinator has died: ${why}`,
    });
    if (death.cause === 'killed' || restartInMs !== undefined) return;
    const message = `replica ${actor} of the job's coordinator has failed permanently: ${why}`;
    this.#fail(new ConclaveError('ACTOR_FAILED', message, { cause: death.error }));
  }

  /** Tracks the actors as they start and exit. */
  handleSystemEvent(event: SystemEvent): void {
    const { type, actor } = event;
    if (type === 'spawned' && actor !== COORDINATOR) this.#alive.add(actor);
    if (type === 'exited' && !this.#isClosing) this.#exited(event);
    if (type === 'log') this.#onEvent({ level: 'info', message: `${actor}: ${event.message}` });
  }

  #exited({ actor, incarnation, death, restartInMs }: Exit): void {
    const why = death.error === undefined ? death.cause : messageOf(death.error);
    this.#alive.delete(actor);
    // A worker exits normally when the job has ended or the coordinator stops replying.
    if (death.cause === 'finished') return;
    if (actor === COORDINATOR) {
      const message = `the job's coordinator has died: ${why}`;
      this.#fail(new ConclaveError('ACTOR_FAILED', message, { cause: death.error }));
      return;
    }
    // Notify the coordinator, so that it does not have to wait for the timeout.
    this.client.send({
      to: COORDINATOR,
      kind: 'workerLost',
      payload: encodeWorkerId({ worker: actor, incarnation }),
    });
    this.#onEvent({ level: 'warn', message: `worker ${actor} has died: ${why}` });
    if (restartInMs !== undefined || this.#alive.size > 0) return;
    if (death.cause === 'killed') this.addWorker().catch(this.#fail);
    else {
      const message = `all workers have died; the last, ${actor}: ${why}`;
      this.#fail(new ConclaveError('ACTOR_FAILED', message, { cause: death.error }));
    }
  }
}
