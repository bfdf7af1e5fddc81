/** The catalogue of known faults that comments cite by code, such as `J6`. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Scenario } from '../../src/tools/sim/index.js';
import { pathsBelow } from '../paths-below.js';

const FOLDERS = ['machines', 'actors', 'src'];
/** The simulator and the visualizer mention faults, but prevent none. */
const WATCHES = /^src\/tools\/(sim|viz)\//;
const COMMENT = /^\s*(?:\/\/|\/?\*)|\/\/ |\bsource: /;
const CODE = /\b[A-K]\d{1,2}\b/g;

/** Code → the files whose comments name it, by their paths from the root. */
export function namedFaults(root: string): ReadonlyMap<string, readonly string[]> {
  const found = new Map<string, string[]>();
  for (const folder of FOLDERS) {
    for (const name of pathsBelow(join(root, folder))) {
      const path = `${folder}/${name}`;
      if (!path.endsWith('.ts') || WATCHES.test(path)) continue;
      const comments = readFileSync(join(root, path), 'utf8')
        .split('\n')
        .filter((line) => COMMENT.test(line));
      for (const code of new Set(comments.join('\n').match(CODE))) {
        found.set(code, [...(found.get(code) ?? []), path]);
      }
    }
  }
  return found;
}

export interface FaultRow {
  readonly code: string;
  readonly fault: string;
  /** `--scenario … --zoo …`. */
  readonly bug: string;
  readonly scenario: string;
  /** The file that has the wrong code. */
  readonly path: string;
}

/** The bugs of the zoos that are such faults, in the order of their codes. */
export function injectedFaults(root: string, scenarios: readonly Scenario[]): readonly FaultRow[] {
  const folder = 'src/tools/sim/scenarios';
  const zoos = pathsBelow(join(root, folder))
    .filter((name) => /bugs.*\.ts$/.test(name))
    .sort()
    .map((name) => `${folder}/${name}`);
  const texts = zoos.map((path) => [path, readFileSync(join(root, path), 'utf8')] as const);
  const pathOf = (bug: string): string => {
    return texts.find(([, text]) => text.includes(`'${bug}'`))?.[0] ?? folder;
  };
  const rows = scenarios.flatMap(({ name: scenario, bugs }) =>
    Object.entries(bugs).flatMap(([bug, fault]) => {
      const code = /^([A-K]\d{1,2})-/.exec(bug)?.[1];
      return code === undefined ? [] : [{ code, fault, bug, scenario, path: pathOf(bug) }];
    }),
  );
  const rank = ({ code }: FaultRow): string => `${code[0]}${code.slice(1).padStart(2, '0')}`;
  return rows.sort((a, b) => rank(a).localeCompare(rank(b)));
}
