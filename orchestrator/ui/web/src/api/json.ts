/** JSON in which an integer that a number would round is a bigint. */

declare global {
  interface JSON {
    rawJSON(text: string): unknown;
  }
  interface BigInt {
    toJSON(): unknown;
  }
}

BigInt.prototype.toJSON = function () {
  return JSON.rawJSON(String(this));
};

const LONG_NUMBER = /[:,[]\s*-?\d{16}/;

function keepDigits(_key: string, value: unknown, { source = "" } = {}): unknown {
  return typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value;
}

export function parseJson<T>(text: string): T {
  // A reviver slows down parsing, and few texts need it.
  return JSON.parse(text, LONG_NUMBER.test(text) ? keepDigits : undefined) as T;
}

/** Whether two values have the same JSON, apart from the order of fields. */
export function isSameJson(a: unknown, b: unknown): boolean {
  const sortFields = (_key: string, value: unknown) =>
    value && Object.getPrototypeOf(value) === Object.prototype ? Object.fromEntries(Object.entries(value).sort(([x], [y]) => (x < y ? -1 : 1))) : value;
  return JSON.stringify(a, sortFields) === JSON.stringify(b, sortFields);
}
