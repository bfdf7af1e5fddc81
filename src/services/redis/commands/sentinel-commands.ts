/**
 * The Sentinel queries that clients use to find a master. Every server accepts writes, so each one
 * reports itself as the master unless it is cut off from the cluster. A client that loses its
 * server asks the next one on its list.
 */
import { createHash } from 'node:crypto';
import { unixMs } from '../../../runtime/support/timers.js';
import { addressFor, type PortAddress } from '../cluster/announced.js';
import type { Connection } from '../dispatch/connection.js';
import type { LocalCall, LocalCommand, LocalCommands } from '../dispatch/local-command.js';
import type { PortServices } from '../port/port-services.js';
import { bulk, bySubcommand, refusal, wordAt } from '../protocol/arguments.js';
import type { Reply } from '../store/reply.js';

/** Each server decides by itself whether another is down, so the quorum is 1. */
const QUORUM = 1;

/** A cut-off server keeps connections younger than this open, because they may be health checks. */
const NEW_MS = 2_000;

const IN_CLUSTER = refusal(
  'ERR This server is in cluster mode: connect with a Redis Cluster client, not by Sentinel',
);

function hostOf({ client, services }: LocalCall): PortAddress {
  return addressFor(client, services);
}

/** Derives a run ID from the address, so that all servers report the same ID for it. */
function idOf({ host, port }: PortAddress): string {
  return createHash('sha1').update(`conclave ${host} ${port}`).digest('hex');
}

function described(address: PortAddress, fields: Readonly<Record<string, string | number>>): Reply {
  const { host: ip, port } = address;
  const all = { name: `${ip}:${port}`, ip, port, runid: idOf(address), ...fields };
  return { map: Object.entries(all).map(([name, value]) => [bulk(name), bulk(String(value))]) };
}

/** Answered without asking other servers: clients use timeouts as short as 100 ms. */
function masterAs(name: string, call: LocalCall): Reply {
  const { sentinel, whyCutOff } = call.services;
  return described(hostOf(call), {
    name,
    flags: whyCutOff === undefined ? 'master' : 's_down,master,disconnected',
    'role-reported': 'master',
    'config-epoch': 1,
    'num-slaves': sentinel.peerCount,
    'num-other-sentinels': sentinel.peerCount,
    quorum: QUORUM,
  });
}

/** Returns the master name in a query. Any name is accepted. */
function nameIn({ argv, services }: LocalCall): string {
  const name = wordAt(argv, 2);
  services.sentinel.noteName(name);
  return name;
}

const master: LocalCommand = (call) => masterAs(nameIn(call), call);

/**
 * `SENTINEL MASTERS`. A cut-off server replies with the `s_down` flag, not an error. redis-py would
 * raise an error, whereas the flag makes it ask the next server.
 */
const masters: LocalCommand = (call) => {
  return call.services.sentinel.names.map((name) => masterAs(name, call));
};

const addressOfMaster: LocalCommand = (call) => {
  nameIn(call);
  const { host, port } = hostOf(call);
  return [bulk(host), bulk(String(port))];
};

const replicas: LocalCommand = async (call) => {
  const { host, port } = hostOf(call);
  const others = await call.services.sentinel.otherAddresses();
  return others.map((address) =>
    described(address, {
      flags: 'slave',
      'role-reported': 'slave',
      'master-link-status': 'ok',
      'master-host': host,
      'master-port': port,
      'slave-priority': 100,
    }),
  );
};

const sentinels: LocalCommand = async ({ services }) => {
  const others = await services.sentinel.otherAddresses();
  return others.map((address) => described(address, { flags: 'sentinel', 'voted-leader': '?' }));
};

const checkQuorum: LocalCommand = async ({ services }) => {
  const count = 1 + (await services.sentinel.otherAddresses()).length;
  return `OK ${count} usable Sentinels. Quorum and failover authorization can be reached`;
};

function unlessCutOff(command: LocalCommand): LocalCommand {
  return (call) => {
    const { whyCutOff } = call.services;
    if (whyCutOff === undefined) return command(call);
    return refusal(`MASTERDOWN This server is cut off, ask another: ${whyCutOff}`);
  };
}

/**
 * Makes the clients of a cut-off server fail over, by publishing `+sdown` and closing their
 * connections. Some clients query Sentinel again when their connection closes, and others only
 * after the event.
 */
export function triggerClientFailover(services: PortServices, clients: Iterable<Connection>): void {
  services.sentinel.publishDown();
  const latestMs = unixMs() - NEW_MS;
  for (const client of clients) if (client.state.connectedMs < latestMs) client.end();
}

function alone(command: LocalCommand): LocalCommand {
  return (call) => (call.services.cluster === undefined ? command(call) : IN_CLUSTER);
}

/** `ROLE`: reports this server as the master and the others as replicas. Offsets are always 0. */
const role: LocalCommand = async ({ services }) => {
  const others = await services.sentinel.otherAddresses();
  const rows = others.map(({ host, port }) => [bulk(host), bulk(String(port)), bulk('0')]);
  return [bulk('master'), 0, rows];
};

export const SENTINEL_COMMANDS: LocalCommands = {
  role,
  sentinel: alone(
    bySubcommand({
      ckquorum: checkQuorum,
      'get-master-addr-by-name': unlessCutOff(addressOfMaster),
      master: unlessCutOff(master),
      masters,
      myid: (call) => bulk(idOf(hostOf(call))),
      replicas,
      sentinels,
      slaves: replicas,
    }),
  ),
};
