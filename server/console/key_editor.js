// Reads, writes and deletes one key. A write says which version it changes, so nobody's work is overwritten unseen.
import {asText, escaped, inUrl, keyPath, unescaped} from './bytes.js';
import {button, confirmed, h, span, statusLine, tell} from './dom.js';

const CHANGES = {PUT: 'was changed', DELETE: 'was deleted', EXPIRE: 'expired'};

const versionIn = (tag) => tag.replaceAll('"', '');

// The parameter with which a key keeps its lease or its TTL.
function lifetime(lease, end) {
  if (lease) return `&lease=${lease}`;
  return end ? `&ttl=${Math.max(1, end - Date.now())}ms` : '';
}

// The value as text, or with escapes. `bytes` throws a sentence if it cannot be read, and `fail` gets such a sentence.
function valueField(initial, fail) {
  const text = asText(initial);
  const area = h('textarea', {id: 'value', spellcheck: 'false'});
  const raw = h('input', {type: 'checkbox', id: 'escapes', checked: text === null, disabled: text === null});
  const read = (withEscapes) => (withEscapes ? unescaped(area.value) : new TextEncoder().encode(area.value));
  area.value = text ?? escaped(initial);
  raw.addEventListener('change', () => {
    try {
      const bytes = read(!raw.checked);
      const plain = asText(bytes);
      if (!raw.checked && plain === null) throw new Error('This value is binary and cannot be shown without escapes.');
      area.value = raw.checked ? escaped(bytes) : plain;
    } catch (error) {
      raw.checked = !raw.checked;
      fail(error.message);
    }
  });
  return {area, raw, bytes: () => read(raw.checked)};
}

// `says` is the status line for what happens while the editor is hidden. `changed` is called when a key has come or gone.
// `opened` gets the stored key that the editor now shows, or null if the user has deleted it or begun a new one.
export function keyEditor(says, changed, opened) {
  const element = h('section', {id: 'editor', hidden: true});
  let noteChange = () => {};
  let shownKey = null;  // as inUrl writes it
  let unsaved = false;
  let openings = 0;  // only the latest one is shown

  // Shows a key, and below it the words `said`.
  async function open(key, said = '') {
    const opening = ++openings;
    tell(says, '');
    try {
      const response = await fetch(keyPath(key));
      if (!response.ok) throw new Error((await response.text()).trim());
      const ttl = response.headers.get('Troupe-Ttl-Ms');
      const value = new Uint8Array(await response.arrayBuffer());
      if (opening !== openings) return;
      edit(key, {value, tag: response.headers.get('ETag'),
        end: ttl ? Date.now() + Number(ttl) : null, lease: response.headers.get('Troupe-Lease')}, said);
    } catch (error) {
      if (opening === openings) tell(says, error.message, 'bad');
    }
  }

  function close() {
    ++openings;
    unsaved = false;
    element.hidden = true;
  }

  // Shows the key that the address names, or none for null. Unsaved work outlives a look at another folder or page.
  function followAddress(key) {
    if (unsaved && (key === null || inUrl(key) === shownKey)) return;
    close();
    if (key !== null) open(key);
  }

  // A key without a tag is a new one, and `key` is then only the beginning of its name.
  function edit(key, {value: initial, tag, end, lease}, said = '') {
    const name = h('input', {id: 'key', required: true, spellcheck: 'false', value: escaped(key), readonly: tag !== null});
    const result = statusLine('result');
    const fail = (words) => tell(result, words, 'bad');
    const value = valueField(initial, fail);
    // Sends a write that relies on the version that is shown.
    async function send(method, body) {
      const target = tag ? key : unescaped(name.value);
      const path = keyPath(target) + (method === 'PUT' ? lifetime(lease, end) : '');
      const response = await fetch(path, {method, headers: tag ? {'If-Match': tag} : {'If-None-Match': '*'}, body});
      const words = (await response.text()).trim();
      if (response.ok) return {target, tag: response.headers.get('ETag')};
      if (response.status !== 412 && response.status !== 404) throw new Error(words);
      tell(result, `${tag ? 'Another client changed this key' : 'This key already exists'}: ${words}. Nothing was written. `, 'bad',
        button('Load the current value', {id: 'reload', onclick: () => open(target)}));
      return null;
    }
    async function save() {
      const written = await send('PUT', value.bytes());
      if (!written) return;
      if (!tag) changed();
      await open(written.target, `Saved as version ${versionIn(written.tag)}.`);
    }
    async function remove() {
      if (!(await confirmed('Delete', h('code', null, escaped(key)))) || !(await send('DELETE'))) return;
      close();
      opened(null);
      changed();
      tell(says, `${escaped(key)} was deleted.`, 'good');
    }
    const handler = (action) => (event) => {
      event.preventDefault();
      action().catch((error) => fail(error.message));
    };
    // What the user has typed is never replaced.
    const outdated = statusLine('outdated');
    noteChange = (other, {type, version}) => {
      if (!tag || other !== inUrl(key) || BigInt(version) <= BigInt(versionIn(tag)) || outdated.dataset.type === type) return;
      outdated.dataset.type = type;
      tell(outdated, `This key ${CHANGES[type]} after it was loaded. `, 'warn',
        type === 'PUT' ? button('Load the new value', {onclick: () => open(key)}) : '');
    };
    element.replaceChildren(
      h('h2', null, tag ? 'Edit key' : 'New key'),
      h('form', {onsubmit: handler(save), oninput: () => (unsaved = true)},
        h('label', null, 'Key', name),
        h('label', {class: 'check'}, value.raw, 'Use escapes (\\n, \\xHH)'),
        h('label', {class: 'whole'}, 'Value', value.area),
        h('button', {type: 'submit', class: 'main', id: 'save'}, 'Save'),
        tag && button('Delete…', {class: 'danger', id: 'delete', onclick: handler(remove)})),
      h('p', {class: 'quiet'}, tag ? `Version ${versionIn(tag)}` : 'The key is created only if it does not exist.',
        end && `, expires in ${span((end - Date.now()) / 1000)}`, lease && ', attached to a lease'),
      outdated, result);
    tell(result, said, 'good');
    element.hidden = false;
    unsaved = false;
    shownKey = tag ? inUrl(key) : null;
    opened(tag ? key : null);
    (tag ? value.area : name).focus();
    if (!tag) name.setSelectionRange(name.value.length, name.value.length);
  }

  return {
    element,
    open,
    followAddress,
    create: (prefix) => edit(prefix, {value: new Uint8Array(), tag: null, end: null, lease: null}),
    // Takes a watch event, with its key as inUrl writes it.
    noteChange: (key, event) => noteChange(key, event),
  };
}
