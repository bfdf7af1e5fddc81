/**
 * The TypeScript files that this thread has compiled. A new thread that starts with these entries
 * need not load the compiler, which takes about a second.
 */

/** By path and compiler mode. An entry is valid only for the same source. */
export type CompiledFiles = Map<string, { readonly source: string; readonly code: string }>;

export const compiledFiles: CompiledFiles = new Map();
