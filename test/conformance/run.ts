/** `npm run conformance`: runs many seeds of the lab tests, and prints their statistics. */
import { main } from './npm-script.js';

await main('conformance');
