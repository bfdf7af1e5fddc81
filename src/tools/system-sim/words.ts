/** Describes the states, events and steps of a user's machines, with the user's own names. */

import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import { durationText } from '../../runtime/chart-model/labels.js';
import { builtInText } from '../../runtime/trace/readable-copy.js';
import type { Snapshot } from '../../runtime/xstate/internals.js';
import { leavesOf } from '../../runtime/xstate/snapshots.js';
import {
  type Child,
  childTableOf,
  destinationOf,
  FOR_CHILD,
  isChildRef,
  ROOT,
} from '../../services/system/child-table.js';
import { CREATION } from '../../services/system/instance.js';
import { isReplyAddress } from '../../services/system/messaging/addresses.js';
import { decodeMessage, type SystemMessage } from '../../services/system/messaging/messages.js';
import { nameOfPeer, senderIfAny } from '../../services/system/messaging/peers.js';
import { childPathOf } from '../../services/system/step-details.js';
import { scopeOf } from '../../services/system/stepping/child-registry.js';
import type { Effect } from '../../services/system/stepping/stepper.js';
import type { Invoke } from '../../services/system/storage/records.js';
import { childrenIn, isMachineSnapshot } from './child-copies.js';

/** Deeper parts of a value are left out, which also ends cycles. */
const DEPTH_MAX = 5;
/** A longer value loses its middle. */
const VALUE_CHARS_MAX = 100;
/** The description of a state lists at most this many children. */
const CHILDREN_SHOWN = 8;

export function valueText(value: unknown): string {
  const text = fullText(value, DEPTH_MAX);
  const half = VALUE_CHARS_MAX / 2;
  return text.length > VALUE_CHARS_MAX ? `${text.slice(0, half)}…${text.slice(-half)}` : text;
}

export function fullText(value: unknown, depth = DEPTH_MAX): string {
  if (typeof value === 'string') {
    return /^\p{L}[\p{L}\d_.-]*$/u.test(value) ? value : JSON.stringify(value);
  }
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  if (value instanceof Error) return JSON.stringify(value.message);
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (isChildRef(value)) return `the child ${value.id}`;
  if (depth === 0) return '…';
  const inner = (part: unknown): string => fullText(part, depth - 1);
  if (Array.isArray(value) || value instanceof Set) return `[${[...value].map(inner).join(', ')}]`;
  if ('toJSON' in value && typeof value.toJSON === 'function') return inner(value.toJSON());
  const entries = value instanceof Map ? [...value] : Object.entries(value);
  const fields = entries.map(([key, part]) => `${String(key)}: ${inner(part)}`);
  return nameOfPeer(value) ?? builtInText(value) ?? `{${fields.join(', ')}}`;
}

function fieldList(fields: object): string {
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  return given.map(([name, value]) => `${name} ${valueText(value)}`).join(', ');
}

function fieldsText(fields: object): string {
  const text = fieldList(fields);
  return text && `(${text})`;
}

/** Replaces the types that XState generates with the words of the machine's source. */
export function eventName(type: string): string {
  const [, delay] = /^xstate\.after\.(\d+(?:\.\d+)?(?=\.)|[^.]+)/.exec(type) ?? [];
  if (delay !== undefined) return `after ${delay}`;
  if (type.startsWith('xstate.done.')) return 'onDone';
  if (type.startsWith('xstate.snapshot.')) return 'onSnapshot';
  return type.startsWith('xstate.error.') ? 'onError' : type;
}

export function eventText({ type, ...fields }: AnyEventObject): string {
  if (type === FOR_CHILD) return `${eventText(fields['event'])} for ${valueText(fields['to'])}`;
  if (type.startsWith('xstate.')) delete fields['actorId'];
  if (type.startsWith('xstate.snapshot.')) fields['snapshot'] = fields['snapshot']?.context;
  return eventName(type) + fieldsText(fields);
}

export function messageText(payload: Uint8Array): string {
  return eventText((decodeMessage(payload) as SystemMessage).event);
}

export function invokeText({ id, src, input }: Invoke): string {
  const fields = input?.constructor === Object ? input : { input };
  return (src.startsWith('xstate.') ? id : src) + fieldsText(fields);
}

export function statesOf({ value }: AnyMachineSnapshot): string {
  return leavesOf(value).join(' + ');
}

/** The active states and the context, and the same for the children. */
export function stateText(snapshot: AnyMachineSnapshot): string {
  const own = `${statesOf(snapshot)} ${fieldsText(snapshot.context)}`.trim() || 'active';
  return own + childrenText(snapshot);
}

function childrenText(root: AnyMachineSnapshot): string {
  const children = childrenIn(root).filter(({ kind }) => kind !== 'job');
  const texts = children.slice(0, CHILDREN_SHOWN).map((child) => {
    return `; ${childName(root, child)}: ${stateText(asMachine(child.snapshot))}`;
  });
  const more = children.length - texts.length;
  return texts.join('') + (more > 0 ? `; more children: ${more}` : '');
}

/** The address of the actor and the path of the child, as in `order#A/payment`. */
function childName(
  root: AnyMachineSnapshot,
  { ref }: Child,
  children = childTableOf(root)?.byNumber,
): string {
  return `${ref.$peer}/${childPathOf(root.machine, children, ref.$child)}`;
}

/** Describes a reducer as a machine without states. Its context may be any value. */
function asMachine(snapshot: Snapshot): AnyMachineSnapshot {
  if (isMachineSnapshot(snapshot)) return snapshot;
  const { context } = snapshot as Partial<AnyMachineSnapshot>;
  return { value: {}, context: context?.constructor === Object ? context : { context } } as never;
}

/** The words after a verb such as "starts". They are empty without states and without a context. */
export function statePhrase(snapshot: AnyMachineSnapshot): string {
  if (statesOf(snapshot) !== '') return `as ${stateText(snapshot)}`;
  const fields = fieldList(snapshot.context);
  return (fields && `with ${fields}`) + childrenText(snapshot);
}

/** Says what the actor handles. `delay` is empty, or says when a late message was sent. */
export function causeText(event: AnyEventObject, delay = ''): string {
  const from = senderIfAny(event);
  if (event.type.startsWith('xstate.after.')) return `times out (${eventName(event.type)})`;
  return `gets ${eventText(event)}${from === undefined ? '' : ` from ${from}`}${delay}`;
}

/** Describes a step without its actor's name: the cause, the changes and the effects. */
export function stepText(step: Observation, delay = ''): string {
  const before = step.before as AnyMachineSnapshot | undefined;
  const after = step.after as AnyMachineSnapshot;
  const effects = step.effects as readonly Effect[];
  if (before === undefined) {
    const verb = step.event === CREATION ? 'is created' : step.now > 0 ? 'restarts' : 'starts';
    return [withPhrase(verb, after), ...effectTexts(effects, after)].join('; ');
  }
  const passed = effects.flatMap((it) => (it.type === 'microstep' ? [it.snapshot] : []));
  const results = [
    pathText([before, ...passed]),
    changesOf(before.context, after.context).join(', '),
    ...childChangesOf(before, after, effects),
    ...effectTexts(effects, after),
  ];
  const text = results.filter(Boolean).join('; ') || noChangeText(before, step.event, effects);
  return `${causeText(step.event, outcomeReceiverText(before, step.event) + delay)}: ${text}`;
}

/** Children of one machine get outcomes that look alike, so the story names the child. */
function outcomeReceiverText(root: AnyMachineSnapshot, event: AnyEventObject): string {
  const { to, isOutcome } = destinationOf(event) ?? {};
  const children = childTableOf(root)?.byNumber;
  const job = isOutcome && typeof to === 'number' ? children?.get(to) : undefined;
  const path = childPathOf(root.machine, children, job?.parent);
  return path === undefined ? '' : ` for the child ${path}`;
}

function withPhrase(verb: string, snapshot: AnyMachineSnapshot): string {
  const phrase = statePhrase(snapshot);
  const hasOwnState = statesOf(snapshot) + fieldList(snapshot.context) !== '';
  return hasOwnState ? `${verb} ${phrase}` : verb + phrase;
}

/** Says why the root, or the child for which the input is meant, has not changed. */
function noChangeText(
  root: AnyMachineSnapshot,
  input: AnyEventObject,
  effects: readonly Effect[],
): string {
  const { to = ROOT, event = input } = destinationOf(input) ?? {};
  const child = machineAt(root, typeof to === 'number' ? to : to.$child);
  const receiver = child === undefined ? root : asMachine(child.snapshot);
  const isGuarded = receiver._nodes?.some((state) => state.transitions.has(event.type));
  const reason = isGuarded ? 'no guard passes' : 'ignored';
  const states = statesOf(receiver);
  const text = effects.some((it) => 'transitions' in it) ? 'no change' : reason;
  return `${child ? `${childName(root, child)}: ` : ''}${text}${states && ` in ${states}`}`;
}

/** Returns the child with this number, or the parent of a job. Undefined stands for the root. */
function machineAt(root: AnyMachineSnapshot, number = ROOT): Child | undefined {
  const child = childTableOf(root)?.byNumber.get(number);
  return child?.kind === 'job' ? machineAt(root, child.parent) : child;
}

/** Describes each child that a step has changed, as in `order#A/payment: waiting → charging`. */
export function childChangesOf(
  before: AnyMachineSnapshot,
  after: AnyMachineSnapshot,
  effects: readonly Effect[],
): string[] {
  const steps = effects.filter((it) => it.type === 'childMicrostep');
  const stepsOf = Map.groupBy(steps, ({ child }) => child.ref.$child);
  const all = [...steps.map(({ child }) => child), ...childrenIn(before)];
  const children = new Map(all.map((it) => [it.ref.$child, it]));
  return [...children].flatMap(([number, child]) => {
    const [old, kept] = [before, after].map((it) => childTableOf(it)?.byNumber.get(number));
    const { phase, snapshot: last } = kept ?? scopeOf(child.ref)?.dropped ?? child;
    if (child.kind === 'job' || old?.phase === 'stopped') return [];
    const passed = stepsOf.get(number) ?? [];
    const snapshots = [...(old ? [old] : []), ...passed].map((it) => asMachine(it.snapshot));
    const first = snapshots[0] as AnyMachineSnapshot;
    const end = last.status === 'error' ? `throws ${valueText(last.error)}` : 'stops';
    const parts = [
      old === undefined && withPhrase('starts', first),
      pathText(snapshots),
      ...changesOf(first.context, asMachine(last).context),
      phase === 'stopped' && last.status !== 'done' && end,
    ].filter(Boolean);
    return parts.length > 0 ? `${childName(after, child, children)}: ${parts.join(', ')}` : [];
  });
}

/** Names the states that a step passes through, without the parallel regions that do not change. */
function pathText(snapshots: readonly AnyMachineSnapshot[]): string {
  const leaves = snapshots.map(({ value }) => leavesOf(value));
  const paths: string[][] = [];
  for (const [at, after] of leaves.entries()) {
    const before = leaves[at - 1] ?? after;
    const left = before.filter((it) => !after.includes(it)).join(' + ');
    const entered = after.filter((it) => !before.includes(it)).join(' + ');
    if (left === '') continue;
    const path = paths.find((it) => it.at(-1) === left);
    if (path === undefined) paths.push([left, entered]);
    else path.push(entered);
  }
  return paths.map((path) => path.join(' → ')).join(', ');
}

/** A field that is too long to show is replaced by its changed parts. */
export function changesOf(before: unknown, after: object, path: readonly string[] = []): string[] {
  return Object.keys({ ...Object(before), ...after }).flatMap((key) => {
    const [old, value] = [before, after].map((it) => Object(it)[key]);
    const text = fullText(value, DEPTH_MAX);
    if (text === fullText(old, DEPTH_MAX)) return [];
    const isLong = text.length > VALUE_CHARS_MAX / 2 && path.length < DEPTH_MAX;
    const isRecord = [old, value].every((it) => it?.constructor === Object);
    if (isLong && isRecord) return changesOf(old, value, [...path, key]);
    return [`${[...path, key].join('.')} = ${valueText(value)}`];
  });
}

function effectTexts(effects: readonly Effect[], after: AnyMachineSnapshot): string[] {
  const texts: string[] = [];
  for (const effect of effects) {
    if (effect.type === 'send') {
      const verb = isReplyAddress(effect.to) ? 'replies' : 'sends';
      const start = `${verb} ${eventText(effect.event)} to `;
      texts.push(
        texts.at(-1)?.startsWith(start) ? `${texts.pop()}, ${effect.to}` : start + effect.to,
      );
    } else if (effect.type === 'setTimer' && effect.timer.to !== undefined) {
      const { event, to } = effect.timer;
      texts.push(`will send ${eventText(event)} to ${to} in ${durationText(effect.micros / 1000)}`);
    } else if (effect.type === 'setTimer' && effect.timer.attempt === 'next') {
      texts.push(`will try again in ${durationText(effect.micros / 1000)}`);
    } else if (effect.type === 'sendToInvoke') {
      texts.push(`sends ${eventText(effect.event)} to the invoke ${effect.invoke.id}`);
    } else if (effect.type === 'emit') texts.push(`emits ${eventText(effect.event)}`);
    else if (effect.type === 'invoke') {
      const parent = machineAt(after, effect.invoke.child);
      const subject = parent ? `${childName(after, parent)} ` : '';
      texts.push(`${subject}invokes ${invokeText(effect.invoke)}`);
    }
  }
  return texts;
}
