/** Runs `conclave admin`: sends a command to a running server and prints the reply. */

import { RECOVERY_HINT } from '../../../machines/topology/layout.js';
import { isLoopback, plainHost } from '../../runtime/support/addresses.js';
import { plural } from '../../runtime/support/counts.js';
import { usage } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import {
  type ADMIN_VERBS,
  parseAdminRequest,
  WITH_WARNINGS,
} from '../../services/redis/admin/admin-request.js';
import type { SystemStatus } from '../../services/system/cluster/access/system-admin.js';
import type { MeasuredServer } from '../../store/topology/server-report.js';
import type { ShardSurvey } from '../../store/topology/shard-survey.js';
import { rangesOf, showMoves, showTopShards } from './admin-shards.js';
import { showSystem } from './admin-system.js';
import { type AdminTarget, withTarget } from './admin-target.js';
import type { ExitCode } from './command.js';
import type { AdminInvocation } from './commands/admin.js';
import { passwordIn } from './input-text.js';
import type { Output } from './output.js';
import { renderTable } from './table.js';

type ChangeVerb = Exclude<
  (typeof ADMIN_VERBS)[number]['verb'],
  'status' | 'servers' | 'query' | 'backup'
>;

const PORT_OPTIONS = ['host', 'port', 'passwordFile', 'tls', 'cacert', 'cert', 'key', 'sni'];
const READ_ONLY: readonly string[] = ['status', 'servers', 'query'];
/** A drain that finishes within this time prints no progress. */
const QUIET_DRAIN_MS = 3_000;
const DRAIN_POLL_MS = 1_000;
const CONTINUES = 'a change that has begun continues: repeat the command to wait for it again';

export async function runAdmin(invocation: AdminInvocation): Promise<ExitCode> {
  const { operands, output, signal } = invocation;
  // Report invalid arguments before connecting.
  const request = parseAdminRequest(operands);
  const { verb } = request;
  const address = targetOf(invocation);
  if (request.verb === 'backup') {
    return (await import('./backup-run.js')).runBackup(address, request.file, invocation);
  }
  if (!READ_ONLY.includes(verb)) return runChange(address, invocation);
  const document = JSON.parse(await withTarget(address, signal, (ask) => ask(operands)));
  if (output.settings.json) output.report(document);
  else if (verb === 'status') showStatus(output, document);
  else if (verb === 'servers') showMembers(output, document);
  else showConfiguration(output, document);
  return 0;
}

async function runChange(
  address: AdminTarget,
  { operands, output, signal }: AdminInvocation,
): Promise<ExitCode> {
  const finished = new AbortController();
  const [verb = '', server = ''] = operands;
  if (['drain', 'replace'].includes(verb.toLowerCase())) {
    void reportDrain(address, server, output, finished.signal);
  }
  const text = await withTarget(address, signal, (ask) => ask([WITH_WARNINGS, ...operands]))
    .catch((error: unknown) => {
      if (signal.aborted) output.note(CONTINUES);
      throw error;
    })
    .finally(() => finished.abort());
  const warnings: readonly string[] = text === 'OK' ? [] : JSON.parse(text);
  for (const warning of warnings) output.warn(warning);
  output.report({ ok: true, ...(warnings.length > 0 && { warnings }) });
  // Scripts may compare the output with `done`, and take any text on standard error as a warning.
  const isForPerson = process.stdout.isTTY === true || output.settings.verbose;
  output.print(isForPerson ? `done: ${output.pasteable(describeChange(operands))}` : 'done');
  return 0;
}

/** Prints the progress of a drain whenever it changes, until `signal` is aborted. */
async function reportDrain(
  address: AdminTarget,
  server: string,
  output: Output,
  signal: AbortSignal,
): Promise<void> {
  let printed: string | undefined;
  await sleep(QUIET_DRAIN_MS, { signal });
  for (; !signal.aborted; await sleep(DRAIN_POLL_MS, { signal })) {
    // The command's own connection reports a failure of the server.
    const reply = await withTarget(address, signal, (ask) => ask(['servers'])).catch(() => '[]');
    const servers: readonly MeasuredServer[] = JSON.parse(reply);
    const progress = servers.find((it) => it.server === server)?.drainWaitsFor;
    if (!progress || progress === printed || signal.aborted) continue;
    printed = progress;
    output.note(`draining ${server}: ${progress}`);
  }
}

/** Describes the state after a change. A repeated change may have found that state already. */
function describeChange([verb = '', ...words]: readonly string[]): string {
  const [first = '', second] = words;
  const subject = (noun: string, names: readonly string[]): string =>
    names.length === 1 ? `${noun} ${names[0]} is` : `${noun}s ${names.join(', ')} are`;
  const groups = subject(
    'group',
    words.map((word) => word.replace(/:.*/, '')),
  );
  const group = first === '0' ? 'the controller' : `group ${first}`;
  const replicas =
    second === undefined ? 'a new replica' : `at least ${plural(Number(second), 'replica')}`;
  const descriptions: Record<ChangeVerb, string> = {
    join: `${groups} now in the store; 'conclave admin status' shows the shards of each group`,
    leave: `${groups} no longer in the store, and the other groups have all shards`,
    move: `${subject('shard', first.split(','))} now in group ${second}`,
    transfer: `${second} is now the leader of ${group}`,
    'add-replica': `${group} now has ${replicas}`,
    'remove-replica': `${second} is no longer a replica of ${group}`,
    snapshot: `this server's replicas of ${group} have written snapshots`,
    drain: `server ${first} is drained: its replicas are on the other servers`,
    undrain: `server ${first} is no longer draining`,
    remove: `server ${first} is no longer in the cluster`,
    replace: `server ${first} is ${first === second ? 'rebuilt' : `replaced by ${second}`}`,
    'finish-upgrade': 'the rolling upgrade is finished',
    stop: 'the server is stopping',
  };
  return descriptions[verb.toLowerCase() as ChangeVerb];
}

/** Reads the connection options, and warns if they would send the password in clear text. */
function targetOf({ values, given, output }: AdminInvocation): AdminTarget {
  const { data, host, port, cacert, cert, key, sni } = values;
  if (data !== undefined) {
    if (!PORT_OPTIONS.some((it) => given.has(it))) return { dataDir: data };
    throw usage('--data needs no address, password or certificate: leave those options out');
  }
  const password = passwordIn(values.passwordFile);
  const usesTls = values.tls || [cacert, cert, key, sni].some((it) => it !== undefined);
  if (password !== undefined && !usesTls && !isLoopback(plainHost(host))) {
    output.warn(
      'the password crosses the network in clear text: use --tls, here and on the server',
    );
  }
  return { host, port, password, tls: usesTls ? { cacert, cert, key, sni } : undefined };
}

interface Status extends ShardSurvey {
  /** A system on a single server has only this field. */
  readonly system?: SystemStatus;
  readonly clusterId?: string;
  readonly conflict?: string;
  readonly servers?: readonly MeasuredServer[];
  readonly unfinishedUpgrade?: string;
  readonly lostShards?: readonly number[];
  readonly disk: { readonly isShort: boolean } | null;
  readonly configuration: number | null;
  readonly groups: readonly GroupStatus[];
  readonly leavingGroups?: readonly GroupStatus[];
}

interface GroupStatus {
  readonly group: number;
  /** The group's shards in the newest configuration. */
  readonly shards: readonly number[];
  readonly replicas: readonly {
    readonly node: string;
    readonly isAlive: boolean;
    readonly isLeader: boolean;
    readonly commitIndex: number | null;
  }[];
}

/**
 * All groups, each with the shards that it serves now. A shard without details is listed under its
 * last known owner: both the shard's group and the controller are down.
 */
function currentGroups({ groups, leavingGroups = [], shardDetails = [] }: Status): GroupStatus[] {
  const leaving = leavingGroups.filter((it) => !groups.some(({ group }) => group === it.group));
  const holders = new Map(groups.flatMap(({ group, shards }) => shards.map((it) => [it, group])));
  for (const { shard, group } of shardDetails) holders.set(shard, group);
  const shards = [...holders.keys()].sort((a, b) => a - b);
  return [...groups, ...leaving]
    .sort((a, b) => a.group - b.group)
    .map((it) => ({ ...it, shards: shards.filter((shard) => holders.get(shard) === it.group) }));
}

function showStatus(output: Output, status: Status): void {
  const { system, configuration, disk, servers, lostShards, moves, shardDetails } = status;
  if (system !== undefined) {
    showSystem(output, system);
    if (system.cluster === undefined) return;
    output.print('');
  }
  const groups = currentGroups(status);
  const rows = groups.flatMap(({ group, shards, replicas }) =>
    replicas.map((it, at) => [
      at === 0 ? String(group) : '',
      it.node,
      it.isAlive ? (it.isLeader ? 'leader' : 'follower') : 'down',
      String(it.commitIndex ?? ''),
      at === 0 ? rangesOf(shards) : '',
    ]),
  );
  const columns = {
    group: 'right',
    replica: 'left',
    state: 'left',
    committed: 'right',
    shards: 'left',
  } as const;
  output.print(renderTable(columns, rows, output.colours, output.terminalColumns));
  if (status.clusterId !== undefined) output.print(`cluster ${status.clusterId}`);
  if (status.conflict !== undefined) {
    output.print(`not serving: ${status.conflict}`);
    return;
  }
  output.print(`configuration ${configuration ?? 'unknown: the controller is not responding'}`);
  for (const { group, replicas } of groups) {
    if (replicas.some(({ isAlive, isLeader }) => isAlive && isLeader)) continue;
    const aliveCount = replicas.filter(({ isAlive }) => isAlive).length;
    const answering = `${aliveCount} of ${replicas.length} replicas are up`;
    output.print(`no leader of group ${group} is reachable from this server: ${answering}`);
    if (servers !== undefined && 2 * aliveCount <= replicas.length) {
      output.print(output.pasteable(RECOVERY_HINT));
    }
  }
  if (lostShards !== undefined) {
    output.print(
      `shards ${rangesOf(lostShards)} were deleted by an earlier release and were recreated empty`,
    );
  }
  if (disk?.isShort === true) {
    output.print('the disk is nearly full: commands that add data are refused');
  }
  if (status.unfinishedUpgrade !== undefined) {
    output.print(output.pasteable(status.unfinishedUpgrade));
  }
  if (moves !== undefined) showMoves(output, moves);
  else if (shardDetails !== undefined) {
    output.print('shard moves unknown: the controller is not responding');
  }
  if (system === undefined) showTopShards(output, shardDetails ?? []);
  if (servers === undefined) return;
  output.print('');
  showServers(output, servers);
  showLanes(output, servers);
}

function showMembers(output: Output, servers: readonly MeasuredServer[]): void {
  showServers(output, servers);
  if (2 * servers.filter(({ isConnected }) => isConnected).length > servers.length) return;
  const hint = output.pasteable(RECOVERY_HINT);
  output.print(`no majority of the servers is reachable: start them; ${hint}`);
}

function showServers(output: Output, servers: readonly MeasuredServer[]): void {
  const columns = {
    server: 'left',
    address: 'left',
    state: 'left',
    'round trip': 'right',
    'clock offset': 'right',
    release: 'left',
    replicas: 'left',
  } as const;
  const ms = (value: number | null) => (value === null ? '' : `${value.toFixed(1)} ms`);
  const rows = servers.map(({ server, place, isConnected, isLeaving, ...it }) => {
    const state = isConnected ? (isLeaving ? 'draining' : 'up') : 'unreachable';
    const times = [ms(it.roundTripMs), ms(it.clockAheadMs)];
    return [server, place, state, ...times, it.release ?? '', it.replicas.join(', ')];
  });
  output.print(renderTable(columns, rows, output.colours, output.terminalColumns));
  const version = servers.find(({ isConnected }) => isConnected)?.clusterVersion;
  output.print(`cluster version ${version}`);
  for (const { server, reason, certificateEnd, isNeeded, drainWaitsFor } of servers) {
    if (drainWaitsFor) output.print(`draining ${server}: ${drainWaitsFor}`);
    if (isNeeded) output.print(`${server} must not stop: a group would lose its majority`);
    if (reason !== null) output.print(`${server} cannot be reached: ${reason}`);
    if (certificateEnd === null) continue;
    output.print(`the certificate of ${server} expires on ${certificateEnd.slice(0, 10)}`);
  }
}

function showLanes(output: Output, servers: readonly MeasuredServer[]): void {
  const columns = {
    to: 'left',
    lane: 'left',
    state: 'left',
    sent: 'right',
    dropped: 'right',
    'bytes queued': 'right',
  } as const;
  const rows = servers.flatMap(({ server, lanes }) =>
    Object.entries(lanes ?? {}).map(([lane, it], at) => {
      const counts = [it.sentCount, it.droppedCount, it.waitingBytes].map(String);
      return [at === 0 ? server : '', lane, it.isUp ? 'up' : 'down', ...counts];
    }),
  );
  if (rows.length > 0) output.print(`\n${renderTable(columns, rows, output.colours)}`);
}

interface Configuration {
  readonly number: number;
  readonly isComplete: boolean;
  readonly groups: readonly { readonly group: number; readonly shards: readonly number[] }[];
}

function showConfiguration(output: Output, { number, isComplete, groups }: Configuration): void {
  output.print(`configuration ${number}${isComplete ? '' : ', shards are still moving'}`);
  const columns = { group: 'right', shards: 'left' } as const;
  const rows = groups.map(({ group, shards }) => [String(group), rangesOf(shards)]);
  output.print(renderTable(columns, rows, output.colours));
}
