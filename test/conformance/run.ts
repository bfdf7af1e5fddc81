/** `npm run conformance`: runs many seeds of the lab tests, and prints their statistics. */
import { main } from '../../src/tools/cli/lab/npm-script.js';
import { LAB_TESTS } from './labs.js';

await main('conformance', LAB_TESTS);
