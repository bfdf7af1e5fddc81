/** `npm run lab 3B`: runs one seed of each test of a lab. */
import { main } from './npm-script.js';

await main('lab');
