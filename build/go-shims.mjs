/** Copies the Go sources that `conclave lab` compiles with a user's Raft into `dist/`. */
import { cpSync } from 'node:fs';
import { ROOT, sourcesIn } from './sources.mjs';

for (const path of sourcesIn(['src']).filter((it) => it.endsWith('.go'))) {
  cpSync(ROOT + path, `${ROOT}dist/${path}`);
}
