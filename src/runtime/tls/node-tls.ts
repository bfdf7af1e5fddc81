/** Loads `node:tls` at its first use, so that a process without certificates starts sooner. */
export const nodeTls = (): typeof import('node:tls') => process.getBuiltinModule('node:tls');
