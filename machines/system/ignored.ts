/** The events that each state of a system's server ignores on purpose, with the reason. */
import type { AnyStateNode } from 'xstate';
import type { Ignored } from '../chart.js';
import { serverMachine } from './server.js';

const IMPOSSIBLE =
  'The server gets this event only in the states that handle it, and asserts that.';
const CLOSES_LATER = 'The server is withdrawn, and retires when its current work ends.';

function ignoredBelow(
  node: AnyStateNode,
  unhandled: readonly string[],
): [string, Ignored[string]][] {
  const events = unhandled.filter((it) => !(it in node.on));
  const children = Object.values(node.states);
  if (children.length > 0) return children.flatMap((it) => ignoredBelow(it, events));
  const reasons = events.map((it) => [it, it === 'closeRequested' ? CLOSES_LATER : IMPOSSIBLE]);
  return [[node.path.join('.'), Object.fromEntries(reasons)]];
}

export const ignoredByServer: Ignored = Object.fromEntries(
  ignoredBelow(serverMachine.root.states['role'] as AnyStateNode, serverMachine.events),
);
