/**
 * The actors of one job on threads: starts the coordinator, or its replicas, and the workers, keeps
 * at least one worker alive, and ends them all.
 */

import type { CoordinatorInput } from '../../actors/mapreduce/coordinator-actor.js';
import type { MrWorkerSpawn } from '../../actors/mapreduce/mr-worker-actor.js';
import { encodeWorkerLost } from '../../actors/mapreduce/wire.js';
import type { Address } from '../../actors/ports.js';
import { ConclaveError, messageOf } from '../errors.js';
import { ActorSystem } from '../host/actor-system.js';
import type { Endpoint } from '../host/endpoint.js';
import type { SystemEvent } from '../host/system-options.js';
import type { JobControl, MapReduceOptions } from './options.js';
import { ReplicatedCoordinator } from './replicated-coordinator.js';

const COORDINATOR = 'mr-coordinator';
const CLIENT = 'mr-client';

type Exit = Extract<SystemEvent, { type: 'exited' }>;
type OnEvent = NonNullable<MapReduceOptions['onEvent']>;

export class JobActors implements JobControl {
  readonly system: ActorSystem;
  readonly client: Endpoint;
  /** Rejects when the job cannot go on: its coordinator has died, or no worker lives any more. */
  readonly lost: Promise<never>;
  readonly #alive = new Set<Address>();
  readonly #onEvent: OnEvent;
  #fail: (error: Error) => void = () => {};
  #workersCount = 0;
  #isClosing = false;
  #replicated: ReplicatedCoordinator | undefined;

  static async start(
    input: CoordinatorInput,
    workersCount: number,
    options: Pick<
      MapReduceOptions,
      'network' | 'epochMicros' | 'onEvent' | 'replicatedCoordinator'
    >,
  ): Promise<JobActors> {
    let actors: JobActors | undefined;
    const { network, epochMicros } = options;
    const system = await ActorSystem.start({
      ...(network !== undefined && { network }),
      ...(epochMicros !== undefined && { epochMicros }),
      onEvent: (event) => actors?.handleSystemEvent(event),
    });
    actors = new JobActors(system, options.onEvent ?? (() => {}));
    try {
      await actors.#begin(input, workersCount, options.replicatedCoordinator === true);
      return actors;
    } catch (error) {
      await actors.close();
      throw error;
    }
  }

  private constructor(system: ActorSystem, onEvent: OnEvent) {
    this.system = system;
    this.client = system.endpoint(CLIENT);
    this.#onEvent = onEvent;
    this.lost = new Promise<never>((_, reject) => {
      this.#fail = reject;
    });
    // Whoever waits for it hears of it; before that nobody needs to.
    this.lost.catch(() => {});
  }

  get coordinator(): Address {
    return COORDINATOR;
  }

  // Fields, not methods: a caller may take them out of the control object.
  readonly workers = (): readonly string[] => [...this.#alive].sort();

  readonly killWorker = (name: string): Promise<void> => this.system.kill(name);

  readonly addWorker = async (): Promise<string> => {
    this.#workersCount += 1;
    const name = `mr-worker-${this.#workersCount}`;
    const input: MrWorkerSpawn = { coordinator: COORDINATOR };
    await this.system.spawn({ name, module: new URL('./mr-worker.js', import.meta.url), input });
    return name;
  };

  readonly killCoordinator = (): Promise<string> => {
    if (this.#replicated !== undefined) return this.#replicated.killLeader();
    const message = 'a coordinator that is not replicated has no other life';
    return Promise.reject(new ConclaveError('USAGE', message));
  };

  /** Ends all actors, and the attempts that run. */
  async close(): Promise<void> {
    this.#isClosing = true;
    await Promise.all([this.system.close(), this.#replicated?.close()]);
  }

  async #begin(
    input: CoordinatorInput,
    workersCount: number,
    isReplicated: boolean,
  ): Promise<void> {
    // It comes first, so that the workers' first calls have somewhere to wait for it.
    const coordinator = isReplicated ? this.#replicate(input) : this.#spawnCoordinator(input);
    const workers = Array.from({ length: workersCount }, () => this.addWorker());
    await Promise.all([coordinator, ...workers]);
  }

  async #spawnCoordinator(input: CoordinatorInput): Promise<void> {
    const module = new URL('./coordinator.js', import.meta.url);
    const supervision = { restart: 'never' } as const;
    await this.system.spawn({ name: COORDINATOR, module, input, supervision });
  }

  async #replicate(input: CoordinatorInput): Promise<void> {
    const proxy = this.system.endpoint(COORDINATOR);
    this.#replicated = await ReplicatedCoordinator.start(proxy, input, (event) => {
      if (event.type === 'exited' && !this.#isClosing) this.#replicaExited(event);
    });
  }

  /** One that was killed comes back; one that died of itself and stays dead is a mistake. */
  #replicaExited({ actor, death, restartInMs }: Exit): void {
    const why = death.error === undefined ? death.cause : messageOf(death.error);
    this.#onEvent({
      level: 'warn',
      message: `replica ${actor} of the coordinator has died: ${why}`,
    });
    if (death.cause === 'killed' || restartInMs !== undefined) return;
    const message = `replica ${actor} of the job's coordinator has died for good: ${why}`;
    this.#fail(new ConclaveError('ACTOR_FAILED', message, { cause: death.error }));
  }

  /** What the system tells of its threads. */
  handleSystemEvent(event: SystemEvent): void {
    switch (event.type) {
      case 'spawned':
        if (event.actor !== COORDINATOR) this.#alive.add(event.actor);
        break;
      case 'exited':
        if (!this.#isClosing) this.#exited(event);
        break;
      case 'log':
        this.#onEvent({ level: 'info', message: `${event.actor}: ${event.message}` });
        break;
    }
  }

  #exited({ actor, incarnation, death, restartInMs }: Exit): void {
    const why = death.error === undefined ? death.cause : messageOf(death.error);
    this.#alive.delete(actor);
    // Sent home at the end of the job, or gone home because the coordinator does not answer.
    if (death.cause === 'finished') return;
    if (actor === COORDINATOR) {
      const message = `the job's coordinator has died: ${why}`;
      this.#fail(new ConclaveError('ACTOR_FAILED', message, { cause: death.error }));
      return;
    }
    // Without waiting for the time-out, which is for workers of which nobody knows this.
    this.client.send({
      to: COORDINATOR,
      kind: 'workerLost',
      payload: encodeWorkerLost({ worker: actor, incarnation }),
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
