/** Finds the optional programs that benchmarks use. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** The systems that `--against` accepts, each with the name of its program. */
export const PEERS: Readonly<Record<string, string>> = { etcd: 'etcd', redis: 'redis-server' };

/** Whether the program is on the PATH. */
export function isInstalled(program: string): boolean {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '');
  const names = [program, `${program}.exe`];
  return folders.some((folder) => names.some((name) => existsSync(join(folder, name))));
}

export function installedPeers(): string[] {
  return Object.keys(PEERS).filter((peer) => isInstalled(PEERS[peer] as string));
}

const titles = new Map<string, string>();

/** Returns the name of an installed system with its version, such as `etcd 3.4.23`. */
export function titleOfPeer(name: 'etcd' | 'Redis'): string {
  let title = titles.get(name);
  if (title === undefined) {
    const program = PEERS[name.toLowerCase()] as string;
    const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
    title = [name, ...(/\d+\.\d+\.\d+/.exec(stdout ?? '') ?? [])].join(' ');
    titles.set(name, title);
  }
  return title;
}
