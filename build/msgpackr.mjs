/**
 * Copies msgpackr's build without `eval` into `dist/`, unchanged and with its license. As a
 * dependency, msgpackr would install an unused native addon, whose build script fails `pnpm add`.
 */
import { readFileSync, writeFileSync } from 'node:fs';

const SOURCE = new URL(import.meta.resolve('msgpackr/index-no-eval'));
const license = readFileSync(new URL('../LICENSE', SOURCE), 'utf8');
const code = readFileSync(SOURCE, 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '');
const copy = new URL('../dist/actors/codec/msgpackr.cjs', import.meta.url);
writeFileSync(copy, `/*! msgpackr\n\n${license}*/\n${code}`);
