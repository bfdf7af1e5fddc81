/** Says that an event of a user's system took no transition, and why. No guard runs for that. */

import { activePaths } from '../../../runtime/chart-model/paths.js';
import { listText } from '../../../runtime/support/list-of.js';
import type { StateValue, TraceEvent } from '../../../runtime/trace/record.js';
import { type ChartSource, hasFinished, matchesEvent, statesOfChart } from './chart-events.js';
import type { Recording } from './recording.js';
import { causeText } from './system-text.js';
import { retryText } from './timers.js';

/** Describes a step that took no transition, without its subject. Undefined for any other event. */
export function ignoredText(recording: Recording, event: TraceEvent): string | undefined {
  if (event.type !== 'transition' || !recording.ignored.has(event)) return undefined;
  const step = recording.withDetails(event);
  if (step.retry !== undefined) return retryText(step.retry, String(step.error));
  const chart = recording.chartOf(recording.describer.actorOf(event.actor));
  // A trace has neither the chart nor the state of a child that stays where it is.
  const reason = step.receiver === undefined ? whyIgnored(chart, step.to, step.event) : '';
  return `ignores ${causeText(step)}${reason && `: ${reason}`}`;
}

/**
 * Explains why an event took no transition. XState tries each transition for the event in each
 * active state until one is enabled, so all of their guards were false. Empty without a chart.
 */
function whyIgnored(chart: ChartSource | undefined, value: StateValue, type: string): string {
  const states = statesOfChart(chart);
  const active = ['', ...activePaths(value)];
  if (states[0] === undefined) return '';
  if (hasFinished(chart, value)) return 'the machine is in a final state';
  const tried = states.flatMap((it) => (active.includes(it.path) ? it.transitions : []));
  const guards = tried.flatMap((it) => (matchesEvent(it.event, type) && it.guard) || []);
  const names = [...new Set(guards)].map((it) => `[${it}]`);
  if (names.length === 0) return 'no active state handles it';
  const list = listText(names);
  return names.length === 1 ? `the guard ${list} is false` : `the guards ${list} are false`;
}
