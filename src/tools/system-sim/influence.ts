/**
 * Selects the rows of a system's story. It follows the messages backward from the violation, and
 * marks the faults and the steps that could have influenced it as essential. The other rows appear
 * only while the story is short. Repeated rounds, such as heartbeats, are folded.
 */
import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address } from '../../../actors/ports.js';
import type { Violation } from '../sim/kernel.js';
import { type Row, WEIGHT } from '../sim/story/diagram.js';
import { actorOf } from './families.js';
import { withoutNumbers } from './flow.js';

/** A run with at most this many rows has no repeated rounds, apart from identical steps. */
const SHORT_RUN_ROWS = 32;
/** More similar steps than this are a repeated round. */
const SIMILAR_MAX = { unchanged: 2, changed: 5 };
/** An essential step keeps this many of the repeated steps that led to it. */
const REPEATED_CAUSES_MAX = 3;
/** With more steps than this, a story also leaves out routine steps, and merges equal steps. */
const DETAILED_STEPS_MAX = 20;
/** A longer story loses its earlier steps, but none of its faults. */
const STEPS_MAX = 80;

/** `causes` are the actors and families on which the violation depends. Default: all. */
export function selectRows(
  rows: readonly Row[],
  { invariant }: Violation,
  causes?: readonly Address[],
): Row[] {
  const rounds = repeatedRounds(rows);
  // In a stall, the step that changes nothing is often the faulty one.
  const essential = influentialRows(rows, { rounds, causes, isStall: invariant === 'eventually' });
  const stepsOf = (): Row[] => rows.filter((row) => essential.has(row) && !isFault(row));
  const isLong = rows.length > SHORT_RUN_ROWS && stepsOf().length > DETAILED_STEPS_MAX;
  for (const row of isLong ? stepsOf().slice(0, -1) : []) {
    if (isRoutine(row, rounds.get(row))) essential.delete(row);
  }
  for (const row of stepsOf().slice(0, -STEPS_MAX)) essential.delete(row);
  const isShown = (row: Row): boolean =>
    essential.has(row) || (!isLong && (rounds.get(row)?.[0] ?? row) === row);
  const shown = rows.filter(isShown).map((row) => {
    const round = rounds.get(row) ?? [];
    const more = round.findLast(isShown) === row ? round.filter((it) => !isShown(it)).length : 0;
    const text = more === 0 ? row.text : `${row.text} (${more} more like this)`;
    return { ...row, text, weight: essential.has(row) ? WEIGHT.essential : row.weight };
  });
  return isLong ? mergeEqualSteps(shown) : shown;
}

/** The step changes no data, and other rows show its messages. The last one stands for a round. */
function isRoutine(row: Row, round: readonly Row[] | undefined): boolean {
  const { flow, from } = row;
  if (flow === undefined || flow.change === 'data') return false;
  if (round !== undefined) return row !== round.at(-1);
  const isReply = flow.sent.length > 0 && flow.sent.every(({ to }) => to === from);
  return flow.change === 'start' || (flow.change === 'none' && isReply && !flow.isLate);
}

/** Merges adjacent rows in which several actors handle one broadcast in the same way. */
function mergeEqualSteps(rows: readonly Row[]): Row[] {
  const groups: [Row, ...Row[]][] = [];
  for (const row of rows) {
    const group = groups.at(-1);
    const isEqual = (other: Row): boolean =>
      other.from === row.from &&
      other.actor !== row.actor &&
      other.flow?.signature === row.flow?.signature;
    if (row.flow && row.from !== undefined && group?.every(isEqual)) group.push(row);
    else groups.push([row]);
  }
  return groups.map(([first, ...others]) => {
    const names = others.map(({ actor }) => actor).join(', ');
    return names === '' ? first : { ...first, text: `${first.text} (likewise ${names})` };
  });
}

function isFault({ weight }: Row): boolean {
  return weight === WEIGHT.fault;
}

/** Maps each row of a repeated round to all rows of that round. */
function repeatedRounds(rows: readonly Row[]): Map<Row, readonly Row[]> {
  const groups = new Map<string, Row[]>();
  for (const row of rows) {
    if (isFault(row)) continue;
    const isShort = rows.length <= SHORT_RUN_ROWS;
    const kind = isShort ? row.text : (row.flow?.kind ?? withoutNumbers(row.text));
    const key = `${row.actor} ${row.from} ${kind}`;
    getOrAdd(groups, key, () => []).push(row);
  }
  const rounds = new Map<Row, readonly Row[]>();
  for (const group of groups.values()) {
    const limit = group[0]?.flow?.change === 'data' ? SIMILAR_MAX.changed : SIMILAR_MAX.unchanged;
    if (group.length > limit) for (const row of group) rounds.set(row, group);
  }
  return rounds;
}

interface Search {
  readonly rounds: ReadonlyMap<Row, readonly Row[]>;
  readonly causes: readonly Address[] | undefined;
  readonly isStall: boolean;
}

function influentialRows(rows: readonly Row[], { rounds, causes, isStall }: Search): Set<Row> {
  const essential = new Set<Row>();
  /** The actors whose state matters, from the current row backward. */
  const actors = new Set(causes);
  const matters = (actor: Address): boolean =>
    !causes?.length || actors.has(actor) || actors.has(actorOf(actor));
  /** The steps whose messages matter, each with the number of repeated steps that it may keep. */
  const senders = new Map<Row, number>();
  const senderRows = senderRowsOf(rows);
  for (const row of rows.toReversed()) {
    const { flow, actor } = row;
    const round = rounds.get(row);
    const isLast = row === rows.at(-1) && !isStall;
    // A row without a flow is a stub's run, or a message that a fault has stopped.
    const hasChange = flow?.change === 'data' || flow?.change === 'time';
    const hasEffect = flow === undefined || (matters(actor) && (hasChange || isStall));
    if (!isFault(row) && !isLast && !hasEffect && !senders.has(row)) continue;
    const isMissedMessage = flow === undefined && row.from !== undefined;
    if (isLast || !(isFault(row) || isMissedMessage)) actors.add(actor);
    const isNew = round === undefined || isLast;
    const causesLeft = isNew ? REPEATED_CAUSES_MAX : (senders.get(row) ?? 0) - 1;
    const standsForRound = row === round?.at(-1) && hasEffect;
    if (causesLeft >= 0 || standsForRound) essential.add(row);
    const sender = senderRows.get(row);
    if (sender !== undefined) senders.set(sender, Math.max(causesLeft, senders.get(sender) ?? 0));
  }
  return essential;
}

/** Maps each step that receives a message to the step that has sent it. */
function senderRowsOf(rows: readonly Row[]): Map<Row, Row> {
  const sends = new Map<string, Row[]>();
  const senderRows = new Map<Row, Row>();
  for (const row of rows) {
    const { actor, from, flow, sentAt = row.atMicros } = row;
    if (flow === undefined) continue;
    const candidates = sends.get(`${from} ${actor} ${flow.received}`) ?? [];
    const sender = candidates.findLast(({ atMicros }) => atMicros <= sentAt) ?? candidates[0];
    if (sender !== undefined) senderRows.set(row, sender);
    for (const { to, event } of flow.sent) {
      getOrAdd(sends, `${actor} ${to} ${event}`, () => []).push(row);
    }
  }
  return senderRows;
}
