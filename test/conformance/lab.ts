/** `npm run lab` with the variants on worker threads; see `build/lab.mjs`. */
import { main } from '../../src/tools/cli/lab/npm-script.js';
import { LAB_TESTS } from './labs.js';

await main('lab', LAB_TESTS);
