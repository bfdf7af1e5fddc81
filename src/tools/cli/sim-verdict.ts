/** The verdict of the exhaustive search: what it has explored, and what it has left out. */

import { formatCount, plural } from '../../runtime/support/counts.js';
import { listText } from '../../runtime/support/list-of.js';
import type { LoadInput } from '../system-sim/clock.js';
import { EQUAL_ORPHANS_MAX, HELD_BYTES_MAX } from '../system-sim/exhaustive/budget.js';
import type { Exploration } from '../system-sim/exhaustive/exploration.js';
import { DAY_MICROS, JUMP_MICROS } from '../system-sim/exhaustive/state.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';
import { formatBytes } from './quantities.js';
import { NO_ACTIVITY, type SystemSearch } from './sim-system.js';

const FAULT_NOUNS: Readonly<Record<string, string>> = {
  loss: 'losses',
  duplicate: 'duplicates',
  reorder: 'reorderings',
  delay: 'delays',
  crash: 'crashes',
  permanentCrash: 'permanent crashes',
};

const SAMPLED = {
  machine: 'random numbers',
  stub: "the stubs' random choices",
  check: "the checks' random numbers",
  id: 'one value for each call of crypto',
  order: "the order in which a check iterates over a family's members",
};

const SAMPLED_AT_LOAD: Record<LoadInput, string> = {
  random: 'one value of Math.random()',
  id: 'one random value of crypto',
  time: 'one time of the clock',
};

const USER_LIMIT = "no move is made from a state that fails 'within'";

const QUEUE_LIMIT =
  'an actor gets no request or timeout while one of its queues holds two equal messages';

const ASKER_LIMIT =
  'an actor stores the sender of an ask, and all repetitions of a request have one sender; ' +
  "list it twice with 'times: 1' to get two";

const LONG_JUMP = `${JUMP_MICROS.long / DAY_MICROS} days`;

/** The field `exhaustive` of `--json`. */
export interface Verdict {
  /** `finished` is like `complete`, but only for the values in `sampled`, and within `limits`. */
  readonly verdict: 'complete' | 'finished' | 'bounded' | 'inconclusive' | 'failed' | 'skipped';
  readonly states: number;
  /** For `bounded`, the largest finished bound, and the kinds of events that count against it. */
  readonly bound?: number;
  readonly counted?: readonly string[];
  readonly sampled: readonly string[];
  /** The limits that have kept the search from some states. */
  readonly limits: readonly string[];
  /** Whether no actor has got a message or changed its state, so that nothing was tested. */
  readonly isIdle: boolean;
  /** Whether the search has sent the events of `requests`. */
  readonly hasRequests: boolean;
  /** Whether time has made a long jump. `eventually` is not tried after one. */
  readonly hasLongJump: boolean;
  /** From which of the states `eventually` was tried. */
  readonly eventually: 'all' | 'some' | undefined;
  /** The number of suspected violations that have not failed in the simulator. */
  readonly unconfirmed: number;
  readonly growing: readonly string[];
  /** Why the search has not finished. */
  readonly reason?: string;
}

export function verdictOf(result: Exploration, search: SystemSearch): Verdict {
  const { end, bound, model, unconfirmed, growing, triedRecovery, isIdle, hasLongJump } = result;
  const sampled = sampledOf(result);
  const limit = `at most ${EQUAL_ORPHANS_MAX} equal abandoned invokes wait to run their stubs`;
  const limits = [
    ...(result.hasWithin ? [USER_LIMIT] : []),
    ...(result.hasLimitedOrphans ? [limit] : []),
    ...(result.hasLimitedQueues ? [QUEUE_LIMIT] : []),
    ...(result.hasStoredAsker ? [ASKER_LIMIT] : []),
  ];
  const known = {
    states: result.visited,
    sampled,
    limits,
    isIdle,
    hasRequests: result.hasRequests,
    hasLongJump,
    eventually: triedRecovery && hasLongJump ? 'some' : triedRecovery,
    unconfirmed,
    growing,
  };
  if (end === 'violation') return { verdict: 'failed', ...known };
  const { reason = end === 'memory' ? memoryReason() : 'the budget is exhausted' } = result;
  if (end === 'unsupported') return { verdict: 'skipped', ...known, reason };
  if (unconfirmed > 0) {
    const suspects = plural(unconfirmed, 'suspected violation');
    return { verdict: 'inconclusive', ...known, reason: `${suspects} did not replay` };
  }
  if (end === 'finished') {
    return { verdict: sampled.length + limits.length === 0 ? 'complete' : 'finished', ...known };
  }
  if (bound === undefined) return { verdict: 'inconclusive', ...known, reason };
  const counted = result.hasRequests ? ['request', 'timeout'] : ['timeout'];
  if (search.allowed.some(({ kind }) => kind === 'crash' || kind === 'permanentCrash')) {
    counted.push('crash');
  }
  if (model.countsDuplicates) counted.push('duplicate');
  return { verdict: 'bounded', ...known, states: result.states, bound, counted, reason };
}

function sampledOf({ sampled, reads, model }: Exploration): string[] {
  const atLoad = Object.entries(reads).map(([input, place]) => {
    return `${SAMPLED_AT_LOAD[input as LoadInput]} while the module loads (${place})`;
  });
  return [...sampled.map((kind) => SAMPLED[kind]), ...atLoad, ...(model.isTimed ? ['time'] : [])];
}

/** Whether the system is idle, and the verdict is one that normally says that the checks hold. */
function hasTestedNothing({ verdict, isIdle }: Verdict): boolean {
  return isIdle && ['complete', 'finished', 'bounded'].includes(verdict);
}

function memoryReason(): string {
  return `the search has reached its limit of ${formatBytes(HELD_BYTES_MAX)}`;
}

/** The command for a deeper search multiplies the budget by this. */
export const DEEPER_FACTOR = 10;

/** `more` is the command that searches further, if a larger budget would help. */
export function printVerdict(
  verdict: Verdict,
  { search, more }: { search: SystemSearch; more: string | undefined },
  output: Output,
): void {
  const [first = '', ...rest] = hanging('  ', headlineOf(verdict, search), output.columns).split(
    '\n',
  );
  output.print([first.trimStart(), ...rest].join('\n'));
  for (const [head, text] of detailsOf(verdict, search)) {
    output.print(hanging(`  ${head}: `, `${text}.`, output.columns));
  }
  if (more === undefined) return;
  output.print(`  For ${DEEPER_FACTOR} times the budget: ${output.pasteable(more)}`);
}

function headlineOf(verdict: Verdict, search: SystemSearch): string {
  const { bound = 0, counted = [], reason } = verdict;
  const states = plural(verdict.states, 'state');
  const faults = search.allowed.map(({ kind, actors }) => {
    return FAULT_NOUNS[kind] + (actors === undefined ? '' : ` (${actors.join(', ')})`);
  });
  const requests = verdict.hasRequests ? ['listed requests'] : [];
  const causes = listText([...requests, ...faults, 'timeouts']);
  const claim = `${claimOf(search)} under any ${causes}`;
  const hasUserLimit = verdict.limits.includes(USER_LIMIT);
  const hasQueueLimit = verdict.limits.includes(QUEUE_LIMIT);
  const within = hasUserLimit ? 'within your limit' : 'within a limit';
  if (hasTestedNothing(verdict)) {
    return `Exhaustive: nothing was tested in ${states}, because ${NO_ACTIVITY}.`;
  }
  switch (verdict.verdict) {
    case 'complete':
      return `Exhaustive: complete, ${states}. ${claim}.`;
    case 'finished': {
      const how = verdict.sampled.length > 0 ? ['with sampling'] : [];
      if (verdict.limits.length > 0) how.push(within);
      const scope = hasUserLimit || hasQueueLimit ? ', up to that limit' : '';
      return `Exhaustive: finished ${how.join(' and ')}, ${states}. ${claim}${scope}.`;
    }
    case 'bounded': {
      const nouns = counted.map((it) => (bound > 1 ? (FAULT_NOUNS[it] ?? `${it}s`) : it));
      const limit = bound === 0 ? 'without a' : `with up to ${formatCount(bound)}`;
      const scope = hasUserLimit || hasQueueLimit ? `every run ${within}` : 'every run';
      const runs = `${scope} ${limit} ${listText(nouns, 'or')}`;
      return `Exhaustive: ${runs}, ${states}. ${claimOf(search)} in these runs.`;
    }
    case 'inconclusive':
      return `Exhaustive: no verdict after ${states}, because ${reason}.`;
    case 'failed':
      return `Exhaustive: 1 failure, after ${states}.`;
    case 'skipped':
      return `Exhaustive: skipped, because ${reason}.`;
  }
}

function claimOf({ checks }: SystemSearch): string {
  const hasModel = checks.includes('linearizable');
  if (!checks.includes('invariant'))
    return hasModel ? 'The calls are linearizable' : 'No actor throws';
  return hasModel ? 'The invariant holds, and the calls are linearizable,' : 'The invariant holds';
}

function detailsOf(verdict: Verdict, search: SystemSearch): [head: string, text: string][] {
  const { turnedOff } = search;
  const { sampled, limits, eventually, unconfirmed, growing } = verdict;
  if (verdict.verdict === 'skipped' || verdict.verdict === 'failed') return [];
  const details: [head: string, text: string][] = [];
  if (unconfirmed > 0) {
    details.push(['Look for', 'state in the variables of the module, or in closures']);
  }
  if (verdict.verdict !== 'inconclusive') {
    const how = (what: string): string => {
      return what === 'time' ? 'time (it moves in jumps, and messages take none)' : what;
    };
    if (sampled.length > 0) details.push(['Sampled', sampled.map(how).join('; ')]);
    if (limits.length > 0) details.push(['Limit', limits.join('; ')]);
    if (turnedOff.length > 0) details.push(["Turned off in 'faults'", turnedOff.join(', ')]);
    const from = eventually === 'all' ? 'each state' : 'only some states';
    const never = verdict.hasLongJump ? `, and never after a jump of ${LONG_JUMP}` : '';
    const tried = `tried in one run without faults from ${from}${never}`;
    if (eventually) details.push(['eventually', tried]);
  }
  if (verdict.verdict === 'bounded') details.push(['Stopped', `${verdict.reason}`]);
  if (growing.length > 0) details.push(['Still growing', growing.join('; ')]);
  return details;
}
