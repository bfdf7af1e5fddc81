/**
 * Machines behind a proxy often set `NODE_EXTRA_CA_CERTS`. Node.js 20 then parses all its root
 * certificates at each start, which takes about 0.1 s, and the tests start thousands of processes.
 * The runner therefore hides the variable, and only commands that download packages get it back.
 */

const NAME = 'NODE_EXTRA_CA_CERTS';
const HIDDEN_NAME = 'CONCLAVE_TEST_EXTRA_CA_CERTS';

const file = process.env[NAME] ?? process.env[HIDDEN_NAME];

/** The environment of a test file. */
export function envWithoutCertificates(): NodeJS.ProcessEnv {
  return { ...process.env, [NAME]: undefined, [HIDDEN_NAME]: file };
}

/** The environment of a command that may contact the package registry. */
export function envWithCertificates(): NodeJS.ProcessEnv {
  return { ...process.env, [NAME]: file };
}
