/**
 * Reruns a test file in private namespaces, where it can change addresses, routes, packet filters
 * and `/etc/hosts`. The namespaces have no outside connectivity and disappear with their last
 * process.
 */
// Own process: a test file restarts itself in the namespaces.
import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';

const INSIDE = '--in-own-network';
const UNSHARE = ['--map-root-user', '--net', '--mount'];
const SET_UP = `mount -t tmpfs none /run; touch /run/hosts; mount --bind /run/hosts /etc/hosts
  ip link set lo up; echo 1 > /proc/sys/net/ipv4/ip_forward`;
const PROBE = 'ip netns add probe; ip link add type veth; nft add table inet probe';
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin` };
const isInside = process.argv.includes(INSIDE);

/** Called before the first test. Returns false in that network, or why there can be none. */
export function enterOwnNetwork(): string | false {
  if (isInside) return false;
  const within = (script: string) => [...UNSHARE, 'sh', '-ec', `${SET_UP}; ${script}`, 'sh'];
  if (spawnSync('unshare', within(PROBE), { env }).status !== 0) {
    return 'there are no network namespaces: they need Linux, and the packages iproute2, nftables';
  }
  const again = [...within('exec "$@"'), ...process.argv, INSIDE];
  return process.exit(spawnSync('unshare', again, { env, stdio: 'inherit' }).status ?? 1);
}

function assertInside(): void {
  if (!isInside) throw new Error("this is the machine's own network");
}

/** Changes that network by commands of the shell. */
export function configure(script: string): void {
  assertInside();
  execFileSync('sh', ['-ec', script], { env, stdio: 'pipe' });
}

/** Sets name resolution, as lines of `/etc/hosts`. */
export function setHosts(lines: readonly string[]): void {
  assertInside();
  writeFileSync('/run/hosts', `${lines.join('\n')}\n`);
}

/** Replaces the nftables rules that filter forwarded or incoming packets. */
export function filter(hook: 'forward' | 'input', rules: readonly string[]): void {
  const chain = `chain judge { type filter hook ${hook} priority 0; ${rules.join('\n')}\n }`;
  const seen = 'set seen { type inet_service; flags dynamic; }';
  configure(`nft -f - <<END\nflush ruleset\ntable inet test {\n${seen}\n${chain}\n}\nEND`);
}
