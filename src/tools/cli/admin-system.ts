/** The part of `conclave admin status` that shows a system's actors. */
import type { SystemStatus } from '../../services/system/cluster/access/system-admin.js';
import { escapeControls } from './control-characters.js';
import type { Output } from './output.js';
import { renderTable } from './table.js';

const COLUMNS = {
  name: 'left',
  kind: 'left',
  status: 'left',
  waiting: 'right',
  'dead letters': 'right',
  exceptions: 'right',
  'last error': 'left',
} as const;

export function showSystem(output: Output, { actors, cluster }: SystemStatus): void {
  const rows = actors.map(({ name, isFamily, status, lastError, ...counts }) => [
    escapeControls(name),
    isFamily ? 'family' : 'actor',
    status,
    ...[counts.waiting, counts.deadLetters, counts.exceptions].map(String),
    escapeControls(lastError ?? ''),
  ]);
  output.print(renderTable(COLUMNS, rows, output.colours, output.terminalColumns));
  if (cluster === undefined) return;
  const { active, server, version, canRunActors } = cluster;
  const runner = active && `${active.server} runs the actors, with version ${active.version}`;
  output.print(escapeControls(runner ?? 'no server is known to run the actors'));
  if (version !== active?.version) output.print(escapeControls(`${server} has version ${version}`));
  if (!canRunActors) output.print(`${server} cannot take over now: see its log`);
}
