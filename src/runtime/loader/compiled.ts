/**
 * The files that this thread has compiled. A new thread that starts with these entries need not
 * load the compiler, which is slow.
 */

export interface CompiledFile {
  /** The entry is valid only for this text. */
  readonly source: string;
  /** Each statement stays on its line. */
  readonly code: string;
  readonly format: 'module' | 'commonjs';
  /** The source uses a global that an ES module lacks, such as `require` or `import.meta.env`. */
  readonly needsGlobals: boolean;
  /** The names that the source exports only as types. */
  readonly types: readonly string[];
  /** The paths of its `export * from`. */
  readonly reexported: readonly string[];
}

/** By path. */
export const compiledFiles = new Map<string, CompiledFile>();
