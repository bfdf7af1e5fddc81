/**
 * Repeats a user's actions on edited code. An edit changes the number of events, so each action is
 * placed by its time. Its step only orders it among simultaneous events, which makes the repetition
 * exact if the behavior is unchanged.
 */
import { routeOf } from '../../../services/system/messaging/messages.js';
import type { DrivenRun, SimAction } from '../../sim/index.js';
import type { Flight } from './flights.js';
import { textOf } from './message-text.js';
import type { Player } from './player.js';
import { isAnswer } from './user-choices.js';

export interface RepeatableRun extends DrivenRun {
  /** Describes each message that an action names, by its number. An edit changes those numbers. */
  readonly messages: Readonly<Record<number, MessageIdentity>>;
}

interface MessageIdentity {
  readonly text: string;
  /** The number of messages with the same text that were sent before it. */
  readonly position: number;
}

export function repeatableRun({ session, recording }: Player): RepeatableRun {
  const chosen = session.actions.map(({ action }) => messageIn(action));
  const flights = recording.flights.all.filter(({ message }) => chosen.includes(message));
  const messages = Object.fromEntries(
    flights.map((it) => [it.message, identify(it, recording.flights.all)]),
  );
  return { ...session.driven, messages };
}

/** Stops early at a violation. Returns the number of actions that the new run has refused. */
export function rerun(player: Player, { actions, end, messages }: RepeatableRun): number {
  let refused = 0;
  // An edit can move a stub in time, so each answer waits for its question.
  const answers = actions.map(({ action }) => action).filter(isAnswer);
  for (const placed of actions.filter(({ action }) => !isAnswer(action))) {
    runAndAnswer(player, placed, () => answers.shift() ?? FIRST_OPTION);
    if (player.hasStopped) return refused;
    try {
      player.act(renumbered(player, placed.action, messages));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      refused++;
    }
  }
  runAndAnswer(player, end, () => answers.shift());
  return refused;
}

const FIRST_OPTION: SimAction = { type: 'ask', request: { type: 'choose', option: 0 } };

/** Stops at a question if `nextAnswer` returns none. */
function runAndAnswer(
  player: Player,
  place: DrivenRun['end'],
  nextAnswer: () => SimAction | undefined,
): void {
  for (runTo(player, place); player.question !== undefined; runTo(player, place)) {
    const answer = nextAnswer();
    if (answer === undefined) return;
    player.act(answer);
  }
}

/** Aims an action at the same message in the new run. Throws if that is not in flight. */
function renumbered(
  { recording: { flights }, position }: Player,
  action: SimAction,
  messages: RepeatableRun['messages'],
): SimAction {
  const chosen = messageIn(action);
  if (chosen === undefined) return action;
  const wanted = messages[chosen];
  const alike = flights.all.filter(
    (it) => !flights.hasEnded(it, position) && describe(it) === wanted?.text,
  );
  const found =
    alike.find((it) => identify(it, flights.all).position === wanted?.position) ?? alike.at(-1);
  if (found === undefined) throw new RangeError('the message is not in flight');
  const { message } = found;
  if (action.type === 'ask') return { ...action, request: { ...action.request, message } };
  return { ...action, message } as SimAction;
}

/** Returns the number of the message that the action drops, delays or duplicates. */
function messageIn(action: SimAction): number | undefined {
  if (action.type !== 'ask') return 'message' in action ? action.message : undefined;
  return action.request.type === 'duplicate' ? Number(action.request['message']) : undefined;
}

/** A message to or from a family is described by its member. */
function describe(flight: Flight): string {
  const { from, to } = (flight.payload && routeOf(flight.payload)) ?? flight;
  return `${from} to ${to}: ${textOf(flight).title}`;
}

function identify(flight: Flight, all: readonly Flight[]): MessageIdentity {
  const text = describe(flight);
  const isEarlier = (it: Flight) => it.message < flight.message && it.from === flight.from;
  return { text, position: all.filter((it) => isEarlier(it) && describe(it) === text).length };
}

function runTo(player: Player, { step, at }: DrivenRun['end']): void {
  const { session } = player;
  const isThere = (): boolean => {
    const next = session.nextAt() ?? Number.POSITIVE_INFINITY;
    return next > at || (next === at && session.steps >= step);
  };
  player.advance(at + 1 - player.time, undefined, isThere);
  // A question replaces the session.
  if (!player.hasStopped && player.question === undefined) session.goTo(session.steps, at);
  player.toEnd();
}
