/**
 * A temporary copy of the built project that contains many mutants. An environment variable
 * activates some of them, so that the threads and child processes of a test have them too.
 */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import ts from 'typescript';
import { runFile } from '../run-file.js';
import { instrument } from './instrument.js';
import type { Mutant } from './mutant.js';
import { SWITCH, TEST_SWITCH_TEXT } from './switch.js';
import type { TestRun } from './test-verdicts.js';

const NOT_COPIED = ['node_modules', '.git', '.tap'];
const SWITCH_FILE = `machines/${SWITCH}.js`;

export class MutatedBuild {
  readonly #folder = mkdtempSync(join(tmpdir(), 'conclave-mutants-'));
  readonly #mutants: readonly Mutant[];

  constructor(root: string, mutants: readonly Mutant[]) {
    this.#mutants = mutants;
    for (const name of readdirSync(root).filter((it) => !NOT_COPIED.includes(it))) {
      cpSync(join(root, name), join(this.#folder, name), { recursive: true });
    }
    symlinkSync(join(root, 'node_modules'), join(this.#folder, 'node_modules'));
    writeFileSync(join(this.#folder, 'dist', SWITCH_FILE), TEST_SWITCH_TEXT);
    for (const file of new Set(mutants.map((it) => it.file))) this.#instrument(file);
    execFileSync(process.execPath, ['build/bundles.mjs'], { cwd: this.#folder });
  }

  /** Runs a test file, given by its source path, until its first failure or the time limit. */
  async run(file: string, active: readonly Mutant[], limitMs: number): Promise<TestRun> {
    // A test that is killed cannot remove its own temporary files.
    const scratch = mkdtempSync(join(tmpdir(), 'mutant-'));
    const log = join(scratch, 'reached');
    writeFileSync(log, '');
    const env = {
      MUTANTS_ACTIVE: active.map((it) => this.#numberOf(it)).join(),
      MUTANTS_REACHED: log,
      TAP_BAIL: '1',
      TMPDIR: scratch,
    };
    const signal = AbortSignal.timeout(Math.ceil(limitMs));
    const options = { cwd: this.#folder, env, signal };
    const { failures, seconds } = await runFile(this.#compiled(file), file, 2 * limitMs, options);
    const numbers = new Set(readFileSync(log, 'utf8').split('\n').filter(Boolean));
    rmSync(scratch, { recursive: true, force: true, maxRetries: 3 });
    return {
      failure: failures[0]?.name,
      isTimeout: signal.aborted,
      elapsedMs: seconds * 1000,
      reached: [...numbers].map((it) => this.#mutants[Number(it) - 1] as Mutant),
    };
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  }

  #instrument(file: string): void {
    const source = readFileSync(join(this.#folder, file), 'utf8');
    const mutants = this.#mutants.filter((it) => it.file === file);
    const text = instrument(source, mutants, (it) => this.#numberOf(it), 'choose');
    const linked = text.replace(SWITCH, `./${posix.relative(posix.dirname(file), SWITCH_FILE)}`);
    const code = ts.transpile(linked, {
      target: ts.ScriptTarget.ES2025,
      module: ts.ModuleKind.ES2022,
    });
    writeFileSync(this.#compiled(file), code);
  }

  #compiled(file: string): string {
    return join(this.#folder, 'dist', file.replace(/ts$/, 'js'));
  }

  #numberOf(mutant: Mutant): number {
    return this.#mutants.indexOf(mutant) + 1;
  }
}
