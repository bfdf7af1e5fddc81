/**
 * Repeats a user's actions on edited code. An edit changes the number of events, so each action is
 * placed by its time. Its step only orders it among simultaneous events, which makes the repetition
 * exact if the behavior is unchanged.
 */
import { routeOf } from '../../../services/system/messaging/messages.js';
import type { DrivenRun, PlacedAction, SimAction } from '../../sim/index.js';
import type { Flight } from './flights.js';
import { textOf } from './message-text.js';
import type { Player } from './player.js';
import { isAnswer, optionOf, type Question } from './user-choices.js';

export interface RepeatableRun extends DrivenRun {
  /** Describes each message that an action names, by its number. An edit changes those numbers. */
  readonly messages: Readonly<Record<number, MessageIdentity>>;
}

interface MessageIdentity {
  readonly text: string;
  /** The number of messages with the same text that were sent before it. */
  readonly position: number;
}

/** An edit changes the simulated latencies, so a stub may run or return this much later. */
const SETTLE_MICROS = 50_000;

/** The part of a repeated run that waits until the user has answered the question. */
const postponed = new WeakMap<Question, RepeatableRun>();

export function repeatableRun({ session, recording, question }: Player): RepeatableRun {
  const chosen = session.actions.map(({ action }) => messageIn(action));
  const flights = recording.flights.all.filter(({ message }) => chosen.includes(message));
  const messages = Object.fromEntries(
    flights.map((it) => [it.message, identify(it, recording.flights.all)]),
  );
  const rest = question && postponed.get(question);
  if (rest === undefined) return { ...session.driven, messages };
  const actions = [...session.actions, ...rest.actions];
  return { actions, end: rest.end, messages: { ...messages, ...rest.messages } };
}

/**
 * Stops early at a violation, and at a question without an answer. Returns the number of actions
 * that the new run has refused.
 */
export function rerun(player: Player, run: RepeatableRun): number {
  const { actions, end, messages } = run;
  let refused = 0;
  // An edit can move a stub in time, so each answer waits for its question.
  const answers = actions.filter(({ action }) => isAnswer(action));
  const others = actions.filter(({ action }) => !isAnswer(action));
  for (let placed = others[0]; placed !== undefined; placed = others[0]) {
    runAndAnswer(player, placed, answers);
    if (player.hasStopped) return refused;
    if (player.question !== undefined) break;
    others.shift();
    try {
      player.act(renumbered(player, placed.action, messages));
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      refused++;
    }
  }
  runAndAnswer(player, end, answers);
  const hasAnswers = actions.some(({ action }) => isAnswer(action));
  if (answers.length > 0 || (hasAnswers && player.session.steps !== end.step)) {
    runAndAnswer(player, { step: Infinity, at: end.at + SETTLE_MICROS }, answers);
  }
  const { question } = player;
  if (question && (others.length > 0 || answers.length > 0)) {
    postponed.set(question, { ...run, actions: [...others, ...answers] });
  }
  return refused;
}

/** Applies the user's answer, and then the actions that `rerun` has postponed for it. */
export function answerAndContinue(player: Player, answer: SimAction): void {
  const rest = player.question && postponed.get(player.question);
  player.act(answer);
  if (rest !== undefined) rerun(player, rest);
}

/** Removes the answers that it gives. Stops at a question for which it has none. */
function runAndAnswer(player: Player, place: DrivenRun['end'], answers: PlacedAction[]): void {
  for (runTo(player, place); player.question !== undefined; runTo(player, place)) {
    const { question } = player;
    const at = answers.findIndex(({ action }) => optionOf(action, question) >= 0);
    const [answer] = at < 0 ? [] : answers.splice(at, 1);
    if (answer === undefined) return;
    const option = optionOf(answer.action, question);
    player.act({ type: 'ask', request: { type: 'choose', option } });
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
  if (at < session.now) return;
  const isThere = (): boolean => {
    const next = session.nextAt() ?? Number.POSITIVE_INFINITY;
    return next > at || (next === at && session.steps >= step);
  };
  player.advance(at + 1 - player.time, undefined, isThere);
  // A question replaces the session.
  if (!player.hasStopped && player.question === undefined) session.goTo(session.steps, at);
  player.toEnd();
}
