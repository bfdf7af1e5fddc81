/** `npm run lab 3B`: runs one seed of each test of a lab. */
import { main } from './runner.js';

await main('lab');
