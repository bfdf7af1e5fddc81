/** Prints a linearizability violation: the operations, and where every ordering of them fails. */
import { plural } from '../../runtime/support/counts.js';
import { describeOperation } from '../checker/describe.js';
import type { Failure, LinearizedStep, Operation } from '../checker/public.js';
import { visibleJson, visibleText } from '../checker/visible-text.js';
import type { Output } from './output.js';
import { type Columns, renderTable } from './table.js';

/** Longer tables show only the rows around the failing operation. */
const ROWS_MAX = 60;
const PREFIXES_MAX = 4;
const STEPS_MAX = 20;

export function printFailure(failure: Failure, output: Output): void {
  const { key, operations, core, failing } = failure;
  output.print(`\nkey ${visibleJson(key)}, ${plural(operations.length, 'operation')}:`);
  output.print(operationTable(operations, failing, output));
  if (core.length < operations.length) {
    output.print(`\nthe smallest failing subset, ${plural(core.length, 'operation')}:`);
    output.print(operationTable(core, failing, output));
  }
  const { longestPrefix, corePrefixes } = failure;
  output.print(
    `\nthe longest linearizable prefix has ${plural(longestPrefix.length, 'operation')}, ` +
      'shown in order with the state after each:',
  );
  output.print(steps(longestPrefix));
  output.print(
    `\nno order explains ${describeOperation(failing)} of ${visibleText(failing.client)}`,
  );
  if (corePrefixes.length === 0 || core.length === operations.length) return;
  output.print('\nlinearizable prefixes of the smallest failing subset:');
  const shown = [...corePrefixes].sort((a, b) => b.length - a.length).slice(0, PREFIXES_MAX);
  for (const prefix of shown) output.print(`  ${inline(prefix)}`);
  const more = corePrefixes.length - shown.length;
  if (more > 0) output.print(`  … and ${more} more`);
}

const COLUMNS: Columns = {
  '  call ns': 'right',
  'return ns': 'right',
  client: 'left',
  operation: 'left',
};

function operationTable(
  operations: readonly Operation[],
  failing: Operation,
  { colours }: Output,
): string {
  const at = Math.max(
    0,
    operations.findIndex((operation) => isSame(operation, failing)),
  );
  const last = Math.min(operations.length, Math.max(at + 10, ROWS_MAX));
  const first = Math.max(0, last - ROWS_MAX);
  const rows = operations
    .slice(first, last)
    .map((operation) => [
      String(operation.call),
      String(operation.return ?? 'open'),
      visibleText(operation.client),
      `${describeOperation(operation)}${isSame(operation, failing) ? '   <- fails' : ''}`,
    ]);
  const lines = renderTable(COLUMNS, rows, colours).split('\n');
  if (first > 0) lines.splice(1, 0, `  … ${plural(first, 'operation')} before`);
  const after = operations.length - last;
  if (after > 0) lines.push(`  … ${plural(after, 'operation')} after`);
  return lines.join('\n');
}

const isSame = (a: Operation, b: Operation): boolean =>
  a.call === b.call && a.client === b.client && a.op === b.op && a.value === b.value;

function steps(prefix: readonly LinearizedStep[]): string {
  if (prefix.length === 0) return '  (none)';
  const first = Math.max(0, prefix.length - STEPS_MAX);
  const lines = prefix.slice(first).map(({ operation, state }) => {
    const client = visibleText(operation.client);
    return `  ${client}: ${describeOperation(operation)}  => ${visibleText(state)}`;
  });
  if (first > 0) lines.unshift(`  … ${plural(first, 'operation')} before`);
  return lines.join('\n');
}

function inline(prefix: readonly LinearizedStep[]): string {
  const shown = prefix.slice(-STEPS_MAX).map(({ operation }) => describeOperation(operation));
  if (shown.length < prefix.length) shown.unshift('…');
  const state = prefix.at(-1)?.state;
  return state === undefined ? '(nothing)' : `${shown.join(', ')}  => ${visibleText(state)}`;
}
