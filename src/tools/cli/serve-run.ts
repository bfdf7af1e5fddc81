/** Runs a server for `conclave serve` until a signal or an admin command stops it. */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { resolve } from 'node:path';
import { slashed } from '../../runtime/platform/system.js';
import { untilAborted } from '../../runtime/support/aborted.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { DEFAULT_HOST, type RedisServerOptions } from '../../services/redis/server/serve-redis.js';
import { ELECTION_BETWEEN_MS, ELECTION_MS } from '../../store/replicas/options.js';
import { assertPortFree, DEFAULT_HTTP_PORT, LivePage } from '../live/live-page.js';
import { feedPages } from '../live/server-feed.js';
import type { ExitCode } from './command.js';
import { passwordIn, readInputText } from './input-text.js';
import { longFlag } from './options.js';
import type { Output } from './output.js';
import { type ServerKind, serverKindOf, startKind } from './serve-kinds.js';
import { openLog } from './serve-log.js';
import { serveOptions as options, type ServeInvocation } from './serve-options.js';
import type { RunningServer } from './serve-server.js';

import { tuneCompilers } from './serve-tuning.js';

type Values = ServeInvocation['values'];

const DATA = './conclave-data';

export async function runServer(invocation: ServeInvocation): Promise<ExitCode> {
  const { output, signal } = invocation;
  const values = withFile(invocation.values, invocation.given);
  const telemetry = openLog(invocation, values);
  const kind = serverKindOf(values);
  const options = serverOptions(values);
  tuneCompilers();
  // Check the port first, so that a conflict is reported before anything starts.
  const { httpPort = DEFAULT_HTTP_PORT, httpSocket, allowFaults } = values;
  const hasPage = wantsPage(kind, values);
  if (hasPage && httpSocket === undefined) await assertPortFree(httpPort);
  const opening = hasPage ? openPage(values, output) : Promise.resolve(undefined);
  // The visualizer starts in parallel with the server. Its error is thrown at a later `await`.
  opening.catch(() => {});
  if (httpSocket !== undefined) await opening;
  let server: RunningServer | undefined;
  try {
    if (values.healthPort !== undefined) {
      await telemetry.listen(values.host ?? DEFAULT_HOST, values.healthPort, '--health-port');
    }
    server = await startKind(kind, { ...options, signal, telemetry }, values.system);
    const { shown } = server;
    if (shown) feedPages(shown.store, shown.frontEnd, { password: options.password, allowFaults });
    const page = await opening;
    if (shown) page?.show(shown.exhibit());
    const addresses = {
      ...server.addresses,
      ...(page !== undefined && { http: page.address }),
      ...(telemetry.address !== undefined && { health: telemetry.address }),
    };
    output.write(readyLine(addresses, output.settings.json));
    await Promise.race([untilAborted(signal), server.stopped]);
    return 0;
  } catch (error) {
    if (signal.aborted) return 0;
    throw error;
  } finally {
    await opening.then((page) => page?.close()).catch(() => {});
    await Promise.resolve(server?.close()).finally(() => telemetry.close());
  }
}

/** Only Redis has the visualizer by default: other kinds of server leave its port free. */
function wantsPage(kind: ServerKind, { http, httpPort, httpSocket, allowFaults }: Values): boolean {
  return kind === 'redis' ? http : allowFaults || (httpPort ?? httpSocket) !== undefined;
}

function openPage(values: Values, output: Output): Promise<LivePage> {
  const { httpPort: port = DEFAULT_HTTP_PORT, httpSocket, allowFaults } = values;
  return LivePage.listen({
    port,
    socket: httpSocket === undefined ? undefined : resolve(httpSocket),
    allowFaults,
    onFailure: (error) => output.warn(`the visualizer failed and is restarting: ${error.message}`),
  });
}

/** `ready resp=… http=…`, or the same addresses as JSON. */
function readyLine(addresses: Readonly<Record<string, string>>, isJson: boolean): string {
  if (isJson) return `${JSON.stringify(addresses)}\n`;
  const words = Object.entries(addresses).map(([name, address]) => `${name}=${address}`);
  return `ready ${words.join(' ')}\n`;
}

/** Converts flags to server options. Throws `USAGE` for conflicts, before any file is created. */
function serverOptions(values: Values): RedisServerOptions {
  const { groups, replicas, shards, host, port, memory, data, fsync, cluster } = values;
  const { balance: balanceMs, maxMemory, join, certs, peerPort, name } = values;
  const { announce, advertise, election, heartbeat } = values;
  const { http, httpPort, httpSocket, allowFaults } = values;
  if (!http && (httpPort !== undefined || httpSocket !== undefined || allowFaults)) {
    const which = '--http-port, --http-socket and --allow-faults';
    throw usage(`${which} need the visualizer, which --no-http disables`);
  }
  if (httpPort !== undefined && httpSocket !== undefined) {
    throw usage('--http-port and --http-socket cannot be combined; pass only one of them');
  }
  if (memory && data !== undefined)
    throw usage('--memory and --data cannot be combined; pass only one of them');
  const electionMs = election ?? (join === undefined ? ELECTION_MS : ELECTION_BETWEEN_MS)[0];
  if (heartbeat !== undefined && heartbeat >= electionMs) {
    throw usage(`--heartbeat must be shorter than --election (${electionMs}); use a third or less`);
  }
  const options = defined({
    heartbeatMicros: heartbeat && 1000 * heartbeat,
    leaseReads: values.leaseReads,
  });
  const password = passwordIn(values.passwordFile);
  const { tlsCert: certFile, tlsKey: keyFile, tlsClientCa: clientCaFile } = values;
  const tls = defined({ certFile, keyFile, clientCaFile });
  return {
    cluster,
    ...(values.adminTrustLoopback && { adminTrustLoopback: true }),
    ...defined({ groups, replicas, shards, balanceMs, threads: values.threads, maxMemory }),
    ...defined({ host, port, password, announce, sentinelNames: values.sentinelNames?.split(',') }),
    ...((values.tls || Object.keys(tls).length > 0) && { tls }),
    ...defined({ join: join?.split(','), certs, peerPort, name, advertise }),
    ...(election !== undefined && { electionMs: [election, 2 * election] }),
    ...(Object.keys(options).length > 0 && { options }),
    ...(memory ? { memory: true } : { dataDir: data ?? DATA }),
    fsync: fsync === 'always',
  };
}

/** Returns the fields that are not undefined. */
function defined<T extends object>(fields: T): { [Name in keyof T]?: Exclude<T[Name], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, it]) => it !== undefined)) as never;
}

/**
 * Maps an option to the options that conflict with it. If one of those is given on the command
 * line, the option's value in the config file is ignored.
 */
const EXCLUDED: Readonly<Record<string, readonly (keyof Values)[]>> = {
  memory: ['data'],
  data: ['memory'],
  http: ['httpPort', 'httpSocket', 'allowFaults'],
  httpPort: ['http', 'httpSocket'],
  httpSocket: ['http', 'httpPort'],
  allowFaults: ['http'],
};

const PATHS: ReadonlySet<string> = new Set<keyof Values>([
  'system',
  'data',
  'passwordFile',
  'httpSocket',
  'certs',
  'tlsCert',
  'tlsKey',
  'tlsClientCa',
]);

/** Merges the config file into `values`. Options `given` on the command line take precedence. */
export function withFile(values: Values, given: ReadonlySet<string>): Values {
  const { config } = values;
  if (config === undefined) return values;
  const merged: Record<string, unknown> = { ...values };
  for (const [name, value] of Object.entries(readConfig(config))) {
    const entry = Object.entries(options).find(([, { flags }]) => {
      return flags.some((it) => longFlag(it) === `--${name}`);
    });
    if (entry === undefined || name === 'config') {
      throw usage(`'${config}' has an unknown option '${name}'; see 'conclave serve --help'`);
    }
    const [key, spec] = entry;
    const where = `${config}: ${name}`;
    const parsed = optionValue(where, spec, value, name.startsWith('no-'));
    const fromFile = PATHS.has(key) ? pathValue(where, String(parsed)) : parsed;
    const isOverridden = [key, ...(EXCLUDED[key] ?? [])].some((it) => given.has(it));
    if (!isOverridden) merged[key] = fromFile;
  }
  return merged as unknown as Values;
}

type AnyOption = (typeof options)[keyof typeof options];

function optionValue(where: string, spec: AnyOption, value: unknown, isNegated: boolean): unknown {
  if (spec.parse === undefined) {
    if (typeof value !== 'boolean') throw usage(`${where} must be true or false`);
    return isNegated ? !value : value;
  }
  if (typeof value !== 'string' && typeof value !== 'number') {
    throw usage(`${where} must be a string or a number`);
  }
  return spec.parse(String(value), undefined);
}

/** Expands a leading `~` as a shell would, and rejects control characters. */
function pathValue(where: string, path: string): string {
  // A folder that is literally named `~` may hold stored data, so an existing path comes first.
  if (existsSync(path)) return path;
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern must match them.
  if (/[\0-\x1f\x7f]/.test(path)) {
    const shown = JSON.stringify(path);
    throw usage(`${where} has a control character: ${shown}; in JSON write each backslash twice`);
  }
  return /^~(\/|$)/.test(slashed(path)) ? homedir() + path.slice(1) : path;
}

function readConfig(file: string): Record<string, unknown> {
  const text = readInputText('file', file);
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (cause) {
    const message = `the file '${file}' is not valid JSON: ${messageOf(cause)}`;
    throw new ConclaveError('INPUT', message, { cause });
  }
  if (typeof document === 'object' && document !== null && !Array.isArray(document)) {
    return document as Record<string, unknown>;
  }
  throw usage(`'${file}' is not a JSON object of options`);
}
