/**
 * The loop that runs one incarnation of an actor. Every host drives this same loop. It is
 * synchronous, so the simulator needs no microtasks.
 *
 * The steps of a turn have a guaranteed order:
 *
 * 1. The actor handles the messages in its mailbox.
 * 2. It handles the timers that are still due. A heartbeat in the mailbox therefore resets the
 *    election timeout before that timeout can fire.
 * 3. Messages with `after: 'now'` are sent.
 * 4. All of the turn's records are written and synced once.
 * 5. Messages with `after: 'durable'` are sent, and the actor receives `persisted`.
 */
import type { AnyStateMachine, SnapshotFrom } from 'xstate';
import { createStepper, type Stepper } from '../machines/step.js';
import { copyData } from './copy-data.js';
import type { ActorDefinition, Driver, NewFiles } from './define-actor.js';
import type {
  ActorPorts,
  Boot,
  ClockPort,
  Input,
  Micros,
  Outgoing,
  RandomPort,
  RouterPort,
  StoragePort,
  TimersPort,
} from './ports.js';
import { TimerSet } from './timer-set.js';

/**
 * One step of an actor's machine, as passed to `ActorHost.observe`. `before` is undefined at boot.
 *
 * @example
 * const observe = ({ now, event, effects }: Observation) =>
 *   console.log(now, event.type, effects.map(({ type }) => type));
 */
export interface Observation {
  readonly now: Micros;
  readonly before: unknown;
  readonly event: { readonly type: string };
  readonly after: unknown;
  /** The effects that the machine emitted, in order. They are performed after this observation. */
  readonly effects: readonly { readonly type: string }[];
}

/**
 * The services that a host provides to an `Actor`. Implement it only to write your own host:
 * `ActorSystem` and the simulator have theirs.
 *
 * @example
 * const host: ActorHost<ActorPorts> = {
 *   ports: { router, storage, logger },
 *   clock: { now: () => 0 },
 *   random: { uint32: () => 4 },
 *   commit: () => true, // Writes are durable immediately.
 *   wakeAt: () => {},
 * };
 */
export interface ActorHost<P extends ActorPorts> {
  /** All ports except the timers, which the actor manages itself (see `wakeAt`). */
  readonly ports: Omit<P, 'timers'>;
  readonly clock: ClockPort;
  readonly random: RandomPort;
  /**
   * Ends a phase of a turn. The host must send the messages passed to `router.send`, and then make
   * the records passed to `storage.write` durable. Returns true if they are durable on return or
   * there were none. Returns false if the host will call `durable(upTo)` later.
   */
  commit(upTo: number): boolean;
  /** The recent duration of a sync on this host. The actor receives it with `persisted`. */
  readonly syncMicros?: (() => Micros) | undefined;
  /**
   * Asks the host to call `turn([])` at the new earliest deadline. Undefined means no timer is set.
   */
  wakeAt(deadline: Micros | undefined): void;
  /** Receives every batch of inputs with its time, so that the actor can be replayed. */
  readonly record?: ((now: Micros, inputs: readonly Input[]) => void) | undefined;
  /** Called whenever a timer is set (with its deadline) or cancelled (with undefined). */
  readonly watchTimer?: (timer: string, deadline: Micros | undefined) => void;
  /** Called for every step of the machine. Traces, invariants and the visualizer use it. */
  readonly observe?: ((observation: Observation) => void) | undefined;
  /** @internal */
  readonly lateCalls?: LateCallHost | undefined;
}

/** Handles the calls to the router, timers and storage that an actor makes between its turns. */
export interface LateCallHost {
  /** Called when the handler of an effect returns a value, which may show that it is `async`. */
  handlerReturned(type: string, handler: { readonly name: string }, result: unknown): void;
  /** Reports a call such as `router.send`, and returns true, unless the host expects it now. */
  checkCall(call: string): boolean;
}

interface Held {
  readonly upTo: number;
  readonly message: Outgoing;
}

/**
 * One running incarnation of an actor. It is not re-entrant, so a host must call `turn` and
 * `durable` only from its own loop. If either throws, the incarnation has crashed and the host must
 * not call it again.
 *
 * @example
 * const actor = new Actor(definition, host);
 * actor.start({ name: 'counter', incarnation: 1, input: undefined, records: [] });
 * actor.turn([{ type: 'message', envelope }]);
 * console.log(actor.state.context);
 */
export class Actor<M extends AnyStateMachine, P extends ActorPorts, In> {
  readonly #definition: ActorDefinition<M, P, In>;
  readonly #host: ActorHost<P>;
  /** Undefined if the definition has a driver, and the other way round. */
  readonly #stepper!: Stepper<M>;
  readonly #driver: Driver | undefined;
  readonly #ports: P;
  readonly #timers = new TimerSet(() => this.#now);
  #state!: SnapshotFrom<M>;
  #now: Micros = 0;
  #alarm: Micros | undefined;
  /** The token of the latest write. `#durable` is the highest token known to be on disk. */
  #written = 0;
  #durable = 0;
  /** A record has been written since the last commit. */
  #dirty = false;
  /** This turn's messages that must wait until its writes are durable. */
  #waiting: Outgoing[] = [];
  /** Messages from earlier turns that are still waiting for the disk, oldest first. */
  #held: Held[] = [];
  #isInTurn = false;
  #unhandledCount = 0;

  constructor(definition: ActorDefinition<M, P, In>, host: ActorHost<P>) {
    this.#definition = definition;
    this.#host = host;
    this.#ports = {
      ...host.ports,
      timers: this.#timersPort(),
      router: this.#routerPort(),
      storage: this.#storagePort(),
    } as unknown as P;
    this.#driver = definition.driver?.(this.#ports, (before, event, after, effects) => {
      this.#state = after as SnapshotFrom<M>;
      this.#observe(before, event, after, effects);
    });
    if (this.#driver === undefined) {
      this.#stepper = createStepper(definition.machine);
    }
  }

  /** The machine's current snapshot. Do not modify it. */
  get state(): SnapshotFrom<M> {
    return this.#state;
  }

  /** The number of messages that are waiting for the disk. */
  get heldCount(): number {
    return this.#held.length;
  }

  /**
   * The number of inputs at the end of the last turn's list that its driver has left for later.
   *
   * @internal
   */
  get unhandledCount(): number {
    return this.#unhandledCount;
  }

  /**
   * Starts the incarnation: enters the initial state and performs its effects as the first turn.
   */
  start(boot: Omit<Boot<In>, 'now' | 'draw'>): void {
    this.#isInTurn = true;
    this.#now = this.#host.clock.now();
    if (this.#driver === undefined) this.#boot(boot);
    else this.#driver.start(boot.records, this.#now);
    this.#finish();
  }

  /** Runs one turn: handles `inputs`, then the timers that are due, and then commits. */
  turn(inputs: readonly Input[]): void {
    this.#isInTurn = true;
    this.#now = this.#host.clock.now();
    this.#unhandledCount = inputs.length > 0 ? this.#advance(inputs) : 0;
    for (;;) {
      const timer = this.#timers.takeDue(this.#now);
      if (timer === undefined) break;
      this.#advance([{ type: 'timer', timer }]);
    }
    this.#finish();
  }

  /** The host calls this when every write with a token up to `upTo` is on disk. */
  durable(upTo: number): void {
    if (upTo <= this.#durable) return;
    this.#isInTurn = true;
    this.#settle(upTo);
    this.#finish();
  }

  /**
   * Sends the messages that are waiting for the disk, and takes no step. The host calls this last,
   * once all writes are durable.
   *
   * @internal
   */
  sendHeld(): void {
    for (const { message } of this.#held.splice(0)) this.#host.ports.router.send(message);
  }

  /**
   * Saves the actor's state again; see `ActorBehaviour.save`. Unlike the other methods, this one
   * may be called after a crash.
   *
   * @internal
   */
  save(files: NewFiles): void {
    const { save } = this.#definition;
    if (save === undefined) throw new Error('this actor cannot save its state again');
    save({ state: this.#state, writtenToken: this.#written }, this.#ports, files);
  }

  #boot(boot: Omit<Boot<In>, 'now' | 'draw'>): void {
    const input = this.#definition.boot({ ...boot, now: this.#now, draw: this.#draw }, this.#ports);
    const [state, effects] = this.#stepper.initial(input);
    this.#state = state;
    this.#observe(undefined, { type: 'boot' }, state, effects);
    for (const effect of effects) this.#perform(effect);
  }

  /** Returns the number of unhandled inputs. */
  #advance(inputs: readonly Input[]): number {
    this.#host.record?.(this.#now, inputs);
    if (this.#driver !== undefined) return this.#driver.receive(inputs, this.#now);
    const turn = { now: this.#now, draw: this.#draw };
    const events = this.#definition.receive(inputs, turn, this.#ports);
    for (const event of events) {
      const before = this.#state;
      const { 0: state, 1: effects } = this.#stepper.step(before, event);
      this.#state = state;
      if (this.#host.observe !== undefined) this.#observe(before, event, state, effects);
      for (const effect of effects) this.#perform(effect);
    }
    return 0;
  }

  #perform(effect: { readonly type: string }): void {
    const table = this.#definition.perform as Record<string, (effect: unknown, ports: P) => void>;
    const handler = table[effect.type];
    if (handler === undefined)
      throw new Error(`'perform' has no handler for the effect '${effect.type}'`);
    const result: unknown = handler(effect, this.#ports);
    if (result !== undefined) this.#host.lateCalls?.handlerReturned(effect.type, handler, result);
  }

  /** Commits the turn's writes. Repeats if the machine writes more in response to `persisted`. */
  #finish(): void {
    for (;;) {
      const wrote = this.#dirty;
      this.#dirty = false;
      if (this.#waiting.length > 0) this.#hold();
      if (!this.#host.commit(this.#written) || !wrote) break;
      this.#settle(this.#written);
    }
    this.#isInTurn = false;
    const next = this.#timers.next();
    if (next !== this.#alarm) {
      this.#alarm = next;
      this.#host.wakeAt(next);
    }
  }

  /** Sends the waiting messages if all writes are durable, or else holds them until they are. */
  #hold(): void {
    const isDurable = this.#written === this.#durable;
    for (const message of this.#waiting) {
      if (isDurable) this.#host.ports.router.send(message);
      else this.#held.push({ upTo: this.#written, message });
    }
    this.#waiting = [];
  }

  #settle(upTo: number): void {
    this.#now = this.#host.clock.now();
    this.#durable = upTo;
    let released = 0;
    for (const held of this.#held) {
      if (held.upTo > upTo) break;
      this.#host.ports.router.send(held.message);
      released++;
    }
    if (released > 0) {
      this.#held = this.#held.slice(released);
      // Send the released messages now, so that they do not wait for the machine to handle
      // `persisted`.
      this.#host.commit(this.#written);
    }
    const syncMicros = this.#host.syncMicros?.();
    const type = 'persisted';
    this.#advance([syncMicros === undefined ? { type, upTo } : { type, upTo, syncMicros }]);
  }

  #observe(
    before: unknown,
    event: { type: string },
    after: unknown,
    effects: Observation['effects'],
  ): void {
    this.#host.observe?.({ now: this.#now, before, event, after, effects });
  }

  readonly #draw = (): number => this.#host.random.uint32();

  /** The ports call this directly, because the host skips a fixed number of stack frames. */
  #calledLate(call: string): void {
    // A late timer counts from the call, not from the last turn.
    if (this.#host.lateCalls?.checkCall(call)) this.#now = this.#host.clock.now();
  }

  #timersPort(): TimersPort {
    const watch = this.#host.watchTimer;
    return {
      set: (timer, delayMicros) => {
        if (!this.#isInTurn) this.#calledLate('timers.set');
        this.#timers.set(timer, delayMicros);
        watch?.(timer, this.#now + Math.max(1, delayMicros));
      },
      cancel: (timer) => {
        if (!this.#isInTurn) this.#calledLate('timers.cancel');
        this.#timers.cancel(timer);
        watch?.(timer, undefined);
      },
    };
  }

  #routerPort(): RouterPort {
    return {
      send: (message) => {
        if (!this.#isInTurn) this.#calledLate('router.send');
        if (message.after !== 'durable') this.#host.ports.router.send(message);
        // The caller may reuse the message and its buffers before the sync.
        else this.#waiting.push({ ...message, payload: copyData(message.payload) });
      },
    };
  }

  #storagePort(): StoragePort {
    return {
      write: (record, token) => {
        if (!this.#isInTurn) this.#calledLate('storage.write');
        if (token <= this.#written) {
          throw new RangeError(`storage tokens must increase: ${token} after ${this.#written}`);
        }
        this.#written = token;
        this.#dirty = true;
        this.#host.ports.storage.write(record, token);
      },
      forget: (before) => {
        if (!this.#isInTurn) this.#calledLate('storage.forget');
        if (before > this.#durable) {
          throw new RangeError(
            `cannot forget records before token ${before}, which is not durable yet`,
          );
        }
        this.#host.ports.storage.forget(before);
      },
    };
  }
}
