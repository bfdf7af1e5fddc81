/**
 * Encodes the view in a URL fragment: the position, the selection, the open tab and the part of a
 * story. These parameters follow those of the run and are meaningless without them.
 */
import type { Micros } from '../../../../actors/ports.js';

/** The URL fragment of the election time view. */
export const ELECTIONS_HASH = '#elections';

export type Chosen =
  | { readonly type: 'none' }
  /** `index` also selects an entry in the actor's log. */
  | { readonly type: 'actor'; readonly actor: string; readonly index?: number }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  | { readonly type: 'shard'; readonly shard: number }
  /** `task` is a MapReduce task, such as `map 3`. */
  | { readonly type: 'task'; readonly task: string }
  | { readonly type: 'message'; readonly message: number };

export interface SharedMoment {
  readonly position: number;
  readonly time: Micros;
  readonly chosen: Chosen;
  /** The name of the open tab, such as `state`. */
  readonly tab: string;
  /** The address of each family's selected member. */
  readonly members?: readonly string[];
  /** The path of the selected child. */
  readonly child?: string | undefined;
}

export interface SharedStory {
  readonly story: string;
  /** The zero-based index of the part. */
  readonly part: number;
}

/** Adds the moment to the parameters that identify the run. */
export function addMoment(parts: URLSearchParams, moment: SharedMoment): void {
  const { position, time, chosen, tab } = moment;
  parts.set('event', String(position));
  parts.set('micros', String(time));
  if (chosen.type !== 'none') parts.set('chosen', chosenText(chosen));
  parts.set('tab', tab);
  for (const member of moment.members ?? []) parts.append('member', member);
  if (moment.child !== undefined) parts.set('child', moment.child);
}

/** Returns undefined if the link names no moment. Malformed parameters are ignored. */
export function momentFrom(hash: string): SharedMoment | undefined {
  const parts = new URLSearchParams(hash);
  const position = wholeIn(parts.get('event'));
  const time = wholeIn(parts.get('micros'));
  if (position === undefined || time === undefined) return undefined;
  const tab = /^\w{1,20}$/.exec(parts.get('tab') ?? '')?.[0] ?? '';
  const chosen = chosenFrom(parts.get('chosen') ?? '');
  const members = parts.getAll('member');
  const child = parts.get('child');
  const selected = { ...(members.length > 0 && { members }), ...(child !== null && { child }) };
  return { position, time, chosen, tab, ...selected };
}

export function storyFrom(hash: string): SharedStory | undefined {
  const parts = new URLSearchParams(hash);
  const story = /^[\w-]{1,60}$/.exec(parts.get('story') ?? '')?.[0];
  return story === undefined ? undefined : { story, part: wholeIn(parts.get('part')) ?? 0 };
}

function chosenText(chosen: Exclude<Chosen, { type: 'none' }>): string {
  switch (chosen.type) {
    case 'actor':
      return chosen.index === undefined ? chosen.actor : `${chosen.actor}.${chosen.index}`;
    case 'link':
      return `${chosen.from}..${chosen.to}`;
    case 'shard':
      return `shard.${chosen.shard}`;
    case 'task':
      return `task.${chosen.task.replace(' ', '-')}`;
    case 'message':
      return `message.${chosen.message}`;
  }
}

function chosenFrom(text: string): Chosen {
  const [, name = '', dots, rest = ''] =
    /^([\w-]{1,64})(?:(\.\.?)([\w-]{1,64}))?$/.exec(text) ?? [];
  if (name === '') return { type: 'none' };
  if (dots === '..') return { type: 'link', from: name, to: rest };
  if (name === 'task' && /^(map|reduce)-\d+$/.test(rest)) {
    return { type: 'task', task: rest.replace('-', ' ') };
  }
  const number = wholeIn(rest);
  if (number === undefined) return { type: 'actor', actor: name };
  if (name === 'shard') return { type: 'shard', shard: number };
  if (name === 'message') return { type: 'message', message: number };
  return { type: 'actor', actor: name, index: number };
}

function wholeIn(text: string | null): number | undefined {
  return text !== null && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** Tells the user who else can open a link to this page, and what to send with it. */
export function reachText({ protocol, hostname }: { protocol: string; hostname: string }): string {
  if (protocol === 'file:') {
    return 'It points to a file on your disk, so send that file too.';
  }
  if (/^(127\.|localhost$|\[::1\]$)/.test(hostname)) {
    return 'It works only on your machine. Others need the file from conclave viz --export.';
  }
  return 'Anyone who opens it sees this moment.';
}
