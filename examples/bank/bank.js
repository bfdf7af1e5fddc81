/**
 * A bank as a replicated state machine. Every replica applies the same operations in the same
 * order, so this class must be deterministic: it does no I/O.
 */
export default class Bank {
  /** The balance of each account, in cents. */
  #balances = new Map();
  /** The sum of all deposits, in cents. */
  #deposited = 0;

  /** An exception rejects the caller's `submit` but undoes nothing, so the checks come first. */
  apply({ type, from, to, cents }) {
    if (!Number.isSafeInteger(cents) || cents < 1) throw new Error('cents must be 1 or more');
    if (typeof to !== 'string') throw new Error("'to' must name an account");
    if (type === 'deposit') {
      this.#deposited += cents;
    } else if (type === 'transfer') {
      if (this.read(from) < cents) throw new Error(`${from} has less than ${cents} cents`);
      this.#balances.set(from, this.read(from) - cents);
    } else {
      throw new Error("type must be 'deposit' or 'transfer'");
    }
    this.#balances.set(to, this.read(to) + cents);
  }

  read(account) {
    return this.#balances.get(account) ?? 0;
  }

  snapshot() {
    return { balances: this.#balances, deposited: this.#deposited };
  }

  restore({ balances, deposited }) {
    this.#balances = balances;
    this.#deposited = deposited;
  }
}
