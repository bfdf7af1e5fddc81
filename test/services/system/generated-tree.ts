// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/**
 * Generates a random machine with up to two levels of children. The same random numbers give the
 * same tree. Each machine takes a limited number of transitions, so every step ends.
 */
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import * as xstate from 'xstate';

const x: any = xstate;

export const TREE_EVENTS = ['a', 'b', 'c', 'd'];

export interface TreeParts {
  /** Returns an integer below `count`. */
  random(count: number): number;
  /** Promises, callbacks and observables by name. Each run gets a string as its input. */
  readonly jobs: Readonly<Record<string, AnyActorLogic>>;
  /** Receives a line for each plain action. */
  note(line: string): void;
  /** The levels of child machines. With 0, the root only spawns jobs. The default is 2. */
  readonly depth?: number;
  /** The transitions that a machine takes at most, by its level. */
  readonly stepsMax?: readonly number[];
  /** Further actions to choose from, such as a message to a peer. */
  readonly actions?: readonly unknown[];
}

export function generateTree(parts: TreeParts): AnyStateMachine {
  return new TreeGenerator(parts, 'm', 0).machine();
}

class TreeGenerator {
  readonly #parts: TreeParts;
  readonly #name: string;
  readonly #level: number;
  readonly #actors: Record<string, AnyActorLogic>;
  /** The logic to choose from. Child machines are listed several times. */
  readonly #sources: string[];
  readonly #hasOnlyJobs: boolean;
  #labels = 0;

  constructor(parts: TreeParts, name: string, level: number) {
    const { jobs, depth = 2 } = parts;
    this.#parts = parts;
    this.#name = name;
    this.#level = level;
    this.#hasOnlyJobs = depth === 0;
    this.#actors = { ...jobs };
    const machines = level < depth ? ['p', 'q'] : [];
    if (depth > 0)
      this.#actors['sum'] = x.fromTransition((n: number, e: any) => n + e.type.length, 0);
    for (const it of machines)
      this.#actors[it] = new TreeGenerator(parts, name + it, level + 1).machine();
    this.#sources = [...Object.keys(this.#actors), ...machines, ...machines, ...machines];
  }

  machine(): AnyStateMachine {
    const states: Record<string, any> = { end: { type: 'final' } };
    for (const key of ['s0', 's1', 's2']) states[key] = this.#state(key);
    if (this.#chance(2)) {
      const regions = { left: this.#region('left'), right: this.#region('right') };
      Object.assign(states['s1'], { type: 'parallel', states: regions });
    }
    const history = { type: 'history', history: this.#pick(['shallow', 'deep']) };
    const inner = this.#region('inner');
    Object.assign(states['s2'], { ...inner, states: { ...inner.states, history } });
    // A machine that invokes all of its logic counts as flat until its first spawn.
    const invoke = this.#sources.map((src) => ({ id: `unused ${src}`, src }));
    if (this.#hasOnlyJobs) states['unused'] = { invoke };
    const first = this.#chance(3) && this.#pick(this.#sources);
    const input = this.#label();
    const handlesErrors = this.#level === 0 || this.#chance(2);
    return x.setup({ actors: this.#actors }).createMachine({
      id: this.#name,
      initial: 's0',
      states,
      context: ({ spawn }: any) => ({ steps: 0, refs: first ? [spawn(first, { input })] : [] }),
      output: ({ context }: any) => context.steps,
      on: handlesErrors ? { 'xstate.error.actor.*': { actions: this.#note() } } : {},
    });
  }

  #state(key: string): object {
    const state: any = { entry: this.#actions(), exit: this.#actions(), on: {} };
    if (this.#chance(2)) state.after = { [1 + this.#parts.random(50)]: this.#transition() };
    const id = `i${key}`;
    if (!this.#chance(3)) {
      const src = this.#pick(this.#sources);
      state.invoke = { id, src, input: this.#label(), onDone: this.#transition() };
      if (this.#level === 0 || !this.#chance(4))
        state.invoke.onError = [this.#transition(), { actions: this.#note() }];
      if (this.#canSync(src) && this.#chance(3)) state.invoke.onSnapshot = this.#transition();
      if (this.#chance(2)) state.entry.push(x.sendTo(id, this.#event()));
      if (this.#chance(2)) state.exit.push(x.sendTo(id, this.#event()));
    }
    for (const type of TREE_EVENTS) {
      const forward = state.invoke && this.#chance(2) ? [x.forwardTo(id)] : [];
      if (!this.#chance(4)) state.on[type] = this.#transition(forward);
    }
    if (this.#level > 0 && this.#chance(8)) state.on.d = { actions: explode };
    return state;
  }

  #region(name: string): { initial: string; states: object } {
    const leaf = (key: string, other: string): object => ({
      entry: this.#note(),
      on: { [this.#pick(TREE_EVENTS)]: { ...this.#transition(), target: other } },
      ...(this.#chance(3) && {
        invoke: { id: name + key, src: this.#pick(this.#sources), input: this.#label() },
      }),
    });
    return { initial: 'one', states: { one: leaf('one', 'two'), two: leaf('two', 'one') } };
  }

  /** With `first`, the transition has no target, so the state's invoke is still there. */
  #transition(first: unknown[] = []): object {
    const { stepsMax = [80, 12, 5] } = this.#parts;
    const mayEnd = this.#chance(this.#level > 0 ? 4 : 60);
    const target = this.#pick(mayEnd ? ['end'] : ['s0', 's1', 's2', 's2.history']);
    return {
      guard: ({ context }: any) => context.steps < (stepsMax[this.#level] as number),
      target: first.length === 0 && this.#chance(2) ? target : undefined,
      actions: [
        x.assign({ steps: ({ context }: any) => context.steps + 1 }),
        ...first,
        ...this.#actions(),
      ],
    };
  }

  #actions(): unknown[] {
    const count = this.#parts.random(3);
    return [this.#note(), ...Array.from({ length: count }, () => this.#action()), this.#note()];
  }

  #action(): unknown {
    const event = this.#event();
    const id = this.#pick(['t0', 't1', undefined]);
    const timing = this.#chance(3) ? { delay: 1 + this.#parts.random(50), id } : undefined;
    const src = this.#pick(this.#sources);
    const input = this.#label();
    const at = this.#parts.random(3);
    const syncSnapshot = this.#canSync(src) && this.#chance(3);
    const systemId = `sys${at}`;
    const withRef = (self: unknown) => (this.#hasOnlyJobs ? event : { ...event, ref: self });
    const to = (find: (args: any) => unknown) =>
      x.enqueueActions((args: any) => {
        const target = find(args);
        if (target) args.enqueue.sendTo(target, withRef(args.self), timing);
      });
    const spawned = ({ context, spawn }: any) => [
      spawn(src, { input, syncSnapshot }),
      ...context.refs,
    ];
    const choices = [
      x.raise(event, timing),
      x.cancel(id ?? 't0'),
      to(({ self }) => self),
      to(({ context }) => context.refs[at]),
      to(({ context }) => context.refs[0]),
      to(({ event }) => event.ref),
      x.assign({ refs: (args: any) => spawned(args).slice(0, 3) }),
      x.enqueueActions(
        ({ enqueue, context }: any) => context.refs[at] && enqueue.stopChild(context.refs[at]),
      ),
      ({ context }: any) => context.refs[at]?.send(event),
      ({ self }: any) => self.send(event),
      ...(this.#parts.actions ?? []),
    ];
    const toParent = x.sendParent(({ self }: any) => withRef(self), timing);
    if (this.#level > 0) choices.push(toParent, toParent, toParent);
    if (this.#hasOnlyJobs) return this.#pick(choices);
    // A child with a `systemId` must not spawn the same name while it is being created.
    const named = this.#level > 0 ? 'sum' : src;
    const spawnOnce = ({ enqueue, system }: any) =>
      system.get(systemId) || enqueue.spawnChild(named, { id: systemId, systemId, input });
    choices.push(x.enqueueActions(spawnOnce), x.stopChild(systemId));
    return this.#pick([...choices, to(({ system }) => system.get(systemId))]);
  }

  /** Each engine numbers anonymous children in its own way. */
  #note(): (args: any) => void {
    const label = this.#label();
    return ({ self, event, context }) => {
      // After a restart, a stored copy of the root's `self` is another object.
      const isOwn = this.#level > 0 && event.ref === self;
      const type = event.type.replace(/x:\d+/, 'x');
      const data = [context.refs.indexOf(event.ref), isOwn, event.output, event.snapshot?.value];
      this.#parts.note(`${label} ${type} ${JSON.stringify(data)}`);
    };
  }

  /** A job reports its first snapshot in a later step, unlike under `createActor`. */
  #canSync(src: string): boolean {
    return !(src in this.#parts.jobs);
  }

  #event(): { type: string } {
    return { type: this.#pick(TREE_EVENTS) };
  }

  #label(): string {
    return `${this.#name}.${this.#labels++}`;
  }

  #chance(oneIn: number): boolean {
    return this.#parts.random(oneIn) === 0;
  }

  #pick<T>(choices: readonly T[]): T {
    return choices[this.#parts.random(choices.length)] as T;
  }
}

function explode(): never {
  throw new Error('boom');
}
