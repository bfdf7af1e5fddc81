/** The defaults and the summary of `conclave sim` for a module with `defineSystem`. */

import { formatCount, plural } from '../../runtime/support/counts.js';
import { usage } from '../../runtime/support/errors.js';
import { listText } from '../../runtime/support/list-of.js';
import {
  DEFAULT_FAULTS,
  type SystemDefinition,
  type SystemFaults,
} from '../../services/system/define.js';
import { reliableNamesOf } from '../../services/system/messaging/link-kind.js';
import {
  ACTIVE_RUNS,
  type Counters,
  FACTS,
  type Fact,
  missing,
  subjectsOf,
} from '../system-sim/coverage.js';
import { isFamily } from '../system-sim/families.js';
import { hasLossyLinks, LOSSY_FAULTS } from '../system-sim/faults.js';
import { LONG_RUN, SEARCH_SEEDS } from '../system-sim/scenario.js';
import {
  nearestName,
  unsentEvents,
  type Vocabulary,
  vocabularyOf,
} from '../system-sim/vocabulary.js';
import type { SimInvocation, SimValues } from './commands/sim.js';
import { hanging } from './hanging.js';
import type { Output } from './output.js';
import {
  DRAFT_ADVICE,
  draftOf,
  type Receiver,
  receiversOf,
  requestTexts,
  unhandledRequestWarnings,
} from './sim-requests.js';

export const NOT_DETERMINISTIC =
  'The code is not deterministic: look for I/O, and for variables of modules or packages. ' +
  'Keep all state in the contexts, and in the memory of the checks and stubs.';

export const NO_ACTIVITY = 'no actor got a message or changed its state';
export const NOTHING_TESTED = `Nothing was tested, because ${NO_ACTIVITY}.`;
export const IDLE_ADVICE = "To test the system, list the application's events in 'requests'.";

const CHECKS = ['invariant', 'eventually', 'sometimes', 'linearizable'] as const;

/** What a search tests, as plain data. */
export interface SystemSearch {
  /** The kinds of faults that the system allows, each with its actors if it has a list. */
  readonly allowed: readonly { readonly kind: string; readonly actors?: readonly string[] }[];
  /** The kinds of faults that are on by default, and that `faults` turn off. */
  readonly turnedOff: readonly string[];
  /** The actors and families between which each message arrives exactly once. */
  readonly reliable: readonly string[];
  /** The sentences that name those messages, and say how to search the rest. */
  readonly assumption: readonly string[];
  /** The names of the conditions of `sometimes`. */
  readonly conditions: readonly string[];
  readonly checks: readonly string[];
  readonly vocabulary: Vocabulary;
  readonly receivers: readonly Receiver[];
  /** Whether the module has the field `requests`, even an empty one. */
  readonly hasRequestsField: boolean;
}

export function searchOf(system: SystemDefinition): SystemSearch {
  const kinds = (Object.keys(DEFAULT_FAULTS) as (keyof SystemFaults)[]).filter((kind) => {
    return hasLossyLinks(system) || !LOSSY_FAULTS.includes(kind);
  });
  const allowed = kinds.flatMap((kind) => {
    const actors = system.faults?.[kind] ?? DEFAULT_FAULTS[kind];
    if (typeof actors === 'boolean') return actors ? [{ kind }] : [];
    return actors.length > 0 ? [{ kind, actors }] : [];
  });
  const conditions = Object.keys(system.sometimes ?? {});
  const checks = CHECKS.filter((it) => (it === 'sometimes' ? conditions.length > 0 : system[it]));
  return {
    allowed,
    turnedOff: kinds.filter((it) => DEFAULT_FAULTS[it] && !allowed.some(({ kind }) => kind === it)),
    reliable: [...reliableNamesOf(system)],
    assumption: assumptionOf(system),
    conditions,
    checks,
    vocabulary: vocabularyOf(system),
    receivers: receiversOf(system),
    hasRequestsField: system.requests !== undefined,
  };
}

function assumptionOf(system: SystemDefinition): string[] {
  const names = [...reliableNamesOf(system)].map((name) => {
    return isFamily(system, name) ? `the members of ${name}` : name;
  });
  const [first, second] = names;
  if (first === undefined) return [];
  const isAlone = second === undefined && Object.hasOwn(system.actors, first);
  const ends = isAlone ? `from ${first} to itself` : `between ${listText(names)}`;
  const rest = isAlone ? 'their loss in a crash' : 'their loss, duplication and reordering';
  return [
    `Assumed: messages ${ends} arrive exactly once and in order.`,
    `Add 'lossy: true' to also search ${rest}.`,
  ];
}

export function searchDefaults({ values, given }: SimInvocation): Partial<SimValues> {
  if (given.has('nodes') || given.has('durationSeconds')) {
    throw usage(
      '--nodes and --duration do not apply to a system: the module lists its actors, ' +
        'and a run is measured in steps. To search longer, use --seeds',
    );
  }
  const { seed, seeds, keep, trace } = values;
  return {
    ...((seed ?? seeds) === undefined && { seeds: { first: 1, last: SEARCH_SEEDS } }),
    ...((keep ?? trace) === undefined && { shrink: true }),
  };
}

/** What the runs have exercised, in the fields of `--json`. */
export interface SearchSummary {
  /** The actors and families between which each message has arrived exactly once. */
  readonly reliable: readonly string[];
  /** The sentences that say so. */
  readonly assumption: readonly string[];
  readonly unreached: readonly string[];
  /** The types of the events that were sent, but that no transition took. */
  readonly untaken: readonly string[];
  /** The types of the events that a machine handles, but that no run has sent or raised. */
  readonly unsent: readonly string[];
  /** The source of a `requests` field that sends those events, if the module has no such field. */
  readonly requestsDraft: string | undefined;
  /** Whether no actor has got a message or changed its state, so that nothing was tested. */
  readonly isIdle: boolean;
  readonly uncalledStubs: readonly string[];
  /** With `--from`: the number of deploys, and the old states that were stored at one or none. */
  readonly deploys?: {
    readonly count: number;
    readonly from: readonly string[];
    readonly neverFrom: readonly string[];
  };
  /** Says that the long runs did not end. */
  readonly cutShort: string | undefined;
  /** Says why the checks may have passed without testing anything. */
  readonly caveat: string | undefined;
  readonly warnings: readonly string[];
  /** The goals that no run has reached. They fail the default search. */
  readonly unmet: readonly string[];
}

/**
 * A failure ends the search early, so its summary claims no unmet goals. `isPartial` means that no
 * phase has passed. The summary then does not call the system idle, or any event unsent.
 */
export function summaryOf(
  search: SystemSearch,
  counters: Counters,
  { hasFailed, isPartial = hasFailed }: { hasFailed: boolean; isPartial?: boolean },
): SearchSummary {
  const cut = counters[`${FACTS.longRun}cut short`];
  const limit = `${formatCount(LONG_RUN.stepsMax)} steps (fewer if contexts are large)`;
  const unsent = isPartial ? [] : unsentEvents(search.vocabulary, subjectsOf(counters, 'event'));
  return {
    reliable: search.reliable,
    assumption: search.assumption,
    unreached: missing(counters, 'state'),
    untaken: missing(counters, 'event'),
    unsent,
    requestsDraft: search.hasRequestsField ? undefined : draftOf(search.receivers, unsent),
    isIdle: !isPartial && !counters[ACTIVE_RUNS],
    uncalledStubs: missing(counters, 'stub'),
    ...deploysOf(counters),
    cutShort: cut
      ? `Runs were cut short: ${plural(cut, 'long run')} reached the limit of ${limit}.`
      : undefined,
    caveat: caveatOf(search),
    warnings: [
      ...warningsOf(search, counters),
      ...(hasFailed ? [] : [...uncheckedCalls(counters), ...ignoredMessages(counters)]),
    ],
    unmet: hasFailed ? [] : unmetGoals(counters),
  };
}

/** A pass means little if nothing was checked, or if the runs never got to the hard part. */
export function printPassedSearch(
  { allowed, checks, receivers }: SystemSearch,
  summary: SearchSummary,
  output: Output,
): void {
  const print = (heading: string, items: readonly string[], none = ''): void => {
    const text = items.join(', ') || none;
    if (text !== '') output.print(hanging(`${heading}: `, text, output.columns));
  };
  print('Checks', checks, 'only that no actor throws');
  print('Requests', requestTexts(receivers));
  const faults = allowed.map(
    ({ kind, actors }) => kind + (actors ? ` (${actors.join(', ')})` : ''),
  );
  print('Faults', faults, 'none');
  const { deploys } = summary;
  if (deploys !== undefined) {
    print(`Deployed ${plural(deploys.count, 'time')}, from`, deploys.from, 'no stored state');
    print('Never deployed from', deploys.neverFrom);
  }
  print('States never reached', summary.unreached, 'none');
  print('Events sent but never taken', summary.untaken);
  print('Stubs never called', summary.uncalledStubs);
  if (summary.cutShort !== undefined) output.print(summary.cutShort);
  if (summary.caveat !== undefined) output.note(summary.caveat);
}

/** A protocol without `lossy` passes too easily, so this follows the last verdict of each pass. */
export function printAssumption({ assumption }: SearchSummary, output: Output): void {
  for (const sentence of assumption) output.print(hanging('', sentence, output.columns));
}

/** Prints the events that no run has sent, after the last verdict. */
export function printUntested(summary: SearchSummary, output: Output): void {
  const { unsent, requestsDraft, isIdle } = summary;
  if (unsent.length > 0) {
    output.print(hanging('Events handled but never sent: ', unsent.join(', '), output.columns));
  }
  if (requestsDraft !== undefined) {
    output.print(hanging('', DRAFT_ADVICE, output.columns));
    output.print(requestsDraft.replace(/^/gm, '  '));
  } else if (isIdle) output.print(IDLE_ADVICE);
}

function deploysOf(counters: Counters): Pick<SearchSummary, 'deploys'> {
  const count = counters[`${FACTS.deploy}done`];
  if (count === undefined) return {};
  const neverFrom = missing(counters, 'deployedFrom');
  const from = subjectsOf(counters, 'deployedFrom').filter((it) => !neverFrom.includes(it));
  return { deploys: { count, from, neverFrom } };
}

function caveatOf({ checks }: SystemSearch): string | undefined {
  if (checks.length > 0) return undefined;
  return "The module has no checks; add 'invariant' or 'eventually'.";
}

function warningsOf(search: SystemSearch, counters: Counters): string[] {
  const { vocabulary, receivers } = search;
  const unknown = (fact: Fact, noun: string, known: readonly string[]): string[] =>
    subjectsOf(counters, fact).map((name) => {
      const nearest = nearestName(name, known);
      const advice = nearest === undefined ? '' : `; did you mean '${nearest}'?`;
      return `a check asks for the ${noun} '${name}', which no machine of the system has${advice}`;
    });
  return [
    ...unhandledRequestWarnings(receivers),
    ...subjectsOf(counters, 'deployWarning'),
    ...unknown('unknownState', 'state', vocabulary.states),
    ...unknown('unknownTag', 'tag', vocabulary.tags),
    ...unknown('unknownEvent', 'event', vocabulary.events),
    ...subjectsOf(counters, 'unusedCode').map((name) => {
      const problem =
        'returned a function, a generator or a promise, which the search does not run';
      return `${name} ${problem}; return the result directly`;
    }),
    ...subjectsOf(counters, 'arrayResult').map((name) => {
      return `'${name}' returned an array, which always passes; return false or a text to fail`;
    }),
  ];
}

/** If no call at all has a result, `unmetGoals` says so. */
function uncheckedCalls(counters: Counters): string[] {
  if (missing(counters, 'call').length > 0) return [];
  return missing(counters, 'operation').map((name) => {
    return `linearizable checked no ${name}, because none returned a known result`;
  });
}

function ignoredMessages(counters: Counters): string[] {
  const messages = subjectsOf(counters, 'ignored').sort();
  if (messages.length === 0) return [];
  return [
    `some messages were ignored, because their receiver had finished: ${messages.join(', ')}`,
  ];
}

function unmetGoals(counters: Counters): string[] {
  const remedy = "emit { type: 'call' } and then { type: 'return' } from a client";
  return [
    ...missing(counters, 'sometimes').map((name) => `sometimes '${name}' was true in no run`),
    ...missing(counters, 'call').map(() => {
      return `linearizable checked nothing, because no call returned a known result; ${remedy}`;
    }),
  ];
}
