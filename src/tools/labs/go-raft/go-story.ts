/** Presents the steps of a Raft in Go in the same form as those of a Raft in JavaScript. */
import type { Observation } from '../../../../actors/actor.js';
import { millis } from '../../sim/choices.js';
import { WEIGHT } from '../../sim/story/diagram.js';
import type { NodeDescriber } from '../../sim/story/story.js';
import { decodeRpc } from '../go/go-rpc.js';
import { KINDS } from '../lab-network.js';
import type { Cause, StartResult } from '../own/own-server.js';
import { type Entry, entryAt, firstChange, type Log, type OwnSnapshot } from '../own/own-state.js';
import { OWN_DESCRIBER } from '../own/own-story.js';
import { brief } from '../own/plain-data.js';
import type { Effect } from '../own/server-host.js';
import type { GoCause, GoDisk, GoEffect } from './go-events.js';

/** Longer output of one step is dropped. */
const LINES_MAX = 1000;
// biome-ignore lint/suspicious/noControlCharactersInRegex: solutions colour their logs
const COLOUR = /\x1b\[[\d;]*m/g;

export const GO_DESCRIBER: NodeDescriber = {
  ...OWN_DESCRIBER,
  legend: (rows, end = []) => [
    ...OWN_DESCRIBER.legend(rows),
    ...([...rows.map(({ text }) => text), ...end].some((it) => /log \[|removes entr/.test(it))
      ? ['Logs are shown as last persisted.']
      : []),
  ],
};

/** Many solutions log every step, so in a story output neither selects nor lengthens a row. */
export const GO_STORY_DESCRIBER: NodeDescriber = {
  ...GO_DESCRIBER,
  describe: (step, delay) => {
    const effects = step.effects.filter(({ type }) => type !== 'log');
    const row = OWN_DESCRIBER.describe({ ...step, effects }, delay);
    const lost = lostCommit(step);
    if (lost) return { text: `${row.text}; entry ${lost} was committed`, weight: WEIGHT.essential };
    if (step.event.type !== 'resume') return row;
    return { text: row.text, weight: row.isIdle ? WEIGHT.major : WEIGHT.fault };
  },
};

/** The index at which any server has applied an entry. The logs of one run share their entries. */
const appliedAt = new WeakMap<Entry, number>();

/** Records the step's applied entries. Returns the index of an applied entry that it removes. */
function lostCommit(step: Observation): number | undefined {
  const [before, after] = [step.before, step.after].map((it) => {
    return (it as unknown as OwnSnapshot | undefined)?.ownRaft.view;
  });
  if (before === undefined || after === undefined) return undefined;
  for (let index = before.commitIndex + 1; index <= after.commitIndex; index++) {
    const entry = entryAt(after.log, index);
    if (entry !== undefined) appliedAt.set(entry, index);
  }
  const index = firstChange(before.log, after.log);
  const removed = entryAt(before.log, index);
  return removed && appliedAt.get(removed) === index ? index : undefined;
}

/** In a story, "entry" must only mean an entry of the log. */
export function siteText(site: string): string {
  return site.replace(/^on entry/, 'before its first statement');
}

export function withLog(state: OwnSnapshot, log: Log | undefined, applied: number): OwnSnapshot {
  const unknown = { votedFor: undefined, nextIndex: {}, matchIndex: {} };
  const view = log && { ...unknown, log, commitIndex: applied, isInferred: true };
  return { ...state, ownRaft: { ...state.ownRaft, view } };
}

/** `disk` is the server's disk before the step. */
export function observationOf(
  cause: GoCause,
  effects: readonly GoEffect[],
  started: StartResult | undefined,
  disk: GoDisk,
): { event: Cause & { type: string }; effects: Effect[] } {
  let hasSnapshot = disk.snapshot.length > 0;
  let lines = 0;
  const shown = effects.flatMap((effect): Effect | Effect[] => {
    switch (effect.type) {
      case 'send': {
        const { to, payload } = effect.message;
        return { type: 'send', to, message: decodeRpc(payload) };
      }
      case 'save': {
        const erasesSnapshot = hasSnapshot && effect.snapshot.length === 0;
        hasSnapshot = effect.snapshot.length > 0;
        return { type: 'persist', erasesSnapshot, disk: { state: effect.state, snapshot: '' } };
      }
      case 'print':
        return outputLines(effect.text).flatMap((text) => {
          return lines++ < LINES_MAX ? { type: 'log' as const, text } : [];
        });
      case 'apply':
        return effect;
      case 'install':
        return { ...effect, snapshot: '' };
      default:
        return [];
    }
  });
  return { event: eventOf(cause, started), effects: shown };
}

export function outputLines(text: string): string[] {
  const lines = text.replace(COLOUR, '').split('\n');
  return lines.map((it) => it.trimEnd()).filter((it) => it !== '');
}

function eventOf(cause: GoCause, result: StartResult | undefined): Cause & { type: string } {
  switch (cause.kind) {
    case 'boot':
      return { ...cause, type: 'boot' };
    case 'message': {
      const { from, kind, payload } = cause.envelope;
      const message = decodeRpc(payload);
      return { kind: 'message', type: message.type, from, message, isReply: kind === KINDS.reply };
    }
    case 'start': {
      const [command = '', ...rest] = cause.commands;
      const more = rest.length;
      return { kind: 'start', type: 'start', command, more, ...(result && { result }) };
    }
    case 'snapshot':
      return { ...cause, type: 'snapshot', snapshot: '' };
    case 'lost':
      return {
        kind: 'other',
        type: 'lost',
        text: `gets no reply to ${cause.rpc} from ${cause.to}`,
      };
    case 'resume': {
      const text = `resumes ${siteText(cause.site)}, paused since ${millis(cause.pausedAt)}`;
      return { kind: 'other', type: 'resume', text };
    }
    case 'getState':
      return { kind: 'other', type: 'GetState', text: 'gets GetState()' };
    case 'wake':
      return { kind: 'other', type: 'timer', text: 'wakes up' };
  }
}

/** Other goroutines than the one that handles the cause may run in the same step. */
export function causeText(cause: GoCause): string {
  switch (cause.kind) {
    case 'boot':
      return cause.isRestart ? 'while restarting' : 'while starting';
    case 'message': {
      const { from, payload } = cause.envelope;
      return `after ${decodeRpc(payload).type} from ${from}`;
    }
    case 'lost':
      return `after a lost ${cause.rpc} to ${cause.to}`;
    case 'resume':
      return 'while running again';
    case 'wake':
      return 'after a timer';
    case 'getState':
      return 'after GetState()';
    case 'start':
      return `after Start(${brief(cause.commands[0])})`;
    case 'snapshot':
      return `after Snapshot(${cause.index})`;
  }
}
