/**
 * Builds a Go package for WebAssembly with the user's own `go`. An overlay replaces and adds files
 * for that build alone, so nothing is written into the user's folders.
 */
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { ConclaveError, codeOf } from '../../../../runtime/support/errors.js';
import { withMemoryLimit } from './module-limits.js';

/** `go` has printed errors. The message is its output. */
export class GoFailure extends Error {}

const MINOR_VERSION_MIN = 17;
/** These override the settings of `GOFLAGS` that WebAssembly lacks. */
const PLAIN_BUILD = ['-race=false', '-msan=false', '-buildmode=default'];
const GET_GO = 'Install Go from https://go.dev/dl/, check that `go version` works, and try again';

export class GoTool {
  /** The text of each file that `go` sees instead of the disk's. Undefined hides a file. */
  readonly overlay = new Map<string, string | undefined>();
  readonly #folder: string;
  readonly #environment: NodeJS.ProcessEnv;
  readonly #signal: AbortSignal;
  #minorVersion = 0;

  /** The commands run in `folder`, where a `go.mod` may select another version of Go. */
  constructor(folder: string, environment: NodeJS.ProcessEnv, signal: AbortSignal) {
    this.#folder = folder;
    const target = { GOOS: 'js', GOARCH: 'wasm' };
    this.#environment = { ...process.env, ...environment, ...target, PWD: folder };
    this.#signal = signal;
  }

  /** Checks the version of Go. Call this before the other methods. */
  async prepare(): Promise<void> {
    this.#minorVersion = Number(/go1\.(\d+)/.exec(await this.#run('version'))?.[1] ?? Infinity);
    if (this.#minorVersion < MINOR_VERSION_MIN)
      throw new ConclaveError('INPUT', `Go 1.${MINOR_VERSION_MIN} or later is needed. ${GET_GO}`);
    // With `-mod=mod`, which `go env -w` may have set, Go would rewrite the user's go.mod.
    const flags = (await this.#run('env', 'GOFLAGS')).trim();
    this.#environment['GOFLAGS'] = flags.replace('-mod=mod', '-mod=readonly');
  }

  /** Returns the text of wasm_exec. */
  async runtime(): Promise<string> {
    const root = (await this.#run('env', 'GOROOT')).trim();
    const file = ['lib', 'misc'].map((it) => join(root, it, 'wasm/wasm_exec.js')).find(existsSync);
    if (file === undefined) {
      const problem = `the Go in ${root} has no lib/wasm/wasm_exec.js, so a complete one is needed`;
      throw new ConclaveError('INPUT', `${problem}. ${GET_GO}`);
    }
    return readFileSync(file, 'utf8');
  }

  /** Returns the import path and the folder of each package. An unknown one has no folder. */
  async find(...paths: string[]): Promise<{ importPath: string; folder: string }[]> {
    const text = await this.#list('-find', '-f', '{{.ImportPath}}\t{{.Dir}}', ...paths);
    return text.map((line) => {
      const [importPath = '', folder = ''] = line.split('\t');
      return { importPath, folder };
    });
  }

  /** Returns the folders of all that a program imports from outside Go's library. */
  sourceFolders(mainFile: string): Promise<string[]> {
    return this.#list('-deps', '-f', '{{if not .Standard}}{{.Dir}}{{end}}', mainFile);
  }

  /** Rejects with a `GoFailure` if the program does not compile. */
  build(mainFile: string): Promise<Buffer> {
    return this.#withOverlay(async (overlay, scratch) => {
      const module = join(scratch, 'main.wasm');
      const flags = ['-trimpath', ...PLAIN_BUILD, overlay];
      // From Go 1.23, the linker needs this flag for `shims/environment`.
      if (this.#minorVersion >= 23) flags.push('-ldflags=-checklinkname=0');
      await this.#run('build', ...flags, '-o', module, mainFile);
      return withMemoryLimit(readFileSync(module));
    });
  }

  /** Runs a program on this machine, and returns its output. */
  async runNatively(mainFile: string, operands: readonly string[]): Promise<string> {
    const [GOOS, GOARCH] = (await this.#run('env', 'GOHOSTOS', 'GOHOSTARCH')).split(/\s+/);
    const words = ['run', ...PLAIN_BUILD, mainFile, '--', ...operands];
    return await this.#runWith({ ...this.#environment, GOOS, GOARCH }, words);
  }

  async #list(...words: string[]): Promise<string[]> {
    const text = await this.#withOverlay((overlay) =>
      this.#run('list', '-e', ...PLAIN_BUILD, overlay, ...words),
    );
    return text.split('\n').filter(Boolean);
  }

  async #withOverlay<T>(use: (flag: string, scratch: string) => Promise<T>): Promise<T> {
    const scratch = mkdtempSync(join(tmpdir(), 'conclave-go-'));
    try {
      const replacements = [...this.overlay].map(([path, text], at) => {
        if (text === undefined) return [path, ''];
        const copy = join(scratch, `${at}-${basename(path)}`);
        writeFileSync(copy, text);
        return [path, copy];
      });
      const list = join(scratch, 'overlay.json');
      writeFileSync(list, JSON.stringify({ Replace: Object.fromEntries(replacements) }));
      return await use(`-overlay=${list}`, scratch);
    } catch (error) {
      if (!(error instanceof GoFailure)) throw error;
      // The compiler names the copies.
      const paths = [...this.overlay.keys()];
      const copy = /^.*conclave-go-\w+[\\/](\d+)-\w+\.go/gm;
      throw new GoFailure(error.message.replace(copy, (it, at) => paths[at] ?? it));
    } finally {
      rmSync(scratch, { recursive: true, force: true, maxRetries: 5 });
    }
  }

  #run(...words: string[]): Promise<string> {
    return this.#runWith(this.#environment, words);
  }

  async #runWith(env: NodeJS.ProcessEnv, words: readonly string[]): Promise<string> {
    const options = { cwd: this.#folder, env, signal: this.#signal };
    try {
      return (await promisify(execFile)('go', words, options)).stdout;
    } catch (cause) {
      this.#signal.throwIfAborted();
      if (codeOf(cause) !== 'ENOENT')
        throw new GoFailure((cause as { stderr?: string }).stderr || String(cause));
      const problem = 'cannot build your code: there is no `go` on the PATH';
      throw new ConclaveError('INPUT', `${problem}. ${GET_GO}`, { cause });
    }
  }
}
