/**
 * The releases of a generated application. A release is a list of parts, so that a random edit and
 * the shrinker treat all features alike. Its machine logs what it does in its context.
 */
import type { AnyStateMachine, StateValue } from 'xstate';
import { instanceRef, type Migrate } from '../../../../src/entry/durable.js';
import type { Prng } from '../../../../src/runtime/random/prng.js';
import { type Untyped, untyped } from '../fixtures.js';
import { editTimers, firstTimers, hidesIdentity, type TimerPart } from './timer-edits.js';

const { and, assign, createMachine, enqueueActions, fromCallback, sendParent, sendTo } = untyped;

/** `state` is a path. The empty path is the root, and `child` is an invoked child machine. */
export type Part = { readonly state: string; readonly name: string } & (
  | { readonly kind: 'state' }
  /**
   * A handler accepts the events whose id is a multiple of `divisor`: 1 needs no guard, 2 has an
   * inline guard, and all others share a named guard. An empty handler has no action.
   */
  | { readonly kind: 'handler'; readonly divisor: number; readonly isEmpty: boolean }
  | TimerPart
  | { readonly kind: 'invoke'; readonly id: string }
);

export interface Release {
  readonly version: number;
  /** The versions that its `migrate` accepts. */
  readonly migrates: 'none' | 'earlier' | 'all';
  readonly parts: readonly Part[];
  // The remaining fields change no behavior.
  /** The form of the named guards. By default, the divisor is in their `params`. */
  readonly guards?: (typeof GUARD_STYLES)[number];
  /** Its functions and classes have other names. */
  readonly isMinified?: boolean;
  /** The state `side` has an explicit `id`. */
  readonly hasStateId?: boolean;
}

/** An item of `context.log`. `release` is the position of the release that has taken the step. */
export type LogEntry = { readonly atMs: number; readonly release: number } & (
  | { readonly type: 'entered' | 'migrated'; readonly state: string }
  | { readonly type: 'fired'; readonly state: string; readonly name: string }
  | { readonly type: 'handled'; readonly state: string; readonly id: number }
  | ({ readonly type: 'sent' } & SentEvent)
);

export interface SentEvent {
  readonly id: number;
  readonly name: string;
  /** The id of an instance, `self` or `child`. */
  readonly to: string;
  readonly delayMs: number | undefined;
}

export const EVENTS = ['p', 'q'];
export const DELAYS_MS = [700, 2_500, 6_000, 11_000];
export const MAIN_STATES = ['a', 'b', 'c'];
/** Every release has these states. `main` and `side` are parallel regions. */
const FIXED_STATES = ['', 'main', 'main.a', 'side', 'child'];
const OPTIONAL_STATES = ['main.b', 'main.c', 'main.a.x', 'extra'];
const FIRST_PARTS = 4;
const INLINE_GAP_MS = 1_300;
const GUARD_STYLES = ['computed', 'instance', 'combined'] as const;

/** The edits of a history, by its focus. A few edits of one kind meet more often than many. */
const EDITS = {
  general: 'add add add remove remove delay delay version return back',
  renames: 'rename rename rename add version return',
  guards: 'guard guard guard override add return',
  builds: 'rebuild rebuild guard guard rewrite',
  numbers: 'renumber renumber id rebuild condition',
  moves: 'move move shift shift swap restyle id',
  timers: 'insert insert drop drop move renumber restyle hoist return version',
  details: 'condition params swap swap move renumber insert drop return',
  service: 'handler handler handler remove rename version',
};

export type Focus = keyof typeof EDITS;
export const FOCUSES = Object.keys(EDITS) as readonly Focus[];

const TIMER_EDITS = 'insert drop move shift swap renumber restyle hoist condition params'.split(
  ' ',
);

export function isAboutTimers(focus: Focus): boolean {
  return ['numbers', 'moves', 'timers', 'details'].includes(focus);
}

export function pick<T>(random: Prng, items: readonly T[]): T {
  return items[random.below(items.length)] as T;
}

export function statesOf({ parts }: Release): readonly string[] {
  return [...FIXED_STATES, ...parts.filter((it) => it.kind === 'state').map((it) => it.state)];
}

/** Names a part in all releases, whatever its numbers and guards. */
export function keyOfPart({ kind, state, name }: Part): string {
  return `${kind} '${state}' ${name}`.trimEnd();
}

/** The parts of one kind in the states that the release has. */
export function partsOf<Kind extends Part['kind']>(release: Release, kind: Kind) {
  const states = statesOf(release);
  return release.parts.filter((it): it is Extract<Part, { kind: Kind }> => {
    return it.kind === kind && states.includes(it.state);
  });
}

export function generateReleases(random: Prng, count: number, focus: Focus): readonly Release[] {
  let release = firstRelease(random, focus);
  for (let left = isAboutTimers(focus) ? 0 : FIRST_PARTS; left > 0; left--)
    release = withNewPart(random, release);
  const all = [release];
  while (all.length < count) {
    const edit = (last: Release) =>
      edited(random, pick(random, EDITS[focus].split(' ')), all, last);
    const once = edit(all.at(-1) as Release);
    const next = random.bernoulli(1, 2) ? once : edit(once);
    if (!isAboutTimers(focus) || !hidesIdentity([...all, next].map(timersOf))) all.push(next);
  }
  return all;
}

/** It has the parts that the edits of the focus need. */
function firstRelease(random: Prng, focus: Focus): Release {
  const release = (parts: readonly Part[]): Release => ({ version: 1, migrates: 'none', parts });
  const handlersIn = (state: string) => EVENTS.map((name) => handlerOf(random, state, name));
  if (isAboutTimers(focus))
    return release(firstTimers(random, focus === 'details' ? 'plain' : undefined));
  if (focus === 'builds') {
    const parts = handlersIn('main').map((it) => ({ ...it, divisor: 3 }));
    return { ...release(parts), guards: pick(random, GUARD_STYLES) };
  }
  if (focus === 'guards') return release(handlersIn('main'));
  if (focus !== 'renames') return release(inlineTimers(random));
  const state: Part = { kind: 'state', state: 'main.b', name: '' };
  return { ...release([state, ...handlersIn('main.b')]), migrates: 'all' };
}

function edited(random: Prng, edit: string, all: readonly Release[], last: Release): Release {
  if (edit === 'add') return withNewPart(random, last);
  if (edit === 'handler') return withNewPart(random, last, edit);
  if (edit === 'rename') return { ...last, parts: last.parts.map(withOtherState) };
  if (TIMER_EDITS.includes(edit)) {
    const used = [...all, last].flatMap(timersOf);
    return { ...last, parts: editTimers(random, edit, timersOf(last), used) };
  }
  if (edit === 'rebuild') return { ...last, isMinified: !last.isMinified };
  if (edit === 'rewrite') return { ...last, guards: pick(random, GUARD_STYLES) };
  if (edit === 'id') return { ...last, hasStateId: !last.hasStateId };
  if (edit === 'guard') {
    const parts = last.parts.map((it) => {
      return it.kind === 'handler' ? { ...it, divisor: pick(random, [1, 2, 3, 5]) } : it;
    });
    return { ...last, parts };
  }
  if (edit === 'override') {
    return withToggled(last, {
      ...handlerOf(random, 'main.a', pick(random, EVENTS)),
      isEmpty: true,
    });
  }
  if (edit === 'delay') return { ...last, parts: withOtherDelays(random, last.parts) };
  if (edit === 'return') return pick(random, all);
  if (edit === 'back') return { ...last, migrates: 'all' };
  if (edit === 'version') {
    const version = 1 + Math.max(last.version, ...all.map((it) => it.version));
    return { ...last, version, migrates: random.bernoulli(3, 4) ? 'earlier' : 'none' };
  }
  const removable = last.parts.filter((it) => !isInline(it));
  const removed = removable.length > 0 ? pick(random, removable) : undefined;
  return { ...last, parts: last.parts.filter((it) => it !== removed) };
}

/** Exchanges the names of two states. */
function withOtherState(part: Part): Part {
  return { ...part, state: { 'main.b': 'main.c', 'main.c': 'main.b' }[part.state] ?? part.state };
}

/** Removes the part with this key, or adds the part if there is none. */
function withToggled(release: Release, part: Part): Release {
  const others = release.parts.filter((it) => keyOfPart(it) !== keyOfPart(part));
  return { ...release, parts: others.length < release.parts.length ? others : [...others, part] };
}

function handlerOf(random: Prng, state: string, name: string) {
  const divisor = random.bernoulli(1, 4) ? 2 : 1;
  return { kind: 'handler', state, name, divisor, isEmpty: false } as const;
}

function isInline(part: Part): boolean {
  return part.kind === 'timer' && part.style === 'inline';
}

/** The edits keep the order of these timers, because that order is their only identity. */
function inlineTimers(random: Prng): readonly Part[] {
  if (random.bernoulli(1, 2)) return [];
  const timer = { kind: 'timer', state: 'side', style: 'inline' } as const;
  return [
    { ...timer, name: 'first', ms: 1_100 },
    { ...timer, name: 'second', ms: 1_100 + 10 * INLINE_GAP_MS },
  ];
}

function withOtherDelays(random: Prng, parts: readonly Part[]): readonly Part[] {
  const firstMs = pick(random, DELAYS_MS) + 400;
  const secondMs = firstMs + INLINE_GAP_MS * pick(random, [1, 10]);
  return parts.map((it) => {
    if (it.kind !== 'timer') return it;
    if (isInline(it)) return { ...it, ms: it.name === 'first' ? firstMs : secondMs };
    return random.bernoulli(1, 3) ? it : { ...it, ms: pick(random, DELAYS_MS) };
  });
}

/** A part replaces an earlier one with the same key, which adds or removes a guard. */
function withNewPart(
  random: Prng,
  release: Release,
  kind = pick(random, 'state handler handler handler timer timer invoke'.split(' ')),
): Release {
  const state = pick(random, statesOf(release));
  let part: Part;
  if (kind === 'state') part = { kind, state: pick(random, OPTIONAL_STATES), name: '' };
  else if (kind === 'handler') part = handlerOf(random, state, pick(random, EVENTS));
  else if (kind === 'timer') {
    const name = pick(random, ['plain', 'other', 'leaves', 'named'] as const);
    const style = name === 'other' ? 'plain' : name;
    part = { kind, state, name, style, ms: pick(random, DELAYS_MS) };
  } else {
    const name = pick(random, ['price', 'stock']);
    const region = pick(random, ['main', 'main.a', 'side']);
    const id = random.bernoulli(1, 2) && region !== 'main.a' ? 'feed' : `${name} ${region}`;
    part = { kind: 'invoke', state: region, name, id };
  }
  const others = release.parts.filter((it) => keyOfPart(it) !== keyOfPart(part));
  return { ...release, parts: [...others, part] };
}

/** The timers that the machine has. A state can have only one timer with each number. */
export function timersOf(release: Release) {
  return partsOf(release, 'timer').filter((timer, at, all) => {
    const isSame = (it: typeof timer): boolean => it.state === timer.state && it.ms === timer.ms;
    return all.findIndex(isSame) === at;
  });
}

/** Equal for two releases that differ at most in guards, action names and named delays. */
export function outlineOf(release: Release): string {
  const parts = [
    ...statesOf(release),
    ...partsOf(release, 'handler').map(keyOfPart),
    ...partsOf(release, 'invoke').map(({ state, id, name }) => [state, id, name]),
    ...timersOf(release).map(({ state, style, ms }) => [state, style === 'named' || ms]),
  ];
  return String([release.version, release.migrates === 'none', parts.map(String).sort()]);
}

/** The paths of the active states, with the root. */
export function activeStatesOf(value: StateValue, path = ''): readonly string[] {
  const entries = typeof value === 'string' ? [[value, {}] as const] : Object.entries(value);
  const inner = entries.flatMap(([name, it]) => {
    return activeStatesOf(it ?? {}, path === '' ? name : `${path}.${name}`);
  });
  return [path, ...inner];
}

export interface Build {
  readonly release: Release;
  readonly position: number;
  /** Handlers and timers also run a plain action, so that their steps take a lock. */
  readonly hasPlainActions: boolean;
  nowMs(): number;
}

export function machineOfRelease(build: Build): AnyStateMachine {
  const { release } = build;
  const main = stateConfig(build, 'main');
  main.on.go = Object.keys(main.states).map((name) => {
    return { guard: ({ event }: Untyped) => event.to === name, target: `.${name}` };
  });
  const root = stateConfig(build, '');
  const config = {
    ...root,
    id: 'm',
    type: 'parallel',
    initial: undefined,
    version: String(release.version),
    context: { log: [] },
    invoke: { id: 'child', src: 'child' },
    states: { ...root.states, main },
    on: { ...root.on, log: { actions: append(({ entry }) => entry) }, emit: emitting(build) },
  };
  const child = createMachine(stateConfig(build, 'child'), implementationsOf(build));
  const actors = { child, price: fromCallback(() => {}), stock: fromCallback(() => {}) };
  return createMachine(config, { ...implementationsOf(build), actors });
}

export function migrateOfRelease({ release, position, nowMs }: Build): Migrate | undefined {
  if (release.migrates === 'none') return undefined;
  return ({ version, value, context }) => {
    if (release.migrates === 'earlier' && Number(version) > release.version) return undefined;
    const stored = activeStatesOf(value).find((it) => it.startsWith('main.')) as string;
    const state = statesOf(release).includes(stored) ? stored : 'main.a';
    const entry: LogEntry = { type: 'migrated', state, release: position, atMs: nowMs() };
    return { value: { main: state.slice('main.'.length) }, context: withEntry(context, entry) };
  };
}

function stateConfig(build: Build, state: string): Untyped {
  const { release, hasPlainActions } = build;
  const plain = hasPlainActions ? [() => {}] : [];
  const own = <P extends Part>(parts: readonly P[]) => parts.filter((it) => it.state === state);
  const on = own(partsOf(release, 'handler')).map(({ name, divisor, isEmpty }) => {
    const actions = [logging(build, state, ({ id }) => ({ type: 'handled', state, id })), ...plain];
    return [name, { actions: isEmpty ? [] : actions, guard: guardOf(release, divisor) }];
  });
  const timers = timersOf(release).filter((it) => (it.isInRoot ? '' : it.state) === state);
  const after = timers.map(({ state: owner, name, ms, style, hasGuard, hasParams }) => {
    const type = `${owner} ${name}`;
    const unique = hasParams ? { type, params: { ms } } : type;
    const guard = hasGuard && style === 'plain' ? () => true : undefined;
    const named = style === 'params' ? { type: 'fire', params: { name } } : unique;
    const action = style === 'inline' ? firing(build, owner, name) : named;
    const target = style === 'leaves' && state.startsWith('main.') ? '#m.main.a' : undefined;
    const transition = {
      guard,
      actions: [action, ...plain],
      target,
      reenter: target !== undefined,
    };
    return [style === 'named' ? `delay ${state.replaceAll('.', ' ')}` : ms, transition];
  });
  const children = statesOf(release).filter((it) => {
    return it !== '' && it !== 'child' && it.split('.').slice(0, -1).join('.') === state;
  });
  const states = children.map((it) => [it.split('.').at(-1), stateConfig(build, it)]);
  return {
    id: state === 'child' || (state === 'side' && release.hasStateId) ? state : undefined,
    entry: logging(build, state, () => ({ type: 'entered', state })),
    on: Object.fromEntries(on),
    after: Object.fromEntries(after),
    invoke: own(partsOf(release, 'invoke')).map(({ id, name }) => ({ id, src: name })),
    ...(states.length > 0 && { initial: states[0]?.[0], states: Object.fromEntries(states) }),
  };
}

function guardOf({ guards, isMinified }: Release, divisor: number): unknown {
  const built = <T>(code: T): T =>
    Object.defineProperty(code, 'name', { value: isMinified ? 'e' : 'original' });
  if (divisor === 1) return undefined;
  if (divisor === 2) return built(({ event }: Untyped) => event.id % 2 === 0);
  if (guards === 'computed')
    return { type: `isMultipleOf${divisor}`, params: built(() => ({ divisor })) };
  const params = Object.assign(guards === 'instance' ? new (built(class {}))() : {}, { divisor });
  const guard = { type: 'isMultiple', params };
  return guards === 'combined' ? and([built(() => true), guard]) : guard;
}

function implementationsOf(build: Build): object {
  const timers = timersOf(build.release);
  const actions = timers.map(({ state, name }) => [`${state} ${name}`, firing(build, state, name)]);
  const delays = timers
    .filter(({ style }) => style === 'named')
    .map(({ state, ms }) => [`delay ${state.replaceAll('.', ' ')}`, ms]);
  const isMultiple = ({ event }: Untyped, { divisor }: Untyped) => event.id % divisor === 0;
  const guards = { isMultiple, isMultipleOf3: isMultiple, isMultipleOf5: isMultiple };
  const fire = enqueueActions(({ enqueue }: Untyped, { name }: Untyped) => enqueue(`side ${name}`));
  actions.push(['fire', fire]);
  return { actions: Object.fromEntries(actions), delays: Object.fromEntries(delays), guards };
}

/** The machine of another service, which sends messages to `m` without having that machine. */
export const SERVICE = createMachine({
  on: {
    notify: {
      actions: sendTo(
        ({ event }: Untyped) => instanceRef('m', event.sent.to),
        ({ event }: Untyped) => ({ type: event.sent.name, id: event.sent.id }),
      ),
    },
  },
});

/** The event `emit` makes an instance send a delayed event or a message. */
function emitting(build: Build): object {
  const send = enqueueActions(({ event: { sent }, enqueue }: Untyped) => {
    const { id, name, to, delayMs } = sent as SentEvent;
    const options = delayMs === undefined ? {} : { delay: delayMs };
    if (to === 'self') enqueue.raise({ type: name, id }, options);
    else enqueue.sendTo(to === 'child' ? to : instanceRef('m', to), { type: name, id }, options);
  });
  return { actions: [logging(build, '', ({ sent }) => ({ type: 'sent', ...sent })), send] };
}

function firing(build: Build, state: string, name: string): unknown {
  return logging(build, state, () => ({ type: 'fired', state, name }));
}

/** The child machine logs in the context of its parent. */
function logging({ position, nowMs }: Build, state: string, fieldsOf: (event: Untyped) => object) {
  const entryOf = (event: Untyped) => ({ ...fieldsOf(event), release: position, atMs: nowMs() });
  if (state !== 'child') return append(entryOf);
  return sendParent(({ event }: Untyped) => ({ type: 'log', entry: entryOf(event) }));
}

function append(entryOf: (event: Untyped) => object): unknown {
  return assign(({ context, event }: Untyped) => withEntry(context, entryOf(event)));
}

function withEntry(context: Untyped, entry: object): object {
  return { log: [...context.log, entry] };
}
