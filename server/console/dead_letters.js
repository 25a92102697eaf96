// The dead letters of an actor or of a type, and the buttons that replay or discard them.
import {act} from './action.js';
import {button, bytes, code, counted, dateTime, h, link, number, quiet, table} from './dom.js';
import {api} from './request.js';
import {jsonBrief} from './value.js';

export const shortName = (type) => h('span', {title: type}, type.split('.').pop());
export const undecoded = ({size_bytes: size}) => h('span', {class: 'quiet'}, `${bytes(size)}, not decoded`);
// Shows a StoredPayload.
export const payload = (stored) =>
  [shortName(stored.type), ' ', stored.json ? jsonBrief(stored.json) : stored.size_bytes > 0 && undecoded(stored)];

function sender(letter) {
  if (letter.sender) return link('actor', letter.sender);
  return letter.reminder ? `reminder ${letter.reminder}` : 'a client';
}

// `owner` is {actor} or {type}. Without a `letter`'s number, this is about all of its dead letters.
function replay(line, owner, letter, discard) {
  const subject = owner.actor ?? owner.type;
  const what = letter ? `dead letter ${letter} of ` : `all dead letters of ${owner.type ? 'the type ' : ''}`;
  act(line, {subject, doing: discard ? 'Discarding…' : 'Replaying…', question: discard && ['Discard', what, code(subject)]}, async (progress) => {
    const parameters = {...owner, discard, ...(letter ? {number: letter} : {all: true})};
    let [count, skipped] = [0, 0];
    const done = () => `${discard ? 'Discarded' : 'Replayed'} ${counted(count, 'dead letter', 'dead letters')}`;
    for (let page = {}; page.next_page_token !== '';) {
      if (page.next_page_token) progress(`${done()} so far…`);
      page = await api('virtual/replay', {...parameters, page_token: page.next_page_token ?? ''}, {method: 'POST'}).catch((error) => {
        throw Object.assign(error, count > 0 && {message: `${done()}, and then: ${error.message}`});
      });
      count += page.count;
      skipped += page.skipped;
    }
    return skipped === 0 ? [`${done()}.`, 'good']
      : [`${done()}, and left ${number(skipped)} whose actors' inboxes are full. Replay again once those have drained.`, 'warn'];
  });
}

// `scope` is {actor} or {type}. The outcomes of the buttons go to the status `line`.
export function deadLetterTable(letters, scope, manages, line) {
  const actions = (owner, letter, suffix = '') => manages && h('span', {class: 'bar', 'data-id': `${owner.actor} ${letter}`},
    button(`Replay${suffix}`, {onclick: () => replay(line, owner, letter, false)}),
    button(`Discard${suffix}…`, {class: 'danger', onclick: () => replay(line, owner, letter, true)}));
  const row = (letter) => [scope.type ? link('actor', letter.actor) : letter.number,
    [payload(letter.message), h('div', {class: 'quiet'}, 'from ', sender(letter))],
    [h('span', {class: 'bad'}, letter.error), h('div', {class: 'quiet'}, dateTime(letter.failed_ms))],
    actions({actor: scope.actor ?? letter.actor}, letter.number)];
  return [table([scope.type ? 'Actor' : 'Number', 'Message', 'Failure', ''], letters.map(row)),
    manages ? h('p', null, actions(scope, null, ' all')) : quiet('Replaying needs the manage permission.')];
}
