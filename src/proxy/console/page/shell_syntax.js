// Turns a filter as mongosh takes it into extended JSON. It reads literals, and runs nothing.

const STRING = /"(?:[^"\\]|\\[^])*"|'(?:[^'\\]|\\[^])*'/y;
const NUMBER = /[+-]?(?:Infinity|NaN|0x[\da-f]+|(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/iy;
const PATTERN = /\/((?:\\.|\[(?:\\.|[^\]\\])*\]|[^/\\])+)\/([a-z]*)/y;
const NAME = /[\p{L}\p{N}_$.]+/uy;
const ESCAPES = {b: '\b', f: '\f', n: '\n', r: '\r', t: '\t', v: '\v', 0: '\0'};
const DEEPEST = 100;

const wrapped = (name, value) => JSON.stringify({[name]: value});
const pattern = (source, options = '') => wrapped('$regularExpression', {pattern: source, options: [...options].sort().join('')});

function date(text) {
  // As in mongosh, a time without a zone is in UTC.
  const withZone = /^\d{4}-\d\d-\d\d[T ][\d:.]+$/.test(text) ? `${text.replace(' ', 'T')}Z` : text;
  const ms = text === undefined ? Date.now() : /^-?\d{5,}$/.test(text) ? Number(text) : Date.parse(withZone);
  if (Number.isNaN(ms)) throw new Error(`${text} is no date; write ISODate('2026-01-31T12:00:00Z')`);
  return wrapped('$date', {$numberLong: String(ms)});
}

// Arguments come as text, so that large numbers stay exact.
const FUNCTIONS = new Map([
  [['ObjectId'], (hex) => wrapped('$oid', hex ?? '')],
  [['ISODate', 'Date'], date],
  [['NumberInt', 'Int32'], (text = '0') => wrapped('$numberInt', text)],
  [['NumberLong', 'Long'], (text = '0') => wrapped('$numberLong', text)],
  [['NumberDecimal', 'Decimal128'], (text = '0') => wrapped('$numberDecimal', text)],
  [['Double'], (text = '0') => wrapped('$numberDouble', text)],
  [['UUID'], (text = '') => wrapped('$uuid', text.replace(/^(\w{8})(\w{4})(\w{4})(\w{4})(\w{12})$/, '$1-$2-$3-$4-$5'))],
  [['BinData'], (type, base64 = '') => wrapped('$binary', {base64, subType: Number(type).toString(16).padStart(2, '0')})],
  [['Timestamp'], (t = '0', i = '0') => wrapped('$timestamp', {t: Number(t), i: Number(i)})],
  [['RegExp'], (source = '', options = '') => pattern(source, options)],
  [['MinKey'], () => wrapped('$minKey', 1)],
  [['MaxKey'], () => wrapped('$maxKey', 1)],
].flatMap(([names, make]) => names.map((name) => [name, make])));

class Reader {
  constructor(text) {
    this.text = text;
    this.at = 0;
  }

  take(expression) {
    while (/\s/.test(this.text[this.at] ?? '')) ++this.at;
    expression.lastIndex = this.at;
    const match = expression.exec(this.text);
    if (match) this.at = expression.lastIndex;
    return match;
  }

  fail(expected) {
    throw new Error(`expected ${expected} at column ${this.at + 1}`);
  }

  string() {
    return this.take(STRING)?.[0].slice(1, -1).replace(/\\(?:u\{([\da-f]{1,5})\}|u([\da-f]{4})|x([\da-f]{2})|([^]))/gi,
      (all, a, b, c, other) => (other === undefined ? String.fromCodePoint(parseInt(a ?? b ?? c, 16)) : ESCAPES[other] ?? other));
  }

  list(end, endText, read) {
    const items = [];
    while (!this.take(end)) {
      items.push(read());
      if (this.take(end)) break;
      if (!this.take(/,/y)) this.fail(`a comma or ${endText}`);
    }
    return items;
  }

  field(depth) {
    const name = this.string() ?? this.take(NAME)?.[0] ?? this.fail('the name of a field');
    if (!this.take(/:/y)) this.fail('a colon');
    return `${JSON.stringify(name)}:${this.value(depth)}`;
  }

  value(depth) {
    if (depth > DEEPEST) this.fail(`at most ${DEEPEST} levels`);
    if (this.take(/\{/y)) return `{${this.list(/\}/y, '}', () => this.field(depth + 1)).join(',')}}`;
    if (this.take(/\[/y)) return `[${this.list(/\]/y, ']', () => this.value(depth + 1)).join(',')}]`;
    const text = this.string();
    if (text !== undefined) return JSON.stringify(text);
    const literal = this.take(PATTERN);
    if (literal) return pattern(literal[1], literal[2]);
    const number = this.take(NUMBER)?.[0];
    if (number === undefined) return this.word();
    if (/^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(number)) return number;
    return Number.isFinite(Number(number)) ? String(Number(number)) : wrapped('$numberDouble', String(Number(number)));
  }

  word() {
    this.take(/new\s/y);
    const name = this.take(NAME)?.[0] ?? this.fail('a value');
    if (['true', 'false', 'null'].includes(name)) return name;
    if (!FUNCTIONS.has(name)) throw new Error(`${name} is no value; a text needs quotes`);
    const argument = () => this.string() ?? this.take(NUMBER)?.[0] ?? this.fail('a text or a number');
    return FUNCTIONS.get(name)(...(this.take(/\(/y) ? this.list(/\)/y, ')', argument) : []));
  }
}

// `what` names the text in errors. Empty text stays empty.
export function toExtendedJson(text, what) {
  if (text.trim() === '') return '';
  const reader = new Reader(text);
  try {
    const json = reader.value(0);
    if (!reader.take(/$/y)) reader.fail('the end');
    return json;
  } catch (error) {
    throw new Error(`${what}: ${error.message}`, {cause: error});
  }
}
