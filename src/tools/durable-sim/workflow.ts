/** The description of a user's workflow for the simulator. */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  EventFromLogic,
  InputFrom,
  SnapshotFrom,
} from 'xstate';
import type { MachineOptions, Machines } from '../../services/durable/options.js';

/**
 * Machines, the calls to make, and the checks to run.
 *
 * @example
 * const workflow: Workflow<{ order: typeof order }> = {
 *   machines: { order },
 *   stubs: { charge: () => 'receipt' },
 *   workload: ({ client }) => client().create('order', '1').send('order', '1', { type: 'pay' }),
 *   finalCheck: (instances) => instances.every(({ snapshot }) => snapshot.status === 'done'),
 * };
 */
export interface Workflow<M extends Machines = Machines>
  extends Omit<MachineOptions<M>, 'onError' | 'migrate'> {
  /**
   * Replaces each promise, callback and observable, by the name of its logic or by its id. It may
   * also replace a plain action, by its name.
   */
  readonly stubs?: Readonly<Record<string, Stub>>;
  /** Describes the calls. Default: ten instances of each machine receive random events. */
  workload?(tools: WorkloadTools<M>): void;
  /** Runs after every commit. */
  readonly invariant?: Check<M>;
  /** Runs when no call, timer, promise or message is left. */
  readonly finalCheck?: Check<M>;
}

/** A check fails if it throws, or returns false, an Error or a description of the problem. */
export type Check<M extends Machines = Machines> = (
  instances: readonly SimulatedInstance<M>[],
) => unknown;

export type SimulatedInstance<M extends Machines = Machines> = {
  [Name in keyof M]: {
    readonly machine: Name;
    readonly id: string;
    readonly snapshot: string extends Name ? AnyMachineSnapshot : SnapshotFrom<M[Name]>;
  };
}[keyof M];

/**
 * A synchronous replacement for a job. A promise settles after a random delay with the stub's
 * result or error. The stub of a callback runs when the callback would start.
 *
 * @example
 * const charge: Stub = ({ random }) => {
 *   if (random() < 0.1) throw new Error('declined');
 *   return 'receipt';
 * };
 */
export type Stub = (tools: {
  // biome-ignore lint/suspicious/noExplicitAny: the type depends on the actor that is replaced.
  readonly input: any;
  readonly idempotencyKey: string;
  /** A number from 0 up to 1, which the seed determines. */
  random(): number;
  /** Sends an event to the parent after a delay, unless the job has stopped by then. */
  sendBack(event: AnyEventObject, delayMs?: number): void;
}) => unknown;

export interface WorkloadTools<M extends Machines = Machines> {
  /** Adds a client. Each client makes its calls in order, and the clients run concurrently. */
  client(): Script<M>;
  /** A number from 0 up to 1, which the seed determines. */
  random(): number;
}

/**
 * The calls of one client. After a crash, the client repeats a call with its idempotency key. If
 * the call was undone, the client then sends the event with a new key.
 */
export interface Script<M extends Machines = Machines> {
  create<Name extends keyof M & string>(
    machine: Name,
    id: string,
    options?: { readonly input?: InputFrom<M[Name]> },
  ): Script<M>;
  send<Name extends keyof M & string>(
    machine: Name,
    id: string,
    event: EventFromLogic<M[Name]>,
  ): Script<M>;
  /** Waits in virtual time. */
  sleep(delayMs: number): Script<M>;
}

const DEFAULT_INSTANCES = 10;
const DEFAULT_EVENTS = 5;
const DEFAULT_PAUSE_MS = 5_000;

/** Sends events that have a type but no other fields. */
export function defaultWorkload(machines: Machines, { client, random }: WorkloadTools): void {
  for (const [name, { events }] of Object.entries(machines)) {
    const types = events.filter((type) => !/^xstate\.|\*/.test(type));
    for (let number = 1; number <= DEFAULT_INSTANCES; number++) {
      const script = client().create(name, `${number}`, { input: {} });
      for (let left = Math.floor(random() * DEFAULT_EVENTS); left > 0; left--) {
        const type = types[Math.floor(random() * types.length)];
        if (type === undefined) break;
        script.sleep(random() * DEFAULT_PAUSE_MS).send(name, `${number}`, { type });
      }
    }
  }
}
