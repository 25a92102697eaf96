// The one way to run an action that changes something. It runs once for a double click, disables the buttons around it
// meanwhile, and keeps its outcome in view until the user has seen it.
import {button, code, h, showDialog, tell} from './dom.js';
import {refreshIn} from './load.js';
import {isInDoubt} from './request.js';

const DOUBLE_CLICK = 500;
const DOUBLE_CLICK_PIXELS = 8;
// A failure counts as seen once it has been in view for this time.
const GLANCE = 1500;
// A success leaves the corner of the window after this time. A failure stays until it is dismissed.
const SUCCESS_SHOWN = 8000;

// The latest click. It is `decisive` if it has begun an action or answered a question. By the time of a second click,
// another row's button or a dialog may be under the pointer, so that click is stopped for the whole page.
let click = {};
addEventListener('click', (event) => {
  const near = Math.hypot(event.screenX - click.x, event.screenY - click.y) <= DOUBLE_CLICK_PIXELS;
  const repeats = click.decisive && (event.detail > 1 || (near && event.timeStamp - click.time < DOUBLE_CLICK));
  click = {x: event.screenX, y: event.screenY, time: event.timeStamp, decisive: repeats};
  if (!repeats) return;
  event.preventDefault();
  event.stopPropagation();
}, true);
addEventListener('keydown', (event) => {
  if (event.key !== 'Enter' && event.key !== ' ') click = {};
  // A held Enter key would click again and again.
  else if (event.repeat && event.key === 'Enter' && !event.target.matches('textarea')) event.preventDefault();
}, true);

// Asks before something that cannot be undone. Resolves with whether the user has chosen `verb`.
export async function confirmed(verb, ...what) {
  click.decisive = true;
  const answer = (value) => (event) => {
    click.decisive = true;
    event.target.closest('dialog').close(value);
  };
  return verb === await showDialog({'aria-labelledby': 'question'}, h('p', {id: 'question'}, `${verb} `, what, '? This cannot be undone.'),
    h('div', {class: 'bar'}, button('Cancel', {onclick: answer('')}),
      button(verb, {class: 'danger', id: `${verb.toLowerCase()}-now`, onclick: answer(verb)})));
}

function isInView(line) {
  const {left, top, height} = line.getBoundingClientRect();
  return line.contains(document.elementFromPoint(left + 1, top + height / 2));
}

// Returns the function that reports on one action: in `line`, and also in a corner of the window if the user cannot see that.
function reporter(line, subject) {
  const note = h('p', {role: 'status'});
  const inCorner = (text, kind) => {
    if (isInView(line)) return note.remove();
    tell(note, h('span', null, code(subject), ': ', text), kind, button('Dismiss', {onclick: () => note.remove()}));
    document.getElementById('outcomes').append(note);
  };
  const expire = () => setTimeout(() => (document.hidden ? expire() : note.remove()), SUCCESS_SHOWN);
  return (text, kind = '', ...more) => {
    note.remove();
    tell(line, text, kind, ...more);
    if (text) inCorner(text, kind);
    if (kind === 'good') expire();
    else if (kind && !note.isConnected) setTimeout(() => line.textContent.startsWith(text) && inCorner(text, kind), GLANCE);
  };
}

// For each section in which an action runs, the promise of its end.
const running = new Map();
export const finishedIn = (section) => running.get(section);
addEventListener('beforeunload', (event) => running.size > 0 && event.preventDefault());

// Runs `work`, unless another action is running in the section of the status `line`. `subject` names what is changed,
// `doing` is shown meanwhile, and a `question` has the arguments of `confirmed`. `work` gets a function that replaces
// `doing`. It resolves with the outcome's text, class and further content, or throws an error of request.js.
export async function act(line, {subject, doing, question}, work) {
  const section = line.closest('section');
  click.decisive = true;
  if (running.has(section) || (question && !(await confirmed(...question)))) return;
  let finish;
  running.set(section, new Promise((resolve) => (finish = resolve)));
  const focused = document.activeElement;
  // The fields stay enabled, or they would drop what the user types meanwhile.
  const setBusy = (busy) => {
    section.ariaBusy = busy;
    for (const each of section.querySelectorAll('button')) each.disabled = busy;
  };
  const report = reporter(line, subject);
  setBusy(true);
  report(doing);
  const outcome = await work(report).catch((error) =>
    [`${error.message.replace(/\.$/, '')}.${isInDoubt(error) ? ' The change may have been made.' : ''}`, 'bad']);
  setBusy(false);
  if (document.activeElement === document.body) focused.focus({preventScroll: true});
  report(...outcome);
  running.delete(section);
  finish();
  refreshIn(document.querySelector('main'));
}
