/** Deletes the build: `npm run clean`. */
import { rmSync } from 'node:fs';
import { ROOT } from './sources.mjs';

rmSync(`${ROOT}dist`, { recursive: true, force: true });
