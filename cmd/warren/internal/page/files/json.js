// JSON whose numbers stay what they are: a script rounds beyond 2^53, and does not tell 1.0 from 1.

/** A number as it was written. */
export class Exact {
  /** @param {string} text */
  constructor(text) {
    this.text = text;
  }

  toString() {
    return this.text;
  }

  valueOf() {
    return Number(this.text);
  }

  toJSON() {
    return /** @type {any} */ (JSON).rawJSON?.(this.text) ?? this.valueOf();
  }
}

/** Whether a number is whole, and too large for a script. @param {string} text */
const isHuge = (text) => /^-?[1-9]\d*$/.test(text) && !Number.isSafeInteger(Number(text));

/** @param {string} text @param {(number: string) => boolean} keeps which numbers stay as they were written */
function read(text, keeps) {
  const revive = (/** @type {string} */ _, /** @type {unknown} */ value, /** @type {{source: string} | undefined} */ context) =>
    (typeof value === 'number' && context && keeps(context.source) ? new Exact(context.source) : value);
  return JSON.parse(text, /** @type {any} */ (revive));
}

/** Reads JSON to compute with. Only huge numbers stay as they were written. @param {string} text */
export const parse = (text) => (/[:,[]\s*-?\d{16}/.test(text) ? read(text, isHuge) : JSON.parse(text));

/** Reads JSON to pass it on. All numbers will be written as they were. @param {string} text */
export const parseExactly = (text) => read(text, (number) => String(Number(number)) !== number);

/** Writes JSON in lines. @param {string} text */
export const indent = (text) => JSON.stringify(parseExactly(text), null, 2);

/** A number that somebody has typed. @param {string} text */
export const numberOf = (text) => (isHuge(text.trim()) ? new Exact(text.trim()) : Number(text));

/** @param {unknown} value @returns {value is number | Exact} */
export const isNumber = (value) => typeof value === 'number' || value instanceof Exact;
