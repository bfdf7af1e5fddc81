/** `build/thread-modules.mjs` replaces this module's output. */
export {};
