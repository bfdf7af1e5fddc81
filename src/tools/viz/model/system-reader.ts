/**
 * Reads single actors and members of a user's system, and lists the members of a family. A
 * recording answers for the moment shown. A running system answers for the present, with a delay.
 */
import type { AnyMachineSnapshot } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { activePaths } from '../../../runtime/chart-model/paths.js';
import { memberAddress } from '../../../services/system/messaging/addresses.js';
import { requestsOf } from '../../../services/system/requests.js';
import { stateValueOf } from '../../../services/system/step-details.js';
import { childListOf, childrenByPath, contextOf } from '../live/child-states.js';
import {
  type Backlog,
  type Example,
  examplesOf,
  type InstanceState,
  KEYS_PER_PAGE,
  type KeyPage,
  type LetterSummary,
  type MemberQuery,
  type SystemRequest,
} from '../live/system-requests.js';
import { USER_SYSTEM } from './describer.js';
import { type LiveConnection, LivePlayer } from './live-player.js';
import type { Playback } from './playback.js';
import { loadedSystem } from './scenarios.js';
import { contextData } from './system-text.js';
import { waitingAt } from './waiting-messages.js';

export const NO_MEMBER = 'no member has this key';
const NO_CHILD = 'the child has ended';

/** A string says why there is no result. It is empty while the first answer is pending. */
export interface SystemReader {
  /** `key` selects the member if the actor is a family. `child` is the path of a child. */
  read(actor: string, key?: string, child?: string): InstanceState | string;
  list(query: MemberQuery): KeyPage | string;
  /** The system's `requests`. */
  examples(): readonly Example[];
  backlogOf(actor: string): Backlog;
  /** The dead letters that the user can retry. Only a running system has any. */
  lettersOf(actor: string): readonly LetterSummary[];
}

/** A trace of threads has no members, so only `conclave run` can answer for them. */
export function readerOf(player: Playback, onAnswer: () => void): SystemReader | undefined {
  const line = player instanceof LivePlayer ? player.line : undefined;
  if (line?.takesEvents) return new LiveReader(player, line, onAnswer);
  const isSimulation = line === undefined && player.header.scenario !== null;
  const isSystem = player.recording.describer === USER_SYSTEM;
  return isSimulation && isSystem ? new RecordingReader(player) : undefined;
}

class RecordingReader implements SystemReader {
  readonly #player: Playback;
  #examples: readonly Example[] | undefined;

  constructor(player: Playback) {
    this.#player = player;
  }

  read(actor: string, key?: string, child?: string): InstanceState | string {
    const { recording, position, time } = this.#player;
    const owner = recording.stateOf(actor, position);
    if (owner.value === null) return `${actor} is down`;
    const address = key === undefined ? actor : memberAddress(actor, key);
    const snapshot = owner.snapshot as AnyMachineSnapshot | undefined;
    const own = { value: owner.value, context: snapshot?.context, snapshot };
    const state = key === undefined ? own : recording.members.at(address, position, owner);
    if (state === undefined) return NO_MEMBER;
    const pending = recording.timers.at(address, position, time, owner);
    const timers = pending.filter((it) => it.child === child);
    if (child === undefined) {
      const children = childListOf(state.snapshot);
      const context = contextData(state.context, recording);
      return { value: state.value, context, timers, ...(children && { children }) };
    }
    const found = childrenByPath(state.snapshot).get(child);
    if (found === undefined) return NO_CHILD;
    const context = contextData(contextOf(found), recording);
    return { value: stateValueOf(found.snapshot), context, timers };
  }

  /** An exception ends a simulation, so no member of a recording has failed. */
  list({ actor, state, after }: MemberQuery): KeyPage {
    const { recording, position } = this.#player;
    const keys: string[] = [];
    const family = recording.stateOf(actor, position);
    for (const [key, { value }] of recording.members.of(actor, position, family)) {
      const isIn = state === '' || activePaths(value).some((it) => it === state);
      if (isIn && (after === undefined || key > after)) keys.push(key);
    }
    return { keys: keys.sort().slice(0, KEYS_PER_PAGE), hasMore: keys.length > KEYS_PER_PAGE };
  }

  examples(): readonly Example[] {
    this.#examples ??= examplesOf(requestsOf(loadedSystem()?.definition ?? {}));
    return this.#examples;
  }

  backlogOf(actor: string): Backlog {
    const { recording, position } = this.#player;
    let held = waitingAt(this.#player).filter(({ to }) => to === actor).length;
    // The mailbox of a paused actor also keeps the messages of lossy links and of the user.
    for (let at = position; recording.stateOf(actor, at).status === 'paused'; at--) {
      const event = recording.events[at - 1];
      if (event?.type === 'deliver' && event.to === actor && !recording.flights.isReliable(event))
        held++;
    }
    return { held, deadLetters: recording.deadLetters.at(position)?.get(actor) ?? 0 };
  }

  lettersOf(): readonly LetterSummary[] {
    return [];
  }
}

/** How long an answer of a running system is used. A list visits every member of its family. */
const FRESH_MS = {
  member: 400,
  members: 1_500,
  backlogs: 400,
  letters: 1_000,
  requests: Infinity,
} as const;
/** Beyond this many, all answers are dropped. Each typed letter of a key adds one. */
const ANSWERS_MAX = 200;

type Question = Extract<SystemRequest, { type: keyof typeof FRESH_MS }>;

interface Answer {
  value: unknown;
  /** Infinity while the question is pending, because a paused actor answers late. */
  staleAtMs: number;
  receivedAtMs: number;
}

class LiveReader implements SystemReader {
  readonly #player: Playback;
  readonly #line: LiveConnection;
  readonly #onAnswer: () => void;
  readonly #answers = new Map<string, Answer>();

  constructor(player: Playback, line: LiveConnection, onAnswer: () => void) {
    this.#player = player;
    this.#line = line;
    this.#onAnswer = onAnswer;
  }

  read(actor: string, key = '', child?: string): InstanceState | string {
    const { value, receivedAtMs } = this.#ask({
      type: 'member',
      actor,
      key,
      ...(child && { child }),
    });
    const state = (value ?? (child ? NO_CHILD : NO_MEMBER)) as InstanceState | string;
    if (typeof state === 'string') return state;
    // The timers of the present would not match the chart of an earlier moment.
    if (!this.#player.isAtEnd) return { ...state, timers: [] };
    const passedMs = this.#now() - receivedAtMs;
    const timers = state.timers.map((it) => ({ ...it, remainingMs: it.remainingMs - passedMs }));
    return { ...state, timers };
  }

  list(query: MemberQuery): KeyPage | string {
    return this.#ask({ type: 'members', ...query }).value as KeyPage | string;
  }

  examples(): readonly Example[] {
    const { value } = this.#ask({ type: 'requests' });
    return Array.isArray(value) ? value : [];
  }

  /** A message that no fault holds back is about to be handled, so it does not count. */
  backlogOf(actor: string): Backlog {
    const { recording, position, isAtEnd } = this.#player;
    const answer = isAtEnd ? this.#ask({ type: 'backlogs' }).value : {};
    const { held = 0, deadLetters = 0 }: Partial<Backlog> = Object(answer)[actor] ?? {};
    const { status, members } = recording.stateOf(actor, position);
    const isBlocked =
      status !== 'up' ||
      Boolean(members?.failed) ||
      waitingAt(this.#player).some(({ to }) => to === actor);
    return { held: isBlocked ? held : 0, deadLetters };
  }

  lettersOf(actor: string): readonly LetterSummary[] {
    if (this.backlogOf(actor).deadLetters === 0) return [];
    const { value } = this.#ask({ type: 'letters', actor });
    return Array.isArray(value) ? value : [];
  }

  #now(): number {
    return this.#player.endTime / 1000;
  }

  /** A question to an actor that is down or paused fails with a timeout, which hides the cause. */
  #explain(request: Question, error: string): string {
    if (!('actor' in request)) return error;
    const { recording } = this.#player;
    const { status } = recording.stateOf(request.actor, recording.length);
    return status === 'up' ? error : `${request.actor} is ${status}`;
  }

  /** Returns the latest answer at once, and repeats the question if that answer is stale. */
  #ask(request: Question): Answer {
    if (this.#answers.size > ANSWERS_MAX) this.#answers.clear();
    const unanswered = (): Answer => ({ value: '', staleAtMs: -Infinity, receivedAtMs: 0 });
    const answer = getOrAdd(this.#answers, JSON.stringify(request), unanswered);
    if (this.#now() < answer.staleAtMs) return answer;
    answer.staleAtMs = Infinity;
    void this.#line.request({ type: 'ask', request }).then(({ isError, text }) => {
      answer.value = isError ? this.#explain(request, text) : JSON.parse(text);
      answer.receivedAtMs = this.#now();
      answer.staleAtMs = this.#now() + FRESH_MS[isError ? 'members' : request.type];
      this.#onAnswer();
    });
    return answer;
  }
}
