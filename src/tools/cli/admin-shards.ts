/** The part of `conclave admin status` that shows shard moves, sizes and rates. */
import { formatCount, plural } from '../../runtime/support/counts.js';
import type { MoveReport, ShardReport } from '../../store/topology/shard-survey.js';
import type { Output } from './output.js';
import { formatBytes } from './quantities.js';
import { renderTable } from './table.js';

/** The number of largest shards, and of busiest shards, that are shown. */
const TOP_COUNT = 5;

const STAGES: Readonly<Record<Exclude<MoveReport['waitsFor'], 'group'>, string>> = {
  earlierMoves: 'earlier moves to finish',
  turn: 'the copy to start',
  copy: 'the copy to finish',
  handover: 'the last writes to arrive',
  deletion: 'the source to delete its copy',
};

/** Moves that differ only in their shard share a row. */
export function showMoves(output: Output, moves: readonly MoveReport[]): void {
  if (moves.length === 0) return;
  const rows = new Map<string, { readonly cells: readonly string[]; readonly shards: number[] }>();
  for (const move of moves) {
    const cells = [`group ${move.from}`, `group ${move.to}`, reasonOf(move)];
    const key = `${move.configuration} ${cells}`;
    const row = rows.get(key) ?? { cells, shards: [] };
    rows.set(key, row);
    row.shards.push(move.shard);
  }
  const columns = { from: 'left', to: 'left', 'waiting for': 'left', shards: 'left' } as const;
  const table = [...rows.values()].map(({ cells, shards }) => [...cells, rangesOf(shards)]);
  output.print(`\n${plural(moves.length, 'unfinished shard move')}`);
  output.print(renderTable(columns, table, output.colours, output.terminalColumns));
}

function reasonOf({ waitsFor, downGroups }: MoveReport): string {
  if (waitsFor !== 'group') return STAGES[waitsFor];
  if (downGroups.length === 1) return `group ${downGroups[0]}, which is down`;
  return `groups ${downGroups.join(' and ')}, which are down`;
}

export function showTopShards(output: Output, shards: readonly ShardReport[]): void {
  showTop(output, 'largest shards', shards, 'bytes');
  showTop(output, 'busiest shards', shards, 'operationsPerSecond');
  const silent = new Set(shards.filter((it) => it.bytes === undefined).map((it) => it.group));
  if (silent.size === 0) return;
  const groups = `${silent.size === 1 ? 'group' : 'groups'} ${[...silent].join(', ')}`;
  output.print(`\nno sizes or rates from ${groups}: the leader is down`);
}

function showTop(
  output: Output,
  title: string,
  all: readonly ShardReport[],
  measure: 'bytes' | 'operationsPerSecond',
): void {
  const shards = all
    .filter((it) => (it[measure] ?? 0) > 0)
    .sort((a, b) => (b[measure] ?? 0) - (a[measure] ?? 0))
    .slice(0, TOP_COUNT);
  if (shards.length === 0) return;
  const columns = {
    shard: 'right',
    group: 'right',
    keys: 'right',
    size: 'right',
    'operations/s': 'right',
  } as const;
  const rows = shards.map(({ shard, group, keys = 0, bytes = 0, operationsPerSecond = 0 }) => [
    String(shard),
    String(group),
    formatCount(keys),
    formatBytes(bytes),
    formatCount(Math.ceil(operationsPerSecond)),
  ]);
  output.print(`\n${title}\n${renderTable(columns, rows, output.colours)}`);
}

/** Formats sorted shard numbers as ranges, such as `0-3, 7`. */
export function rangesOf(shards: readonly number[]): string {
  const ranges: [number, number][] = [];
  for (const shard of shards) {
    const last = ranges.at(-1);
    if (last !== undefined && last[1] === shard - 1) last[1] = shard;
    else ranges.push([shard, shard]);
  }
  return ranges.map(([from, to]) => (from === to ? `${from}` : `${from}-${to}`)).join(', ');
}
