/**
 * Steps an ordinary XState machine for the actor loop. XState's own `transition` selects the
 * transitions and resolves the actions. This file supplies its actor scope, which runs plain
 * actions and turns the built-in ones into effects. It also tracks the pending timers and invokes.
 *
 * `test/services/system/generated.test.ts` checks that the result agrees with `createActor`.
 */
import type {
  AnyEventObject,
  AnyMachineSnapshot,
  AnyStateMachine,
  AnyTransitionDefinition,
} from 'xstate';
import type { Address } from '../../../actors/ports.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { type Action, type Actor, type Inspection, nodesOf } from '../durable/xstate/internals.js';
import { encodeMessage } from './messages.js';
import { APPLICATION, nameOfPeer, peer, withSender } from './peers.js';
import type { ActorState, Invoke, Timer } from './records.js';
import { unimplemented, unsupported } from './supported.js';

/** A step with more microsteps fails. Otherwise a cycle of transitions would exhaust the memory. */
const MICROSTEPS_MAX = 100_000;
/** About 35 years. A longer delay, such as `Infinity`, is cut to this. */
export const DELAY_MICROS_MAX = 2 ** 50;

export type Effect =
  | {
      readonly type: 'send';
      readonly to: Address;
      readonly event: AnyEventObject;
      readonly payload: Uint8Array;
    }
  | { readonly type: 'emit'; readonly event: AnyEventObject; readonly payload: Uint8Array }
  | { readonly type: 'setTimer'; readonly name: string; readonly timer: Timer }
  | { readonly type: 'cancelTimer'; readonly name: string }
  | { readonly type: 'invoke' | 'stopInvoke'; readonly invoke: Invoke }
  /** Only for observers, who would otherwise miss the states that a step passes through. */
  | {
      readonly type: 'microstep';
      readonly snapshot: AnyMachineSnapshot;
      readonly transitions: readonly AnyTransitionDefinition[];
    };

export type Step = readonly [snapshot: AnyMachineSnapshot, effects: Effect[]];

export interface StepperOptions {
  readonly machine: AnyStateMachine;
  readonly name: Address;
  /** The suffix by which other servers reach this one, such as `@shop`. Empty without a server. */
  readonly server: string;
  /** The names of all actors of the system. */
  readonly actors: readonly Address[];
  /** Performs XState's `log` action. */
  log(...values: unknown[]): void;
}

/** The resolved parameters of `raise`, `sendTo` and `emit`. */
interface SendParams {
  readonly event: AnyEventObject;
  readonly to?: unknown;
  readonly id?: string;
  readonly delay?: unknown;
}

export class MachineStepper {
  snapshot!: AnyMachineSnapshot;
  /** The pending timers, by their names in the actor's timer port. */
  readonly #timers = new Map<string, Timer>();
  /** The pending invokes, each with the child that stands for it in the snapshot. */
  readonly #invokes = new Map<Invoke, unknown>();
  readonly #options: StepperOptions;
  readonly #where: string;
  readonly #scope: Parameters<AnyStateMachine['transition']>[2];
  /** The effects of the current step. Undefined between steps. */
  #effects: Effect[] | undefined;
  /** Events that the machine has sent to itself. As in XState, no other event can overtake them. */
  readonly #ownEvents: AnyEventObject[] = [];
  /** `self.send()` queues its event at once, but `sendTo(self)` only after the transition. */
  readonly #deferredEvents: AnyEventObject[] = [];
  /** As in XState, the first actions wait until `self.getSnapshot()` has a result. */
  #firstActions: Action[] | undefined;
  #microsteps = 0;
  #timerCount = 0;

  constructor(options: StepperOptions) {
    this.#options = options;
    this.#where = `the actor '${options.name}'`;
    this.#scope = this.#createScope() as never;
  }

  get state(): ActorState {
    const { snapshot } = this;
    return { snapshot, timers: [...this.#timers.values()], invokes: [...this.#invokes.keys()] };
  }

  initial(input: unknown): Step {
    return this.#run(() => {
      const actions: Action[] = [];
      this.#firstActions = actions;
      this.#enter(this.#options.machine.getInitialSnapshot(this.#scope, input));
      this.#firstActions = undefined;
      for (const action of actions) this.#execute(action);
    });
  }

  /** Continues from a stored state. It runs no action, but starts the timers and invokes again. */
  restore({ snapshot, timers, invokes }: ActorState): Step {
    return this.#run(() => {
      this.snapshot = snapshot;
      for (const timer of timers) this.#setTimer(timer);
      for (const invoke of invokes) {
        // XState needs only the id of a child to stop it.
        snapshot.children[invoke.id] = { id: invoke.id };
        this.#invoke(invoke, snapshot.children[invoke.id]);
      }
    });
  }

  step(event: AnyEventObject): Step {
    return this.#run(() => this.#transition(event));
  }

  /** Removes a timer that has fired, and returns it. */
  takeTimer(name: string): Timer {
    const timer = this.#timers.get(name) as Timer;
    this.#timers.delete(name);
    this.#releaseId(timer.id);
    return timer;
  }

  isPending(invoke: Invoke): boolean {
    return this.#invokes.has(invoke);
  }

  /** Removes an invoke that has settled. Returns false if the machine has already stopped it. */
  takeInvoke(invoke: Invoke): boolean {
    return this.#invokes.delete(invoke);
  }

  #run(begin: () => void): Step {
    const effects: Effect[] = [];
    this.#effects = effects;
    this.#microsteps = 0;
    try {
      begin();
      while (this.snapshot.status === 'active') {
        for (const event of this.#deferredEvents.splice(0)) this.#ownEvents.push(event);
        const event = this.#ownEvents.shift();
        if (event === undefined) break;
        this.#transition(withSender({ ...event }, this.#options.name));
      }
      if (this.snapshot.status !== 'active') this.#cancelTimers(() => true);
    } catch (error) {
      throw this.#explained(error);
    } finally {
      this.#effects = undefined;
    }
    return [this.snapshot, effects];
  }

  #explained(error: unknown): Error {
    if (!(error instanceof Error)) return new Error(messageOf(error), { cause: error });
    // XState looks for a child or a parent if the target of `sendTo` is a string.
    const [, target] = /^Unable to send event to actor '(.*?)'/.exec(error.message) ?? [];
    if (target === undefined) return error;
    const feature = target === '#_parent' ? 'sendParent' : 'sendTo or forwardTo without peer()';
    return unsupported(feature, this.#where);
  }

  #transition(event: AnyEventObject): void {
    this.#enter(this.#options.machine.transition(this.snapshot, event, this.#scope));
  }

  #enter(snapshot: AnyMachineSnapshot): void {
    if (snapshot.status === 'error') throw snapshot.error;
    this.snapshot = snapshot;
  }

  #execute(action: Action): void {
    const { type, info, params, exec } = action;
    if (this.#firstActions !== undefined) this.#firstActions.push(action);
    else if (type === 'xstate.sendTo') this.#sendTo(params as SendParams);
    // XState has already queued a `raise` without a delay.
    else if (type === 'xstate.raise') this.#delay(params as SendParams, undefined);
    else if (type === 'xstate.cancel') {
      const { sendId } = params as { sendId: string };
      this.#cancelTimers(({ id, isCancellable }) => isCancellable && id === sendId);
    } else if (type === 'xstate.emit') {
      const { event } = params as SendParams;
      this.#effects?.push({ type: 'emit', event, payload: encodeMessage('event', event) });
    } else if (type === 'xstate.spawnChild') this.#startChild(params as never);
    else if (type === 'xstate.stopChild') this.#stopChild(params);
    else if (exec === undefined) throw unimplemented('action', type, this.#where);
    else exec(info, params);
  }

  #sendTo(params: SendParams): void {
    const { name } = this.#options;
    const { event } = params;
    const isOwn = params.to === this.#scope.self;
    const to = isOwn ? name : this.#addressOf(params.to);
    // This also reports a bad value of a delayed event now, and not when its timer fires.
    const payload = isOwn ? undefined : encodeMessage('event', event);
    if (this.#delay(params, to)) return;
    if (payload === undefined) this.#deferredEvents.push(event);
    else this.#effects?.push({ type: 'send', to, event, payload });
  }

  #addressOf(target: unknown): Address {
    const { actors, server } = this.#options;
    const to = nameOfPeer(target);
    if (to === undefined) throw unsupported('sendTo or forwardTo without peer()', this.#where);
    const isRemote = to.includes('@');
    if (actors.includes(to) || to === APPLICATION) return to;
    if (isRemote ? server !== '' : to.startsWith(`${APPLICATION}#`)) return to;
    const advice = isRemote
      ? "only a system that was started with the 'server' option reaches other servers"
      : `the actors are ${actors.join(', ')}`;
    throw usage(`${this.#where} sends to the unknown actor '${to}'; ${advice}`);
  }

  /** Sets a timer for the event. Returns false if the event has no delay. */
  #delay({ event, id, delay }: SendParams, to: Address | undefined): boolean {
    const isAfter = id === event.type && id.startsWith('xstate.after.');
    if (delay === undefined && !isAfter) return false;
    // XState would deliver the event at once, as if a timeout had already expired.
    if (typeof delay !== 'number' || Number.isNaN(delay)) {
      const given = typeof delay === 'string' ? JSON.stringify(delay) : String(delay);
      throw usage(`the delay of '${event.type}' is ${given}; use a number of milliseconds`);
    }
    const delayMicros = Math.min(Math.max(0, Math.round(delay * 1000)), DELAY_MICROS_MAX);
    this.#releaseId(id);
    this.#setTimer({ event, delayMicros, id, to, isCancellable: id !== undefined });
    return true;
  }

  #releaseId(id: string | undefined): void {
    if (id === undefined) return;
    for (const timer of this.#timers.values()) if (timer.id === id) timer.isCancellable = false;
  }

  #setTimer(timer: Timer): void {
    const name = `${timer.event.type}#${++this.#timerCount}`;
    this.#timers.set(name, timer);
    this.#effects?.push({ type: 'setTimer', name, timer });
  }

  #cancelTimers(matches: (timer: Timer) => boolean): void {
    for (const [name, timer] of this.#timers) {
      if (!matches(timer)) continue;
      this.#timers.delete(name);
      this.#effects?.push({ type: 'cancelTimer', name });
    }
  }

  /** XState implements `invoke` with `spawnChild`. The child itself never starts. */
  #startChild({ id, src, input, actorRef }: Invoke & { readonly actorRef: Actor }): void {
    const declared = [...nodesOf(this.#options.machine).values()].flatMap((it) => it.invoke);
    if (!declared.some((it) => it.id === id && it.src === src)) {
      throw unsupported('spawnChild', this.#where);
    }
    this.#invoke({ id, src, input }, actorRef);
  }

  #invoke(invoke: Invoke, child: unknown): void {
    this.#invokes.set(invoke, child);
    this.#effects?.push({ type: 'invoke', invoke });
  }

  #stopChild(stopped: unknown): void {
    if (nameOfPeer(stopped) !== undefined) throw usage('stopChild cannot stop another actor');
    for (const [invoke, child] of this.#invokes) {
      if (child !== stopped) continue;
      this.#invokes.delete(invoke);
      this.#effects?.push({ type: 'stopInvoke', invoke });
    }
  }

  #inspect({ type, snapshot, _transitions: transitions = [] }: Inspection): void {
    if (type !== '@xstate.microstep') return;
    if (++this.#microsteps > MICROSTEPS_MAX) {
      const advice = "look for a cycle of 'always' transitions, raised events or events to self";
      throw usage(`${this.#where} took ${MICROSTEPS_MAX} transitions in one step; ${advice}`);
    }
    if (transitions.length === 0) return;
    this.#effects?.push({ type: 'microstep', snapshot: snapshot as never, transitions });
  }

  #createScope(): object {
    const { name, server, actors, log } = this.#options;
    const refuse = (feature: Parameters<typeof unsupported>[0]) => (): never => {
      throw unsupported(feature, this.#where);
    };
    const system = {
      get: peer,
      getAll: () => Object.fromEntries(actors.map((it) => [it, peer(it)])),
      _bookId: () => name,
      _set: refuse('systemId'),
      _sendInspectionEvent: (inspection: Inspection) => this.#inspect(inspection),
    };
    const external = refuse('self.subscribe(), self.on() or self.stop()');
    // An event or a record keeps only the enumerable field, so `self` arrives there as a peer.
    const self = { $peer: name + server };
    const members = {
      id: name,
      sessionId: name,
      system,
      getSnapshot: () => this.snapshot,
      send: (event: AnyEventObject): void => {
        if (this.#effects === undefined) refuse('self.send() after its step')();
        this.#ownEvents.push(event);
      },
      subscribe: external,
      on: external,
      stop: external,
    };
    for (const [key, value] of Object.entries(members)) Object.defineProperty(self, key, { value });
    return {
      self,
      system,
      id: name,
      sessionId: name,
      logger: log,
      // Only `spawn` defers work without passing through the executor.
      defer: refuse('spawn'),
      actionExecutor: (action: Action) => this.#execute(action),
    };
  }
}
