// The dead letters of an actor or of a type, and the buttons that replay or discard them.
import {api, button, bytes, confirmed, counted, cut, dateTime, h, link, number, quiet, table, tell} from './dom.js';

export const shortName = (type) => h('span', {title: type}, type.split('.').pop());
export const undecoded = ({size_bytes: size}) => h('span', {class: 'quiet'}, `${bytes(size)}, not decoded`);
// Shows a StoredPayload.
export const payload = (stored) =>
  [shortName(stored.type), ' ', stored.json ? h('code', {class: 'brief'}, cut(stored.json)) : stored.size_bytes > 0 && undecoded(stored)];

function sender(letter) {
  if (letter.sender) return link('actor', letter.sender);
  return letter.reminder ? `reminder ${letter.reminder}` : 'a client';
}

export function deadLetterTable(letters, manages, withActors) {
  // A refresh reuses buttons for other rows, so they carry their meaning in attributes.
  const actions = (which, suffix, actor) => manages && h('span', {class: 'bar'},
    button(`Replay${suffix}`, {'data-replay': which, 'data-actor': actor}),
    button(`Discard${suffix}…`, {class: 'danger', 'data-discard': which, 'data-actor': actor}));
  const row = (letter) => [withActors ? link('actor', letter.actor) : letter.number,
    [payload(letter.message), h('div', {class: 'quiet'}, 'from ', sender(letter))],
    [h('span', {class: 'bad'}, letter.error), h('div', {class: 'quiet'}, dateTime(letter.failed_ms))],
    actions(letter.number, '', withActors && letter.actor)];
  return [table([withActors ? 'Actor' : 'Number', 'Message', 'Failure', ''], letters.map(row)),
    manages ? h('p', null, actions('all', ' all')) : quiet('Replaying needs the manage permission.')];
}

// Handles the buttons in `place`. `scope` is {actor} or {type}. The outcome goes to the status line.
export function deadLetterActions(place, scope, line, refresh) {
  let busy = false;
  place.addEventListener('click', async ({target: {dataset}}) => {
    const which = dataset.replay ?? dataset.discard;
    if (!which || busy) return;
    const discard = 'discard' in dataset;
    const owner = dataset.actor ? {actor: dataset.actor} : scope;
    const what = which === 'all' ? `all dead letters of ${owner.type ? 'the type ' : ''}` : `dead letter ${which} of `;
    if (discard && !(await confirmed('Discard', what, h('code', null, owner.actor ?? owner.type)))) return;
    const request = {...owner, discard, ...(which === 'all' ? {all: true} : {number: which})};
    let count = 0;
    let skipped = 0;
    const done = () => `${discard ? 'Discarded' : 'Replayed'} ${counted(count, 'dead letter', 'dead letters')}`;
    busy = true;
    try {
      for (let page = {}; page.next_page_token !== '';) {
        if (page.next_page_token) tell(line, `${done()} so far…`);
        page = await api('virtual/replay', {...request, page_token: page.next_page_token ?? ''}, {method: 'POST'});
        count += page.count;
        skipped += page.skipped;
      }
      if (skipped === 0) tell(line, `${done()}.`, 'good');
      else tell(line, `${done()}, and left ${number(skipped)} whose actors' inboxes are full. Replay again once those have drained.`, 'warn');
    } catch (error) {
      tell(line, count > 0 ? `${done()}, and then: ${error.message}` : error.message, 'bad');
    }
    busy = false;
    refresh();
  });
}
