/** Generates random machines that use most of XState, for the differential test. */
// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import type { AnyStateMachine } from 'xstate';
import type { Prng } from '../../../src/runtime/random/prng.js';

export type XState = typeof import('xstate');

export const EVENTS = ['a', 'b', 'c', 'd'];

/** The side effects of one copy of a machine. Promises and observables wait here for the test. */
export interface Outside {
  hasStarted?: boolean;
  readonly actions: string[];
  /** The snapshots that a callback has received from its sibling. */
  readonly observed: number[];
  readonly pending: Map<string, (isSuccess: boolean) => void>;
}

/** A class that the contexts hold. */
export class Total {
  readonly sum: number;

  constructor(sum: number) {
    this.sum = sum;
  }

  plus(amount: number): Total {
    return new Total(this.sum + amount);
  }
}

interface Node {
  readonly id: string;
  readonly config: Record<string, any>;
}

export function generateMachine(x: XState, random: Prng, outside: Outside): AnyStateMachine {
  return new Generator(x, random, outside, 0).machine();
}

class Generator {
  readonly #x: any;
  readonly #random: Prng;
  readonly #outside: Outside;
  /** 0 for the root machine, 1 for its children. */
  readonly #level: number;
  readonly #nodes: Node[] = [];
  #labels = 0;
  /** Logic that the machine spawns as an object, and that its setup does not name. */
  #unnamed: Record<string, unknown> = {};

  constructor(x: XState, random: Prng, outside: Outside, level: number) {
    this.#x = x;
    this.#random = random;
    this.#outside = outside;
    this.#level = level;
  }

  machine(): AnyStateMachine {
    const x = this.#x;
    this.#unnamed = this.#actors(this.#level === 0 ? 1 : 0);
    const root = this.#node('m', 0);
    for (const node of this.#nodes.slice(1)) this.#addBehavior(node);
    const delays = { dynamic: ({ context }: any) => 5 + 10 * (context.n % 4) };
    const spawnsAtStart = this.#random.bernoulli(1, 3);
    return x.setup({ actors: this.#actors(2), delays }).createMachine({
      ...root,
      ...(this.#level === 0 && { invoke: this.#siblings() }),
      context: ({ input, spawn }: any) => {
        const rich = { when: new Date(0), seen: new Map(), tags: new Set(), total: new Total(0) };
        const refs = spawnsAtStart ? [spawn(this.#closure(input.name.length))] : [];
        return { n: 0, trail: [], refs, ...input, ...rich };
      },
      output: ({ context }: any) => context.n,
      on: { note: { actions: this.#note() }, 'xstate.error.*': { actions: this.#note() } },
    });
  }

  /** A counter, and a callback that subscribes to it. */
  #siblings(): unknown[] {
    const watch = ({ system }: any): void => {
      system.get('counter')?.subscribe(({ context }: any) => this.#outside.observed.push(context));
    };
    return [{ src: 'reducer', systemId: 'counter' }, { src: this.#x.fromCallback(watch) }];
  }

  /** Plain actions that throw, send, stop and read. */
  #plainActions(event: object): unknown[] {
    const { actions } = this.#outside;
    const ifActive = (ref: any) => (ref?.getSnapshot().status === 'active' ? ref : undefined);
    return [
      ({ context }: any) => {
        if (this.#level > 0 || context.n % 11 === 0) throw new Error(`thrown by ${context.name}`);
      },
      ({ self }: any) => self.send({ type: 'note' }),
      ({ context }: any) => ifActive(context.refs[0])?.send(event),
      ({ context, self }: any) => context.n % 11 === 0 && self.stop(),
      ({ self, system }: any) => {
        const counter = system.get('counter');
        // The callback subscribes only after the first step has been committed.
        if (this.#outside.hasStarted) counter?.send(event);
        actions.push(`${self.getSnapshot().context.n} ${counter?.getSnapshot().context}`);
      },
    ];
  }

  /** Includes a child machine if this machine's level is below `levels`. */
  #actors(levels: number): Record<string, unknown> {
    const x = this.#x;
    const { pending } = this.#outside;
    const child = () => new Generator(x, this.#random, this.#outside, this.#level + 1).machine();
    return {
      promise: x.fromPromise(({ input, signal }: any) => {
        signal.addEventListener('abort', () => pending.delete(input.name));
        return new Promise((resolve, reject) => {
          pending.set(input.name, (isSuccess) => {
            pending.delete(input.name);
            (isSuccess ? resolve : reject)(input.name);
          });
        });
      }),
      callback: x.fromCallback(({ input, sendBack }: any) => {
        pending.set(input.name, (isA) => sendBack({ type: isA ? 'a' : 'note' }));
        return () => pending.delete(input.name);
      }),
      observable: x.fromObservable(({ input }: any) => ({
        subscribe: (observer: any) => {
          pending.set(input.name, (isNext) => {
            if (!isNext) pending.delete(input.name);
            return isNext ? observer.next(input.name) : observer.complete();
          });
          return { unsubscribe: () => pending.delete(input.name) };
        },
      })),
      events: x.fromEventObservable(({ input }: any) => ({
        subscribe: (observer: any) => {
          pending.set(input.name, (isNext) => {
            if (!isNext) pending.delete(input.name);
            return isNext ? observer.next({ type: 'b' }) : observer.complete();
          });
          return { unsubscribe: () => pending.delete(input.name) };
        },
      })),
      reducer: x.fromTransition((count: number) => count + 1, 0),
      ...(this.#level < levels && { child: child() }),
    };
  }

  /** New logic that captures a value of the transition that spawns it. */
  #closure(step: number): unknown {
    return this.#x.fromTransition((count: number) => count + step, 0);
  }

  #node(id: string, depth: number): Record<string, any> {
    const random = this.#random;
    const config: Record<string, any> = { id };
    this.#nodes.push({ id, config });
    if (depth > 0 && (depth + this.#level >= 3 || random.bernoulli(1, 2))) return config;
    const names = ['p', 'q', 'r'].slice(0, random.uniform(2, 3));
    config['states'] = Object.fromEntries(names.map((it) => [it, this.#node(id + it, depth + 1)]));
    if (random.bernoulli(1, 3)) return Object.assign(config, { type: 'parallel' });
    const extras = [{ type: 'history', history: random.pick(['deep', 'shallow']) }];
    const isFinishing = random.bernoulli(1, depth + this.#level === 0 ? 8 : 2);
    for (const extra of [
      ...(depth > 0 ? extras : []),
      ...(isFinishing ? [{ type: 'final' }] : []),
    ]) {
      config['states'][extra.type] = { id: id + extra.type, ...extra };
      this.#nodes.push({ id: id + extra.type, config: config['states'][extra.type] });
    }
    return Object.assign(config, { initial: 'p' });
  }

  #addBehavior({ id, config }: Node): void {
    const random = this.#random;
    if (config['type'] === 'history' || config['type'] === 'final') return;
    const events = EVENTS.filter(() => random.bernoulli(1, 2));
    config['on'] = Object.fromEntries(events.map((type) => [type, this.#transition()]));
    config['entry'] = this.#note();
    if (random.bernoulli(1, 3)) config['exit'] = this.#note();
    if (random.bernoulli(1, 3))
      config['after'] = { [random.pick([10, 25, 'dynamic'])]: this.#transition() };
    if (config['states'] && random.bernoulli(1, 2)) config['onDone'] = { actions: this.#note() };
    if (random.bernoulli(1, 4)) {
      config['always'] = {
        guard: ({ context }: any) => context.n % 5 === 0,
        actions: this.#note(),
      };
    }
    if (!random.bernoulli(1, 3)) return;
    const src = this.#source();
    const hold = this.#x.assign({ held: ({ event }: any) => event.snapshot });
    config['invoke'] = {
      ...{ id, src, input: this.#input(), onDone: this.#transition(), onError: this.#transition() },
      ...(random.bernoulli(1, 2) && { onSnapshot: { actions: [this.#note(), hold] } }),
    };
    if (src === 'child' || src === 'reducer') {
      config['on'][random.pick(EVENTS)] = { actions: this.#x.forwardTo(id) };
    }
  }

  #source(): string {
    const sources = ['promise', 'callback', 'observable', 'events', 'reducer'];
    return this.#random.pick(this.#level < 2 ? [...sources, 'child', 'child'] : sources);
  }

  /** Gives each actor a unique name, and a reference to its parent. */
  #input(): (args: any) => unknown {
    const label = this.#labels++;
    return ({ context, self }: any) => ({
      name: `${context.name}/${label}.${context.n}`,
      parent: self,
    });
  }

  #transition(): object {
    const random = this.#random;
    return {
      ...(random.bernoulli(3, 4) && { target: `#${random.pick(this.#nodes.slice(1)).id}` }),
      ...(random.bernoulli(1, 5) && { guard: ({ context }: any) => context.n % 2 === 0 }),
      reenter: random.bernoulli(1, 4),
      actions: [this.#note(), this.#action()],
    };
  }

  /** Records the order of actions in the context. */
  #note(): unknown {
    const label = this.#labels++;
    return this.#x.assign(({ context, event }: any) => ({
      n: context.n + 1,
      trail: [...context.trail.slice(-8), `${label} ${event.output ?? event.error ?? ''}`],
      when: new Date(context.when.getTime() + 1),
      seen: new Map(context.seen).set(label % 3, context.n),
      tags: new Set(context.tags).add(label % 4),
      total: context.total.plus(label),
      ...(label % 20 === 0 && {
        url: new URL(`${context.n}`, context.url ?? 'file:///'),
        error: Object.assign(new RangeError('kept'), { count: (context.error?.count ?? 0) + 1 }),
      }),
    }));
  }

  #action(): unknown {
    const x = this.#x;
    const random = this.#random;
    const event = { type: random.pick(EVENTS) };
    const note = { type: 'note' };
    const [src, input, label] = [this.#source(), this.#input(), this.#labels++];
    const isActive = (ref: any) => ref?.getSnapshot().status === 'active';
    const enqueued = (collect: (args: any) => void) => x.enqueueActions(collect);
    const spawning = (logicOf: (context: any) => unknown) =>
      x.assign((args: any) => {
        const { refs } = args.context;
        if (refs.length > 2) return {};
        return { refs: [...refs, args.spawn(logicOf(args.context), { input: input(args) })] };
      });
    return random.pick(
      [
        x.raise(note),
        ...this.#plainActions(event),
        x.raise(event, { delay: random.pick([0, 15, 40]) }),
        [x.cancel('later'), x.raise(event, { id: 'later', delay: 20 })],
        x.cancel('later'),
        x.emit(({ context }: any) => ({ type: 'emitted', n: context.n })),
        ({ context }: any) => this.#outside.actions.push(`${context.name} ${label} ${context.n}`),
        this.#level > 0 ? x.sendParent(note) : x.raise(note),
        enqueued(
          ({ context, enqueue }) =>
            context.parent && enqueue.sendTo(context.parent, note, { delay: 7 }),
        ),
        spawning(() => src),
        spawning(() => this.#unnamed[src] ?? this.#unnamed['reducer']),
        spawning(({ n }) => this.#closure(n)),
        enqueued(({ context, enqueue, system }) => {
          if (system.get('steps')) enqueue.sendTo(system.get('steps'), event);
          else enqueue.spawnChild(this.#closure(context.n), { id: 'steps', systemId: 'steps' });
        }),
        enqueued(
          ({ context, enqueue }) =>
            isActive(context.refs[0]) && enqueue.sendTo(context.refs[0], event),
        ),
        enqueued(({ context, enqueue }) => {
          if (context.refs[0]) enqueue.stopChild(context.refs[0]);
          if (label % 2 === 0) enqueue.assign({ refs: context.refs.slice(1) });
        }),
        enqueued(({ system, enqueue }) => {
          if (system.get('tally')) enqueue.sendTo(system.get('tally'), event);
          else enqueue.spawnChild('reducer', { id: 'tally', systemId: 'tally' });
        }),
      ].map((it) =>
        Array.isArray(it) ? enqueued(({ enqueue }) => it.forEach((a) => void enqueue(a))) : it,
      ),
    );
  }
}
