/** A simulated caller, which follows a script and changes to another process after a crash. */

import { IDEMPOTENCY_KEYS_MAX, machineOf } from '../../../actors/durable/protocol.js';
import { getOrAdd } from '../../../actors/get-or-add.js';
import { ConclaveError, hasCode, usage } from '../../runtime/support/errors.js';
import type { Request } from '../../services/durable/instance/calls.js';
import { lacksHandler } from '../../services/durable/instance-errors.js';
import { checkEvent, checkedKey } from '../../services/durable/options.js';
import { failureIdOf, headerOf } from '../../services/durable/record/header.js';
import { copyOf } from '../../services/durable/record/values.js';
import { hasPlainActions } from '../../services/durable/xstate/declared-actions.js';
import { show } from '../replicated-sim/values.js';
import { hasBackpressure } from './backpressure.js';
import { KEY_PROMISE_MICROS } from './retention-checker.js';
import type { ProcessWorld, SimProcess } from './sim-process.js';
import type { Script } from './workflow.js';

/** How long a client waits before it tries another process. */
const RETRY_MS = 200;

type Call = { readonly key: string; readonly request: Request };
type Step = Call | { readonly key: undefined; readonly delayMs: number };

export interface ClientWorld extends ProcessWorld {
  /** A random process, which may be dead. */
  pickProcess(): SimProcess;
  created(process: SimProcess, key: string): void;
  /** The number of `send` calls to each instance in the whole workload. */
  readonly sendCounts: Map<string, number>;
}

export class SimClient implements Script {
  readonly #world: ClientWorld;
  readonly #name: string;
  readonly #steps: Step[] = [];
  /** The `send` calls that have succeeded or were undone. */
  readonly #finished: Call[] = [];
  /** When this client first made each call. */
  readonly #sentMicros = new Map<Request, number>();

  constructor(world: ClientWorld, name: string) {
    this.#world = world;
    this.#name = name;
    this.sleep(0);
    world.clock.after(0, () => this.#next());
  }

  get isDone(): boolean {
    return this.#steps.length === 0;
  }

  create(machine: string, id: string, options?: { readonly input?: unknown }): this {
    return this.#add(machine, id, { type: 'create', input: options?.input });
  }

  send(machine: string, id: string, event: unknown): this {
    checkEvent(event);
    const idempotencyKey = `${this.#name}.${this.#steps.length}`;
    return this.#add(machine, id, { type: 'send', event, idempotencyKey });
  }

  sleep(delayMs: number): this {
    if (!(Number.isFinite(delayMs) && delayMs >= 0)) {
      throw usage(`sleep needs a number of milliseconds, not ${delayMs}`);
    }
    this.#steps.push({ key: undefined, delayMs });
    return this;
  }

  /** Retries a suspended instance, or drops a call that was not stored. Its client repeats it. */
  resume(key: string, record: string): this {
    const header = headerOf(record);
    const [step] = header.pending;
    const skip = { type: 'skip', failureId: failureIdOf(header) } as const;
    const isLost = step?.type === 'call' && step.encoded === '' && !step.isRepeatable;
    this.#steps.push({ key, request: isLost ? skip : { type: 'retry' } });
    return this;
  }

  #add(machine: string, id: string, request: Request): this {
    if (!this.#world.settings.definitions.has(machine)) {
      throw usage(`the workload uses the machine '${machine}', which is not in 'machines'`);
    }
    const [key, { sendCounts }] = [checkedKey(machine, id), this.#world];
    const source = `${machine}.${id}`.replace(/[^\w.]/g, '-');
    // The story shows the call when it is sent, so it has no text here.
    if (!this.#world.sim.allowsOperation(source, this.#name, '')) return this;
    if (request.type === 'send') sendCounts.set(key, 1 + (sendCounts.get(key) ?? 0));
    this.#steps.push({ key, request: copyOf(request) });
    return this;
  }

  #next(): void {
    const [step] = this.#steps;
    if (step === undefined) return;
    if (step.key !== undefined) this.#call(step.key);
    else this.#world.clock.alarm(step.delayMs, () => this.#finish(1));
  }

  #finish(count: number): void {
    this.#steps.splice(0, count);
    if (this.#finished.length > 0 && this.#world.random.bernoulli(1, 4)) this.#repeatFinished();
    this.#next();
  }

  /** Repeats an old call through any process, as a late retry does. It must have no effect. */
  #repeatFinished(): void {
    const { random, settings, sendCounts, clock } = this.#world;
    const { key, request } = random.pick(this.#finished);
    // The repeated call may take a while to reach the store.
    const isOld = clock.nowMicros - (this.#sentMicros.get(request) ?? 0) > KEY_PROMISE_MICROS / 2;
    const mayForget =
      settings.expireAfterMs.has(machineOf(key)) ||
      settings.expireFailedAfterMs.has(machineOf(key)) ||
      (isOld && (sendCounts.get(key) ?? 0) > IDEMPOTENCY_KEYS_MAX());
    const { isAlive, host } = this.#world.pickProcess();
    if (mayForget || !isAlive || host.isClosed) return;
    if (!this.#world.sim.allowsFault('repeat', this.#name, `repeats a call to ${key}`)) return;
    if (request.type === 'send' && random.bernoulli(1, 4)) this.#reuseKey(host, key, request);
    else host.call(key, copyOf(request), () => {});
  }

  /** Sends another event with a used key. Only a finished instance may have left it unused. */
  #reuseKey(host: SimProcess['host'], key: string, request: Request & { type: 'send' }): void {
    const event = { ...copyOf(request.event), isAnotherEvent: true };
    host.call(key, { ...request, event }, (result) => {
      if (hasCode(result, 'USAGE')) this.#world.sim.sometimes('durable.reusedKeys');
      if (result instanceof ConclaveError || result?.status !== 'active') return;
      const detail = `${key} has accepted another event with the key '${request.idempotencyKey}'`;
      this.#world.fail('durable.sendOnce', detail);
    });
  }

  /** Follows the advice of an undone send. A late retry with the old key must have no effect. */
  #renewKey(request: Request): void {
    const [step] = this.#steps;
    if (step?.key === undefined || request.type !== 'send') return;
    const { key } = step;
    const { sendCounts } = this.#world;
    const idempotencyKey = `${request.idempotencyKey}+`;
    sendCounts.set(key, 1 + (sendCounts.get(key) ?? 0));
    this.#finished.push(step);
    this.#steps[0] = { key, request: { ...request, idempotencyKey } };
  }

  /** Makes consecutive calls to one instance at once, because a process keeps their order. */
  #call(key: string): void {
    const world = this.#world;
    const process = world.pickProcess();
    const retry = (): void => void world.clock.alarm(RETRY_MS, () => this.#next());
    if (!process.isAlive || process.host.isClosed) {
      retry();
      return;
    }
    // If one call fails and the next succeeds, a retry would change their order.
    const mayFail = hasBackpressure() || mayUndoCalls(world, key);
    const end = mayFail ? 1 : this.#steps.findIndex((step) => step.key !== key);
    const calls = this.#steps.slice(0, end < 0 ? undefined : end) as Call[];
    let left = calls.length;
    let isRefused = false;
    process.deathListeners.add(retry);
    for (const { request } of calls) {
      getOrAdd(this.#sentMicros, request, () => world.clock.nowMicros);
      const argument =
        request.type === 'send' ? request.event : (request as { input?: unknown }).input;
      world.sim.kernel.narrator?.say(
        process.address,
        `gets ${request.type}(${key}, ${show(argument)}) from ${this.#name}`,
        this.#name,
      );
      process.host.call(key, copyOf(request), (result) => {
        const error = result instanceof ConclaveError ? result : undefined;
        world.sim.kernel.narrator?.say(
          this.#name,
          `gets the reply ${error?.code ?? 'ok'}`,
          process.address,
        );
        if (error?.code === 'CLOSED') return;
        if (error !== undefined && isTransient(error)) isRefused = true;
        else if (hasCode(error?.cause, 'INTERRUPTED')) {
          this.#renewKey(request);
          isRefused = true;
        } else if (error !== undefined && isRefusedByDeploy(world, error)) {
          world.sim.sometimes('durable.outdatedCalls');
          isRefused = true;
        } else if (error?.code === 'NOT_FOUND') world.sim.sometimes('durable.notFound');
        else if (error !== undefined) world.fail('durable.error', error.message);
        else if (request.type === 'create') world.created(process, key);
        else if (request.type === 'send') this.#finished.push({ key, request });
        if (--left > 0) return;
        process.deathListeners.delete(retry);
        if (isRefused) retry();
        else this.#finish(calls.length);
      });
    }
  }
}

/** Only small limits excuse backpressure. With the real ones, it is a problem of the workflow. */
function isTransient({ code }: ConclaveError): boolean {
  if (code === 'LIMIT') return hasBackpressure();
  return code === 'SUSPENDED' || code === 'TIMEOUT';
}

/** The process is outdated, or the instance has a message that a deploy has left unhandled. */
function isRefusedByDeploy({ deployedSettings }: ClientWorld, error: ConclaveError): boolean {
  const isBlocked = error.code === 'STEP_FAILED' && lacksHandler(error.message);
  return deployedSettings.size > 0 && (error.code === 'INCOMPATIBLE' || isBlocked);
}

function mayUndoCalls({ settings }: ClientWorld, key: string): boolean {
  const name = machineOf(key);
  const machine = settings.definitions.get(name)?.machine;
  return !settings.repeatActions.get(name) && !!machine && hasPlainActions(machine) !== 'no';
}
