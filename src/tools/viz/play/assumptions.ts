/** Overrides XState's selection of transitions, so that the user can take any arrow. */
import type { AnyMachineSnapshot, AnyStateNode, AnyTransitionDefinition } from 'xstate';
import { isWithin, pathOf } from '../../../runtime/chart-model/paths.js';
import { matches } from '../../charts/overview.js';
import { transitionsOf } from './transitions.js';

/** The overrides of one step, or of the start. */
export interface Overrides {
  /** The keys of transitions that are taken once, whatever the guards return. */
  readonly assume?: readonly string[];
  /** The groups that are not taken. An eventless one stays blocked while its state is active. */
  readonly skip?: readonly string[];
}

interface GuardArguments {
  readonly event: { readonly type: string };
}

/** Names the transitions of one state for one event. The name survives the edit of a delay. */
export function groupOf(address: string, { source, eventType }: AnyTransitionDefinition): string {
  return `${address} ${pathOf(source.path)} ${eventType.replace(/after\.\d+/, 'after')}`;
}

export function keyOf(address: string, transition: AnyTransitionDefinition): string {
  const group = groupOf(address, transition);
  const all = transitionsOf(transition.source).filter((it) => groupOf(address, it) === group);
  return `${group} ${all.indexOf(transition)}`;
}

/** Returns a guard in the form of XState's built-in guards, which get the snapshot. */
export function wrapGuard(
  guard: unknown,
  decide: (evaluate: () => boolean, snapshot: AnyMachineSnapshot, given: GuardArguments) => boolean,
): never {
  const check = (snapshot: AnyMachineSnapshot, given: GuardArguments): boolean =>
    decide(() => guard === undefined || resultOf(guard, snapshot, given), snapshot, given);
  // `samplePayload` finds the user's code in the field `original`.
  return Object.assign(() => false, { check, original: guard }) as never;
}

/** Evaluates a guard as XState does, and returns its value unchanged, which may be a stand-in. */
function resultOf(guard: unknown, snapshot: AnyMachineSnapshot, given: GuardArguments): boolean {
  const isInline = typeof guard === 'function';
  const { type = guard, params } = Object(isInline ? {} : guard);
  const code = isInline ? guard : snapshot.machine.implementations.guards[type];
  if (typeof code !== 'function') return resultOf(code, snapshot, given);
  if ('check' in code) return Object(code).check(snapshot, given, code);
  return code(given, typeof params === 'function' ? params(given) : params);
}

export class Assumptions {
  /** True if an override has applied to the current step. */
  hasApplied = false;
  readonly #skipped = new Set<string>();
  readonly #transitions = new Map<string, AnyTransitionDefinition>();
  #pending = new Set<string>();

  begin({ assume = [], skip = [] }: Overrides): void {
    this.hasApplied = false;
    this.#pending = new Set(assume);
    for (const group of skip) this.skip(group);
  }

  skip(group: string): void {
    this.#skipped.add(group);
  }

  /** `eventless` has the groups of eventless transitions whose states are still active. */
  end(eventless: readonly string[]): void {
    this.#pending.clear();
    for (const group of this.#skipped) if (!eventless.includes(group)) this.#skipped.delete(group);
  }

  transitionOf(key = ''): AnyTransitionDefinition | undefined {
    return this.#transitions.get(key);
  }

  noteTaken(address: string, transition: AnyTransitionDefinition): void {
    if (!this.#pending.delete(keyOf(address, transition))) return;
    this.hasApplied = true;
    this.#skipped.delete(groupOf(address, transition));
  }

  /** Replaces the transition's guard. A guard that throws is reported, and counts as false. */
  control(address: string, own: AnyTransitionDefinition, onError: (error: unknown) => void): void {
    this.#transitions.set(keyOf(address, own), own);
    own.guard = wrapGuard(own.guard, (evaluate, { _nodes: active }, { event }) => {
      const type = own.eventType === '' ? undefined : event.type;
      const wanted = [...this.#pending]
        .flatMap((key) => this.#transitions.get(key) ?? [])
        .filter((it) => active.includes(it.source) && matches(it.eventType || undefined, type));
      if (wanted.includes(own)) return true;
      if (wanted.some((it) => !areIndependent(it, own))) return false;
      const isSkipped = this.#skipped.has(groupOf(address, own));
      this.hasApplied ||= isSkipped;
      try {
        return !isSkipped && evaluate();
      } catch (error) {
        onError(error);
        return false;
      }
    });
  }
}

/** True if two transitions of active states stay inside different parallel regions. */
function areIndependent(a: AnyTransitionDefinition, b: AnyTransitionDefinition): boolean {
  const staysApart = ({ source, target = [] }: AnyTransitionDefinition, other: AnyStateNode) => {
    const depth = source.path.findIndex((key, at) => key !== other.path[at]);
    const region = pathOf(source.path.slice(0, depth + 1));
    return depth >= 0 && target.every((it) => isWithin(pathOf(it.path), region));
  };
  return staysApart(a, b.source) && staysApart(b, a.source);
}
