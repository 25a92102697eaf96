// Bytes as text that people can read and change, in the way of troupe's command line: printable text stays as it is, and
// \n, \t, \r, \\ and \xHH stand for the rest.

const NAMES = {'\n': '\\n', '\t': '\\t', '\r': '\\r', '\\': '\\\\'};
const BYTES = {n: 10, t: 9, r: 13, 0: 0, '\\': 92, '"': 34, "'": 39};

// These would turn the text around them.
const BIDI_CONTROLS = /[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/;
const SPECIAL = new RegExp(String.raw`[\n\t\r\\]|${BIDI_CONTROLS.source}`, 'g');

// Whether a page shows the text as it is. A carriage return can be seen only as a part of a line end.
export const isLegible = (text) => !BIDI_CONTROLS.test(text) && !/\r(?!\n)/.test(text);
export const sameBytes = (a, b) => a.length === b.length && a.every((byte, i) => byte === b[i]);

const hexOf = (bytes) => Array.from(bytes, (byte) => `\\x${byte.toString(16).padStart(2, '0')}`).join('');
export const fromBase64 = (text) => Uint8Array.from(atob(text), (char) => char.charCodeAt(0));

// The text that the bytes are in UTF-8; null if they are none, or have control characters other than tabs and line ends.
export function asText(bytes) {
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes);
    return /[\u0000-\u0008\u000b\u000c\u000e-\u001f\u007f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

export function escaped(bytes) {
  const text = asText(bytes);
  if (text !== null) return text.replace(SPECIAL, (char) => NAMES[char] ?? hexOf(new TextEncoder().encode(char)));
  let out = '';
  for (const byte of bytes) {
    const char = String.fromCharCode(byte);
    if (NAMES[char]) out += NAMES[char];
    else if (byte >= 32 && byte < 127) out += char;
    else out += hexOf([byte]);
  }
  return out;
}

// For the keys and names in the node's JSON.
export const escapedBase64 = (base64) => escaped(fromBase64(base64));

// Reads what `escaped` writes. Throws a sentence if that cannot be read.
export function unescaped(text) {
  const encoder = new TextEncoder();
  const out = new Uint8Array(3 * text.length);  // UTF-8 has at most 3 bytes for each unit of UTF-16
  let size = 0;
  for (const [part, hex, name] of text.matchAll(/[^\\]+|\\x([0-9a-fA-F]{2})|\\(.?)/gs)) {
    if (part[0] !== '\\') {
      size += encoder.encodeInto(part, out.subarray(size)).written;
      continue;
    }
    const byte = hex ? parseInt(hex, 16) : BYTES[name];
    if (byte === undefined) throw new Error(`${part} is not a valid escape; write a backslash as \\\\`);
    out[size++] = byte;
  }
  return out.slice(0, size);
}

export const inUrl = (bytes) => Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
