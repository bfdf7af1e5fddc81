/**
 * The steps of single actors. Each distinct local state and each distinct message becomes one
 * object, so the real stepper runs only once for each pair of a local state and an input.
 */
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import { childTableOf, defineHidden } from '../../../services/system/child-table.js';
import type { SystemFamily } from '../../../services/system/define.js';
import { APPLICATION } from '../../../services/system/messaging/addresses.js';
import {
  decodeMessage,
  encodeMessage,
  type SystemMessage,
} from '../../../services/system/messaging/messages.js';
import {
  hideSender,
  withSender,
  withWatchedSender,
} from '../../../services/system/messaging/peers.js';
import { requestsOf } from '../../../services/system/requests.js';
import {
  eventOfTimer,
  restartInputs,
  settleInvoke,
} from '../../../services/system/stepping/machine-inputs.js';
import {
  DELAY_MICROS_MAX,
  type Effect,
  MachineStepper,
  type StepperHost,
  type StepperState,
} from '../../../services/system/stepping/stepper.js';
import type { Outcome as InvokeOutcome } from '../../../services/system/storage/records.js';
import {
  decodeRecord,
  encodeRecord,
  type Invoke,
  type Timer,
} from '../../../services/system/storage/records.js';
import { isHistoryEvent } from '../call-history.js';
import { copyOfTree } from '../child-copies.js';
import { EPOCH_MS } from '../clock.js';
import { simulatedNames } from '../families.js';
import { hasMachineStub } from '../stub-call.js';
import { invokeKey, rejectionReporter } from '../system-run.js';
import { transitionsOf } from '../vocabulary.js';
import type { Attempt, Sampled } from './attempt.js';
import { Interned, UnsupportedModule } from './fingerprint.js';
import { linkKindOf, type Message } from './links.js';
import { numberOfRequest } from './path.js';
import { machineDataOf, treeDataOf } from './tree-data.js';

/** The part of a local state that the checks see. */
export interface View {
  readonly id: number;
  readonly snapshot: AnyMachineSnapshot;
}

/** The state of one machine, with its timers and invokes. It has no times; see `nodes.ts`. */
export interface Local {
  readonly id: number;
  readonly actor: number;
  readonly key: string;
  /** The state has no machine: it belongs to a family, or to a member that does not exist. */
  readonly isAbsent: boolean;
  /** The delay of a finished member's removal. The removal is that member's only timer. */
  readonly expiry?: Micros | undefined;
  /** With `saltsRandom`, the number of the actor's steps so far that have used random numbers. */
  readonly randomSteps: number;
  /** The number of the actor's calls of `crypto` so far, from which its next id follows. */
  readonly idCount: number;
  /** With `readsKeys`, the number of the actor's invokes so far, which its next key includes. */
  readonly keyCount: number;
  /** The number of the actor's incarnations so far that have sent a reference to a child. */
  readonly senderCount: number;
  readonly view: View;
  readonly state: StepperState;
  /** The known results of its inputs. */
  readonly outcomes: Map<string | number, readonly Sampled<Outcome>[]>;
}

/** One call for an entry of `requestsOf`, whose position is its `id`. */
export interface Request {
  readonly kind: 'request';
  readonly id: number;
  readonly to: number;
  readonly as: 'send' | 'ask' | 'create';
  /** The entry allows both calls, and this is the second. */
  readonly isAlternative: boolean;
  readonly mayCreate: boolean;
  /** See `Creation.input`. */
  readonly input: unknown;
  readonly sender: Address;
  readonly payload: Uint8Array;
  readonly times: number;
}

/** `at` is a position among the timers or the invokes of the local state. */
export type Input =
  | Message
  | Request
  | { readonly kind: 'timer'; readonly at: number }
  | { readonly kind: 'settle'; readonly at: number; readonly result: StubResult }
  /** A restart, in which these timers have missed their deadlines, or a member's creation. */
  | {
      readonly kind: 'start';
      readonly overdue: readonly number[];
      /** The message or the request that creates the member with an input of its own. */
      readonly creator?: Message | Request;
    };

export interface StubResult {
  readonly kind: 'result';
  readonly id: number;
  readonly outcome: InvokeOutcome;
}

export interface Outcome {
  readonly key: string;
  /** See `transitionsOf`. */
  readonly transitions?: string;
  /** Undefined if the step has thrown. */
  readonly local: Local | undefined;
  readonly sends: readonly Message[];
  /** The `call` and `return` events. */
  readonly calls: readonly AnyEventObject[];
  /** For each timer of `local`, its position before the step. A new timer has -1 and a delay. */
  readonly timers: readonly { readonly was: number; readonly micros: Micros }[];
  /** For each invoke of `local`, its position before the step, or -1. */
  readonly invokes: readonly number[];
}

/** The sender of an ask. In the key of a member, its `#` is escaped. */
const ASKER = new RegExp(`${APPLICATION}(#|%23)\\d+`, 'g');
const NO_EFFECTS = { sends: [], calls: [], timers: [], invokes: [] };
const NO_COUNTS = { randomSteps: 0, idCount: 0, keyCount: 0, senderCount: 0 };
const THROWN: Outcome = { ...NO_EFFECTS, key: '', local: undefined };

export const START = { kind: 'start', overdue: [] } as const;

/** The first step of the absent member that this message or request reaches. */
export function creationBy(creator: Input): Input {
  return 'input' in creator && creator.input !== undefined ? { ...START, creator } : START;
}

export class LocalSteps {
  readonly requests: readonly Request[];
  readonly locals = new Interned<Local>();
  /** The ids of the requests whose sender a step has read. */
  readonly senderReaders = new Set<number>();
  readonly #attempt: Attempt;
  readonly #views = new Interned<View>();
  readonly #messages = new Interned<Message>();
  /** Each actor keeps one stepper, because a context may hold the stepper's `self`. */
  readonly #steppers = new Map<number, MachineStepper>();
  readonly #host: StepperHost;
  /** The senders of the asks that a run can repeat. */
  readonly #repeatedAskers: ReadonlySet<Address>;
  /** `Local.keyCount` of the running step. */
  #keyCount = 0;
  /** `Local.senderCount` without the incarnation of the running step. */
  #earlierSenders = 0;

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
    const host: StepperHost = {
      ...rejectionReporter(attempt.tools, 'the exhaustive search'),
      names: simulatedNames(attempt.system),
      log: () => {},
      // The step then counts as one that throws, and the replay reports the exception.
      reportException: (_, problem) => {
        throw new Error(problem);
      },
      unixMs: () => EPOCH_MS,
      hasStub: (child) => hasMachineStub(attempt.system, child),
      onMicrostep: (event, transitions) => attempt.coverage.noteEvent(event.type, transitions),
      ...(attempt.model.readsKeys && { newInvokeKey: (name) => invokeKey(name, ++this.#keyCount) }),
    };
    this.#host = host;
    this.requests = requestsOf(attempt.system).flatMap((listed, id) => {
      const { address, event, times, mayCreate } = listed;
      const to = attempt.roster.numberOf(address);
      const payload = encodeMessage('event', event, { ...listed, isStrict: false });
      const { input } = decodeMessage(payload) as SystemMessage;
      const shared = { id, to, payload, times, mayCreate, input };
      const calls = listed.as === undefined ? (['ask', 'send'] as const) : [listed.as];
      return calls.map((as, at): Request => {
        const sender = as === 'send' ? APPLICATION : `${APPLICATION}#${numberOfRequest(id)}`;
        return { kind: 'request', ...shared, as, isAlternative: at > 0, sender };
      });
    });
    const repeated = this.requests.filter(({ as, times }) => as === 'ask' && times > 1);
    this.#repeatedAskers = new Set(repeated.map(({ sender }) => sender));
  }

  /** The results of a named actor's first step. */
  first(actor: number): Sampled<Outcome>[] {
    return this.#fork(actor, undefined, START);
  }

  /** The state without a machine. A removed member keeps its counts, so that no id repeats. */
  absent(actor: number, { randomSteps, idCount, keyCount, senderCount } = NO_COUNTS): Local {
    const key = `${actor} absent`;
    return this.locals.of(`${randomSteps} ${idCount} ${keyCount} ${senderCount} ${key}`, (id) => {
      const view = this.#views.of(key, (viewId) => ({ id: viewId, snapshot: undefined as never }));
      const counts = { randomSteps, idCount, keyCount, senderCount };
      const state = stoppedState();
      return { id, actor, key, isAbsent: true, ...counts, view, state, outcomes: new Map() };
    });
  }

  /** The results of a step at the time `attempt.now`. */
  take(local: Local, input: Input): readonly Sampled<Outcome>[] {
    const attempt = this.#attempt;
    const key = keyOfInput(input);
    const known = local.outcomes.get(key) ?? local.outcomes.get(`${key} at ${attempt.now}`);
    if (known !== undefined) return known;
    const isDue = input.kind === 'timer' || (input.kind === 'start' && input.overdue.length > 0);
    if (isDue && local.expiry !== undefined) {
      const absent = this.absent(local.actor, local);
      return [{ result: { ...NO_EFFECTS, key: `${absent.id}`, local: absent }, sample: undefined }];
    }
    const { clockReads } = attempt;
    const outcomes = this.#fork(local.actor, local, input);
    const isTimeless = attempt.clockReads === clockReads;
    local.outcomes.set(isTimeless ? key : `${key} at ${attempt.now}`, outcomes);
    attempt.hold();
    return outcomes;
  }

  #specOf(actor: number): SystemFamily {
    return this.#attempt.specs[actor] as SystemFamily;
  }

  #stepperOf(actor: number): MachineStepper {
    return getOrAdd(this.#steppers, actor, () => {
      const name = this.#attempt.names[actor] as string;
      const sendLate = (): never => {
        throw new UnsupportedModule(`'${name}' uses self.send() outside of its steps`);
      };
      // An incarnation never reuses the number of a sent child, so its children can share a key.
      const host = { ...this.#host, newChildKey: () => `${name} ${this.#earlierSenders}` };
      return new MachineStepper({ name, spec: this.#specOf(actor), host, sendLate });
    });
  }

  #fork(actor: number, local: Local | undefined, input: Input): Sampled<Outcome>[] {
    const { names, actorsMax } = this.#attempt;
    const salt = actor + actorsMax * (local?.randomSteps ?? 0);
    const subject = `a step of '${names[actor]}'`;
    const ids = { owner: names[actor] as string, count: local?.idCount ?? 0 };
    return this.#attempt.fork({ kind: 'machine', subject, salt, ids }, () => {
      try {
        return this.#run(actor, local, input, subject);
      } catch (error) {
        // The replay reports the user's exception.
        if (error instanceof UnsupportedModule) throw error;
        return THROWN;
      } finally {
        if (local?.isAbsent === false) this.#checkUnchanged(local, subject);
      }
    });
  }

  /** A local state stands for all runs that reach it, so a step must never change it. */
  #checkUnchanged({ actor, state, key }: Local, subject: string): void {
    if (this.#keyOf(actor, state) === key) return;
    if (this.#attempt.model.changesInPlace) {
      throw new UnsupportedModule(`${subject} changes an error or a regular expression in place`);
    }
    this.#attempt.need({ changesInPlace: true });
  }

  #run(actor: number, local: Local | undefined, input: Input, subject: string): Outcome {
    const stepper = this.#stepperOf(actor);
    const spec = this.#specOf(actor);
    const isFresh =
      local === undefined || local.isAbsent || (input.kind === 'start' && !spec.persist);
    this.#keyCount = local?.keyCount ?? 0;
    this.#earlierSenders =
      (local?.senderCount ?? 0) - Number(!isFresh && hasSentChild(local.state));
    const isLoaded = !isFresh && input.kind !== 'start';
    stepper.load(isLoaded ? this.#copyOf(local.state) : stoppedState());
    if (!isFresh && input.kind === 'start') this.#restore(actor, local.state, input.overdue);
    const before = stepper.state;
    const { coverage } = this.#attempt;
    if (input.kind === 'message' || input.kind === 'request') coverage.noteActivity();
    if (!isFresh) coverage.noteSnapshot(undefined, before.snapshot);
    const effects = this.#attempt.step(subject, () => {
      if (!isFresh) return this.#feed(actor, stepper, input);
      return stepper.initial(input.kind === 'start' ? input.creator?.input : undefined)[1];
    });
    const { timers, invokes } = stepper.state;
    const isSalted = this.#attempt.model.saltsRandom && this.#attempt.hasSampled;
    const outcome = {
      local: this.#localOf(actor, stepper, (local?.randomSteps ?? 0) + (isSalted ? 1 : 0)),
      ...this.#outputsOf(actor, effects),
      timers: timers.map((timer) => {
        const isSetAgain = input.kind === 'start' && timer.attempt === 'timeout';
        const was = isSetAgain ? -1 : before.timers.indexOf(timer);
        return { was, micros: was < 0 ? timer.delayMicros : 0 };
      }),
      invokes: invokes.map((invoke) => {
        const startsAttempt = effects.some((it) => it.type === 'invoke' && it.invoke === invoke);
        return startsAttempt ? -1 : before.invokes.indexOf(invoke);
      }),
    };
    const { expiry } = outcome.local;
    if (expiry !== undefined) {
      outcome.timers.push(
        local?.expiry === undefined ? { was: -1, micros: expiry } : { was: 0, micros: 0 },
      );
    }
    coverage.noteSends(effects);
    if (!isFresh) coverage.noteSnapshot(before.snapshot, stepper.snapshot);
    const key = [
      outcome.local.id,
      outcome.sends.map(({ id }) => id),
      outcome.timers.map(({ was, micros }) => `${was} ${micros}`),
      outcome.invokes,
      outcome.calls.map((event) => this.#attempt.keyOf(event, 'an event')),
    ].join(';');
    const transitions = transitionsOf(effects, before.snapshot, stepper.snapshot);
    return { ...outcome, key, transitions };
  }

  /** The time is constant here, so the timers that the search calls overdue get past deadlines. */
  #restore(actor: number, { snapshot, timers, invokes }: StepperState, overdue: readonly number[]) {
    const stored = { snapshot, timers: [...timers.values()], invokes: [...invokes.keys()] };
    const state = decodeRecord(encodeRecord(stored), this.#specOf(actor).machine);
    for (const [order, at] of overdue.entries()) {
      (state.timers[at] as Timer).dueMs = EPOCH_MS - overdue.length + order;
    }
    this.#stepperOf(actor).restore(state);
  }

  /** Passes the input to the stepper, and returns the effects. */
  #feed(actor: number, stepper: MachineStepper, input: Input): Effect[] {
    const { names } = this.#attempt;
    const spec = this.#specOf(actor);
    const step = (event: AnyEventObject | undefined): Effect[] => {
      if (event === undefined || stepper.snapshot.status !== 'active') return [];
      const [, effects] = stepper.step(event);
      if (spec.persist) hideSender(event);
      return effects;
    };
    const fire = (name: string): Effect[] => {
      const pending = stepper.timers.get(name) as Timer;
      if (pending.attempt === 'timeout') {
        const invoke = stepper.work.invokeOf(pending) as Invoke;
        return step(settleInvoke(stepper, invoke, { error: stepper.work.timeoutOf(pending) }));
      }
      const timer = stepper.work.takeTimer(name);
      const event = eventOfTimer(timer, names[actor] as string);
      return event === undefined ? stepper.sendDelayed(timer)[1] : step(event);
    };
    switch (input.kind) {
      case 'message': {
        const event = eventOf(input.payload);
        if (stepper.snapshot.status !== 'done' && !stepper.isForStoppedChild(event)) {
          return step(withSender(event, names[input.from] as string));
        }
        this.#attempt.coverage.noteIgnored(names[actor] as string, event);
        return [];
      }
      case 'request': {
        if (input.as === 'create') return [];
        const onRead = (): unknown => this.senderReaders.add(input.id);
        return step(withWatchedSender(eventOf(input.payload), input.sender, onRead));
      }
      case 'timer':
        return fire([...stepper.timers.keys()][input.at] as string);
      case 'settle': {
        const invoke = stepper.state.invokes[input.at] as Invoke;
        return step(settleInvoke(stepper, invoke, copyData(input.result.outcome)));
      }
      case 'start': {
        const inputs = restartInputs(stepper, { spec, host: this.#host });
        return Array.from(inputs, (it) => ('event' in it ? step(it.event) : fire(it.timer))).flat();
      }
    }
  }

  #outputsOf(actor: number, effects: readonly Effect[]): Pick<Outcome, 'sends' | 'calls'> {
    const { roster, rules, system, model } = this.#attempt;
    const sends: Message[] = [];
    const calls: AnyEventObject[] = [];
    for (const effect of effects) {
      if (effect.type === 'emit' && system.linearizable && isHistoryEvent(effect.event)) {
        calls.push(eventOf(effect.payload));
      }
      const to = effect.type === 'send' ? roster.numberOf(effect.to) : -1;
      if (effect.type !== 'send' || to < 0) continue;
      const { payload } = effect;
      const { event, mayCreate, input } = decodeMessage(payload) as SystemMessage;
      const key = `${actor} ${to} ${mayCreate} ${this.#attempt.keyOf([event, input], 'a message')}`;
      const create = (id: number): Message => {
        this.#attempt.hold(key);
        const link = rules.link(actor, to);
        const linkKind = linkKindOf(link, model);
        return { kind: 'message', id, from: actor, to, link, linkKind, payload, mayCreate, input };
      };
      sends.push(this.#messages.of(key, create));
    }
    return { sends, calls };
  }

  #localOf(actor: number, stepper: MachineStepper, randomSteps: number): Local {
    // This copies new errors, and throws if the actor cannot store its state.
    if (this.#specOf(actor).persist) stepper.encode(stepper.state);
    const state = stepper.save();
    const key = this.#keyOf(actor, state);
    const { idCount } = this.#attempt;
    const keyCount = this.#keyCount;
    const senderCount = this.#earlierSenders + Number(hasSentChild(state));
    return this.locals.of(`${randomSteps} ${idCount} ${keyCount} ${senderCount} ${key}`, (id) => {
      const { snapshot } = state;
      const viewKey = `${actor}${this.#attempt.keyOf(this.#dataOf(snapshot), '')}`;
      const view = this.#views.of(viewKey, (viewId) => ({ id: viewId, snapshot }));
      this.#attempt.hold(key + viewKey);
      const askers = `${this.#attempt.names[actor]} ${key}`.match(ASKER) ?? [];
      this.#attempt.hasStoredAsker ||= askers.some((it) =>
        this.#repeatedAskers.has(decodeURIComponent(it)),
      );
      const counts = { randomSteps, idCount, keyCount, senderCount };
      const micros = Math.ceil(1000 * (this.#specOf(actor).expireAfterMs ?? Infinity));
      const expiry = snapshot.status === 'done' && micros < DELAY_MICROS_MAX ? micros : undefined;
      return {
        id,
        actor,
        key,
        isAbsent: false,
        expiry,
        ...counts,
        view,
        state,
        outcomes: new Map(),
      };
    });
  }

  #keyOf(actor: number, { snapshot, timers, invokes }: StepperState): string {
    const pending = Array.from(timers.values(), (timer) => {
      const { event, id, to, invoke, isCancellable, mayCreate = true, input, owner, child } = timer;
      // Each delay of a state has one constant event.
      const isAfter = id === event.type && id.startsWith('xstate.after.');
      const children = (owner ?? child) === undefined ? [] : [owner, child];
      return [isAfter || event, id, to, invoke, isCancellable, mayCreate, input, ...children];
    });
    // The copy of an invoke lacks its hidden `logic`, which the data of its child has too.
    const data = [this.#dataOf(snapshot), pending, Array.from(invokes.keys(), (it) => ({ ...it }))];
    return `${actor}${this.#attempt.keyOf(data, `the state of '${this.#attempt.names[actor]}'`)}`;
  }

  #dataOf(snapshot: AnyMachineSnapshot): unknown[] {
    return [...machineDataOf(snapshot), ...treeDataOf(snapshot, this.#attempt)];
  }

  /** Without changes in place, steps share their data, which keeps its identity as on threads. */
  #copyOf({ snapshot, timers, invokes }: StepperState): StepperState {
    const copies = new Map<object, object>();
    const { changesInPlace } = this.#attempt.model;
    const copy = <T>(data: T): T => (changesInPlace ? copyData(data, copies) : data);
    const timerCopies = new Map<string, Timer>();
    // The stepper itself changes its timers.
    for (const [name, it] of timers) {
      timerCopies.set(name, { ...it, event: copy(it.event), input: copy(it.input) });
    }
    const copyInvoke = (invoke: Invoke): Invoke =>
      invoke.logic === undefined
        ? copy(invoke)
        : defineHidden(copy(invoke), { logic: invoke.logic });
    return {
      snapshot: changesInPlace ? copyOfTree(snapshot, copy) : snapshot,
      timers: timerCopies,
      invokes: new Map(Array.from(invokes, ([invoke, child]) => [copyInvoke(invoke), child])),
    };
  }
}

/** Whether a step has left the state, the timers and the invokes of `before` as they were. */
export function changesNothing({ local, timers, invokes }: Outcome, before: Local): boolean {
  if (local !== before) return false;
  return timers.every(({ was }, at) => was === at) && invokes.every((was, at) => was === at);
}

/**
 * Such a timer starts with its attempt, which may be long after its step. It therefore holds back
 * no other timer, and is never overdue at a restart.
 */
export function isAttemptTimeout({ state }: Local, at: number): boolean {
  return [...state.timers.values()][at]?.attempt === 'timeout';
}

function keyOfInput(input: Input): string | number {
  if (input.kind === 'message') return input.id;
  if (input.kind === 'request') return `${input.as} ${input.id}`;
  if (input.kind === 'start')
    return `start ${input.overdue} ${input.creator ? keyOfInput(input.creator) : ''}`;
  return input.kind === 'timer' ? -1 - input.at : `settle ${input.at} ${input.result.id}`;
}

function hasSentChild({ snapshot }: StepperState): boolean {
  return (childTableOf(snapshot)?.firstFree ?? 1) > 1;
}

function stoppedState(): StepperState {
  return { snapshot: undefined as never, timers: new Map(), invokes: new Map() };
}

function eventOf(payload: Uint8Array): AnyEventObject {
  return (decodeMessage(payload) as SystemMessage).event;
}
