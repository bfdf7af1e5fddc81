/**
 * Describes an invariant violation and finds the nodes and entries in conflict: for example two
 * leaders in one term, or a committed entry that another node's entry could still overwrite.
 */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { Address } from '../../../../actors/ports.js';
import { isUpToDate, termAt } from '../../../../machines/raft/log-metadata.js';
import type { TraceEvent } from '../../../runtime/trace/record.js';
import { LAB_CHECK, TOOL_LIMIT } from '../../labs/lab-world.js';
import { CODE_ERROR } from '../../labs/own/misuse.js';
import { paperRuleOf } from '../../labs/paper-rules.js';
import { INVARIANTS, invariantIdOf } from '../../sim/invariants.js';
import type { RaftNode } from './raft-node.js';
import { logAt, type Moment, nodeAt, peersOf } from './reach.js';
import { sentence } from './words.js';

interface PlacedEntry {
  readonly actor: Address;
  readonly index: number;
}

export interface Broken {
  /** The position just after the violation event. */
  readonly position: number;
  /** The invariant's name, such as `leader completeness`. */
  readonly name: string;
  /** True if a check of a lab test failed, and not an invariant. */
  readonly isLabCheck: boolean;
  /** True if a user's Raft has thrown an exception, or has misused the interface. */
  readonly isCodeError: boolean;
  /** True if a user's Raft has met a limit of this tool. */
  readonly isLimit: boolean;
  /** The rule that the invariant states. */
  readonly rule: string;
  /** A sentence that describes the violation. */
  readonly happened: string;
  /** The nodes to highlight. */
  readonly nodes: readonly Address[];
  /** The two conflicting log entries, if there are any. */
  readonly entries: readonly PlacedEntry[];
}

/** A cache, because the views call `brokenAt` in every frame. */
const KNOWN = new WeakMap<TraceEvent, Broken>();

type Violation = Extract<TraceEvent, { type: 'violation' }>;

/** How many entries below the commit index are compared with the other nodes' logs. */
const ENTRIES_MAX = 500;

/** Returns the latest violation up to this moment, or undefined if there is none. */
export function brokenAt({ recording, position }: Moment): Broken | undefined {
  const mark = recording.marks.before(position + 1, 'violation');
  const event = mark && recording.events[mark.position - 1];
  if (mark === undefined || event?.type !== 'violation') return undefined;
  return getOrAdd(KNOWN, event, () => read(event, { recording, position: mark.position }));
}

function read(event: Violation, moment: Moment): Broken {
  const { recording, position } = moment;
  const named = namesIn(event.detail, recording.actors);
  const clash = named.map((name) => clashOf(moment, name)).find((it) => it !== undefined);
  const isBuiltIn = recording.builtInActors.length > 0;
  const known = isBuiltIn ? INVARIANTS.get(invariantIdOf(event.invariant) ?? '') : undefined;
  // For a user's Raft, the banner has the same words as `conclave lab`.
  const isOwn = logAt(moment, recording.actors[0] ?? '')?.own !== undefined;
  const paper = isOwn ? paperRuleOf(event.invariant) : undefined;
  const entries = clash?.entries ?? [];
  return {
    position,
    name: paper?.name ?? known?.name ?? event.invariant,
    isLabCheck: event.invariant === LAB_CHECK,
    isCodeError: event.invariant === CODE_ERROR,
    isLimit: event.invariant === TOOL_LIMIT,
    rule: paper === undefined ? (known?.says ?? '') : `${paper.says} (${paper.source})`,
    // A user's text may start with an actor's name, which must keep its case.
    happened: isBuiltIn
      ? ((isOwn ? undefined : clash?.text) ?? sentence(event.detail))
      : event.detail,
    nodes: [...new Set([...entries.map(({ actor }) => actor), ...named])],
    entries,
  };
}

function namesIn(detail: string, actors: readonly Address[]): readonly Address[] {
  return [...new Set(detail.split(/[^\w-]+/))].filter((word) => actors.includes(word));
}

/** Finds an entry that the node has committed and that differs in a peer's log. */
function clashOf(moment: Moment, name: Address) {
  const node = nodeAt(moment, name);
  if (node === undefined) return undefined;
  const first = Math.max(node.firstIndex, node.commitIndex - ENTRIES_MAX);
  for (let index = node.commitIndex; index >= first; index--) {
    const term = termAt(node.context.log, index);
    const rivals = peersOf(moment, name).flatMap((peer) => {
      const log = logAt(moment, peer);
      const theirs = log && index <= log.lastIndex ? termAt(log.context.log, index) : undefined;
      return log === undefined || theirs === undefined || theirs === term
        ? []
        : [{ peer, theirs, canWin: isMoreComplete(log, node, index) }];
    });
    const rival = rivals.find(({ canWin }) => canWin) ?? rivals[0];
    if (rival === undefined) continue;
    const { peer, theirs, canWin } = rival;
    const end = canWin ? ', and could still be elected and overwrite it' : '';
    return {
      text:
        `${name} has committed entry ${index} of term ${term}; ${peer} has a different entry ` +
        `${index}, of term ${theirs}${end}.`,
      entries: [
        { actor: name, index },
        { actor: peer, index },
      ],
    };
  }
  return undefined;
}

/** Checks whether a node that has the committed entry and nothing newer would vote for `log`. */
function isMoreComplete(log: RaftNode, { context }: RaftNode, index: number): boolean {
  const { lastIndex, lastTerm } = log;
  const term = termAt(context.log, index) ?? 0;
  return lastTerm > term || isUpToDate(context.log, lastTerm, lastIndex);
}
