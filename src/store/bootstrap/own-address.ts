/**
 * Determines the address of a member that restarts, because it may have moved. The options alone
 * cannot tell: two servers that swap machines keep the same command line. The server therefore
 * dials its possible addresses, and uses the first one at which it reaches itself.
 */
import { isIP } from 'node:net';
import { isLoopback, parsePlace, placeText } from '../../runtime/gateway/place.js';
import { usage } from '../../runtime/support/errors.js';

/** How long a member waits for DNS records to be updated. Kubernetes caches them for 30 s. */
export const DNS_WAIT_MS = 60_000;

/** The options that say where the servers are. Every address is a normalized `HOST:PORT`. */
export interface AddressFlags {
  readonly join: readonly string[];
  readonly peerPort: number;
  readonly advertise?: string | undefined;
}

/** What a data directory says about its server. */
export interface StoredMember {
  readonly dataDir: string;
  readonly cluster: string;
  /** The address at which the peers last knew this server. */
  readonly place: string;
  /** The addresses of the other members. */
  readonly peers: readonly string[];
}

/** What answered at an address: this process, a server of some cluster, or nothing. */
export type ProbeResult =
  'self' | { readonly cluster: string | null } | { readonly failure: string };

/** `isUnconfirmed` means that `place` did not reach this server. */
export type OwnAddress = { readonly place: string; readonly isUnconfirmed?: boolean } & (
  | { readonly warning?: string }
  /** Stale DNS records could explain the probes. Use `place` only after `DNS_WAIT_MS`. */
  | { readonly waiting: string }
);

/** Throws `USAGE` if `--name` is given and is not the stored name. */
export function assertSameName(dataDir: string, stored: string, given: string | undefined): void {
  if (given === undefined || given === stored) return;
  const mismatch = `--name is '${given}', but ${dataDir} belongs to server '${stored}'`;
  throw usage(`${mismatch}: use --name ${stored}, or another data directory`);
}

/** Rejects with `USAGE` if `--join` lists another cluster instead of this server's peers. */
export async function findOwnAddress(
  flags: AddressFlags,
  stored: StoredMember,
  probe: (place: string) => Promise<ProbeResult>,
): Promise<OwnAddress> {
  const { join, advertise } = flags;
  const results = new Map<string, Promise<ProbeResult>>();
  const ask = (place: string): Promise<ProbeResult> => {
    if (!results.has(place)) results.set(place, probe(place));
    return results.get(place) as Promise<ProbeResult>;
  };
  const unknown = join.filter((it) => it !== stored.place && !stored.peers.includes(it));
  if (!join.some((it) => stored.peers.includes(it))) {
    assertSameCluster(stored, unknown, await Promise.all(unknown.map(ask)));
  }
  // This needs no probe, so it also works behind a NAT that a server cannot dial from the inside.
  if (advertise === stored.place) return { place: advertise };
  // A list that is shorter than the cluster only says where to find it, and may be a load balancer.
  const isFullList = join.length > stored.peers.length;
  const isReplaced = isFullList && unknown.length > 0 && !join.includes(stored.place);
  const candidates = candidatesOf(flags, stored.place, isReplaced);
  for (const place of candidates) {
    if ((await ask(place)) === 'self') {
      if (place === advertise) return { place };
      if (!isReplaced && stored.peers.includes(place) && usesDns(place)) {
        const problem = `${place} belongs to another member, but it reaches this server`;
        const remedy = `if DNS is up to date, pass --advertise ${place}`;
        return { place, waiting: `${problem}: ${remedy}; ${fallback(place)}` };
      }
      if (advertise === undefined) return { place };
      const problem = `--advertise ${advertise} ${failureOf(await ask(advertise))}`;
      return { place, warning: `using the address ${place}, because ${problem}` };
    }
    // The usual address has failed, so probe all others in parallel.
    for (const other of candidates) void ask(other);
  }
  const place = advertise ?? stored.place;
  if (advertise !== undefined || !isReplaced) {
    const remedy = 'if the server has moved, list its new address in --join or --advertise';
    const warning = `its address ${place} ${failureOf(await ask(place))}; ${remedy}`;
    return { place, warning, isUnconfirmed: true };
  }
  const failures = unknown.map(async (it) => `${it} ${failureOf(await ask(it))}`);
  const details = (await Promise.all(failures)).join('; ');
  const remedy = `add its address and --peer-port, or give --advertise; ${fallback(place)}`;
  const waiting = `--join does not name this server (${details}): ${remedy}`;
  return { place, waiting, isUnconfirmed: true };
}

/** The possible addresses, best first. The stored one wins unless `--join` has replaced it. */
function candidatesOf(flags: AddressFlags, stored: string, isReplaced: boolean): string[] {
  const { join, advertise, peerPort } = flags;
  const withPeerPort = placeText({ host: parsePlace(stored).host, port: peerPort });
  const all = [advertise, isReplaced ? undefined : stored, ...join, stored, withPeerPort];
  return [...new Set(all.filter((it) => it !== undefined))];
}

function usesDns(place: string): boolean {
  const { host } = parsePlace(place);
  return isIP(host) === 0 && !isLoopback(host);
}

function fallback(place: string): string {
  return `otherwise this server waits ${DNS_WAIT_MS / 1000} s and then uses ${place}`;
}

function assertSameCluster(
  { dataDir, cluster }: StoredMember,
  places: readonly string[],
  results: readonly ProbeResult[],
): void {
  const clusters = results.map((it) => (it !== 'self' && 'cluster' in it ? it.cluster : null));
  const at = clusters.findIndex((it) => it !== null);
  if (at < 0 || clusters.includes(cluster)) return;
  throw usage(
    `--join lists ${places[at]} of cluster ${clusters[at]}, but ${dataDir} belongs to cluster ` +
      `${cluster}: list that cluster's servers, or use an empty directory to join the other one`,
  );
}

function failureOf(result: ProbeResult): string {
  const why = result !== 'self' && 'failure' in result ? result.failure : 'another server answers';
  return `does not reach this server: ${why}`;
}
