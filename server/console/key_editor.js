// The form that edits, creates or deletes one key. It never changes what the user has typed.
import {act} from './action.js';
import {escaped, sameBytes, unescaped} from './bytes.js';
import {button, code, dateTime, field, form, h, parsePeriod, quiet, show, statusLine, submit, tell} from './dom.js';
import {guardDraft} from './draft.js';
import {deleteKey, readKey, saveKey} from './stored_key.js';
import {valueBar, valueBlock} from './value.js';
import {valueField} from './value_field.js';

const CHANGES = {PUT: 'was changed', DELETE: 'was deleted', EXPIRE: 'expired'};

const facts = ({version, end, lease}) =>
  `Version ${version}${end ? `, expires at ${dateTime(end).textContent}` : ''}${lease ? ', attached to a lease' : ''}.`;
const TAKES_LOCK = ' although it is attached to a lease, and take the lock from any program that holds this key';
const changeTo = (state) => (state ? 'Another client changed this key' : 'This key was deleted, or has expired');
// A field cannot mark a space at its edge.
const fieldText = (key) => escaped(key).replace(/^ | $/g, '\\x20');

// `base` is the key's state, as in stored_key.js. Without one the key is new, and `key` is only the beginning of its name.
// `created` and `deleted` are called with the key, and `reload` must open it again. The result's `noteChange` takes a watch event.
export function keyEditor(key, base, {created, deleted, reload}) {
  const result = statusLine('result');
  const outdated = statusLine('outdated');
  const name = field('key', {required: true, value: fieldText(key), oninput: () => show(conflict)});
  const ttl = field('ttl', {pattern: '(\\d+(ms|s|m|h|d))+', title: 'A time such as 90s, 1h30m or 7d'});
  const value = valueField(base?.value ?? new Uint8Array(), (text) => tell(result, text, 'bad'));
  const [title, buttons, details, conflict] = [h('h2'), h('span', {class: 'bar'}), h('div'), h('div', {id: 'conflict'})];
  const doubts = [];  // see saveKey
  const isNameUnchanged = () => name.value === fieldText(key);

  function isUnsaved() {
    try {
      return doubts.length > 0 || ttl.value !== '' || !isNameUnchanged() || !sameBytes(value.bytes(), base?.value ?? []);
    } catch {
      return true;  // an escape is incomplete
    }
  }

  function draw() {
    title.textContent = base ? 'Edit key' : 'New key';
    name.readOnly = base !== null;
    ttl.placeholder = base?.end ? 'unchanged' : 'none';
    ttl.parentElement.hidden = Boolean(base?.lease);
    show(buttons, submit('Save', {class: 'main', id: 'save'}),
      base && button('Delete…', {class: 'danger', id: 'delete', onclick: remove}));
    show(details, base ? valueBar(base.value, 'value.bin', [facts(base)]) : quiet('The key is created only if it does not exist.'));
  }

  function showConflict(target, current) {
    const overwrite = (text) => button(text, {class: 'danger', id: 'overwrite', onclick: () => save(current)});
    show(conflict, current ? [h('h3', null, 'The stored value'), quiet(facts(current)), valueBlock(current.value, 'value.bin'),
      h('p', {class: 'bar'}, overwrite('Overwrite it with my value'), button('Load the stored value', {id: 'reload', onclick: () => reload(target)}))]
      : h('p', null, overwrite('Create it with my value')));
  }

  async function write(over) {
    const [target, bytes, ttlText] = [unescaped(name.value), value.bytes(), ttl.value];
    if (!base && isNameUnchanged() && (bytes.length === 0 || /[/:]$/.test(name.value))) return ["Complete the key's name.", 'bad'];
    if (ttlText && parsePeriod(ttlText) === 0) return ['A TTL must be longer than 0.', 'bad'];
    name.readOnly = true;
    const {state, saved} = await saveKey(target, over, bytes, parsePeriod(ttlText), doubts);
    tell(outdated, '');
    if (!saved) {
      showConflict(target, state);
      const why = state && !base ? 'This key already exists' : changeTo(state);
      return [`${why}. ${doubts.length > 0 ? 'Your earlier attempt may have been written before that' : 'Nothing was written'}.`, 'bad'];
    }
    if (!base) created(target);
    [key, base, name.value] = [target, state, fieldText(target)];
    if (ttl.value === ttlText) ttl.value = '';
    show(conflict);
    return [`Saved as version ${state.version}.`, 'good'];
  }

  // The user may have chosen Save to put back the value that another client has replaced.
  async function compareWithStored() {
    const current = await readKey(key);
    if (current?.version === base.version) return ['The value is unchanged, so nothing was written.'];
    showConflict(key, current);
    return [`${changeTo(current)}. Nothing was written.`, 'bad'];
  }

  // `over` is the state to replace.
  function save(over) {
    if (base && over === base && !isUnsaved()) return act(result, {subject: name.value, doing: 'Comparing…'}, compareWithStored);
    const question = over?.lease && ['Save', code(name.value), TAKES_LOCK];
    act(result, {subject: name.value, doing: 'Saving…', question}, () => write(over).finally(draw));
  }

  function remove() {
    const question = ['Delete', code(escaped(key)), isUnsaved() && ' and what you have typed', base.lease && TAKES_LOCK];
    act(result, {subject: escaped(key), doing: 'Deleting…', question}, async () => {
      const current = await deleteKey(key, base);
      if (current) showConflict(key, current);
      else deleted(key);
      return current ? ['Another client changed this key, so it was not deleted.', 'bad'] : ['The key was deleted.', 'good'];
    });
  }

  function noteChange(other, {type, version}) {
    // During a save, the event may be that of the save itself.
    if (!base || element.ariaBusy === 'true' || !sameBytes(other, key) || BigInt(version) <= BigInt(base.version)) return;
    const text = `This key ${CHANGES[type]} after it was loaded. `;
    if (outdated.firstChild?.data !== text) tell(outdated, text, 'warn', type === 'PUT' ? button('Load the new value', {onclick: () => reload(key)}) : '');
  }

  const element = h('section', null, title,
    form(null, () => save(base), h('label', null, 'Key', name), h('label', {class: 'narrow'}, 'TTL', ttl), value.labels, buttons),
    result, outdated, conflict, details);
  guardDraft(element, () => name.value, isUnsaved);
  draw();
  function focus() {
    (base ? value.area : name).focus();
    if (!base) name.setSelectionRange(name.value.length, name.value.length);
  }
  return {element, focus, noteChange, isUnsaved};
}
