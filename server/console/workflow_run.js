// The run of a workflow, on its actor's page: its steps, their results, and what it is waiting for.
import {counted, dateTime, figures, h, link, mono, number, span, table} from './dom.js';
import {api} from './request.js';
import {jsonBrief} from './value.js';

const FINISHED = new Map([['COMPLETED', 'good'], ['FAILED', 'bad'], ['CANCELLED', 'warn']]);
// The names of gRPC's status codes, by their numbers.
const CODES = ['OK', 'CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS', 'PERMISSION_DENIED',
  'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE', 'UNIMPLEMENTED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS',
  'UNAUTHENTICATED'];

export const isTime = (ms) => Number(ms) > 0;
const isOpen = (entry) => !isTime(entry.done_ms) && entry.kind !== 'CHANGED';
export const openEntries = (run, kind) => run.entries.filter((entry) => entry.kind === kind && isOpen(entry));
export const statusOf = ({status}) => h('span', {class: FINISHED.get(status)}, status.toLowerCase());

// Takes the description of an actor. Resolves with what runView needs, or with null if the actor is not a run.
export async function readRun({actor, is_run: isRun}) {
  if (!isRun) return null;
  try {
    return await api('virtual/run', {actor, attempts: true});
  } catch (error) {
    // The run has been deleted since it was described.
    if (error.status === 404) return null;
    throw error;
  }
}

const value = (json) => jsonBrief(json || 'null');
const bad = (...text) => h('span', {class: 'bad'}, text);
export const errorText = ({code, type, message}) => `${CODES[code]}${message && `: ${message}`}${type && ` (${type})`}`;

function deadline(ms) {
  const seconds = (ms - Date.now()) / 1000;
  return [dateTime(ms), seconds >= 0 ? ` (in ${span(seconds)})` : ' (overdue)'];
}

// Why a step or the function has failed, or cannot run.
function retry(attempt, error) {
  if (!error) return false;
  return attempt > 0 ? bad(` Attempt ${number(attempt)}, last error: ${error}`) : bad(` ${error}`);
}

const stepWait = (entry, step) =>
  ['The step ', link('actor', step.actor, entry.name), '.', step.no_worker && bad(' No worker hosts it.'), retry(step.attempt, step.error)];

function waits(found) {
  const {run, steps} = found;
  const open = (kind) => openEntries(run, kind);
  const otherSteps = open('CALL').length - steps.length;
  return [
    run.status === 'PENDING' && 'Its start. Only signals have arrived.',
    found.no_worker && bad('A worker. None hosts this workflow.'),
    found.function_error && ['A failing turn of the function.', retry(found.function_attempt, found.function_error)],
    ...steps.map((step) => stepWait(run.entries[step.entry], step)),
    otherSteps > 0 && [`${counted(otherSteps, 'further step', 'further steps')}.`,
      found.steps_error && ` The attempts cannot be read: ${found.steps_error}`],
    ...open('CHILD').map(({child}) => ['The child run ', link('actor', child), '.']),
    ...open('SIGNAL').map(({name, until_ms: until}) =>
      ['The signal ', mono(name), isTime(until) ? [' until ', deadline(until)] : ', without a timeout', '.']),
    ...open('SLEEP').map(({until_ms: until}) => ['A sleep', isTime(until) && [' until ', deadline(until)], '.']),
  ].filter(Boolean);
}

// A function that tolerates an error has its next steps count as compensating, so a cancellation may seem ignored.
function compensationNotice(run) {
  const count = run.entries.filter((entry) => entry.compensates && isOpen(entry)).length;
  return run.status === 'RUNNING' && run.cancel_requested && count > 0 && h('p', {class: 'warn', id: 'run-compensates'},
    `${counted(count, 'open step compensates', 'open steps compensate')} for an error, which no cancellation stops. Only deleting the run does.`);
}

const isCancelled = ({error}) => CODES[error?.code] === 'CANCELLED';

function entryState(run, entry) {
  if (entry.replaced) return 'replaced';
  if (entry.error) return isCancelled(entry) ? 'cancelled' : bad('failed');
  if (entry.timed_out) return 'timed out';
  if (!isOpen(entry)) return 'done';
  return FINISHED.has(run.status) ? 'abandoned' : h('strong', null, 'waiting');
}

const entryRemarks = (entry) => [entry.compensates && ', compensates', entry.withdrawn && ', withdrawn',
  isCancelled(entry) && entry.error.may_have_run && ', may have run'];

function logTable(run) {
  const row = (entry, index) => [index, entry.kind === 'KIND_UNSPECIFIED' ? 'unknown' : entry.kind.toLowerCase(),
    entry.child ? link('actor', entry.child) : entry.name && mono(entry.name),
    [entryState(run, entry), entryRemarks(entry)], isTime(entry.done_ms) && dateTime(entry.done_ms),
    entry.error ? bad(errorText(entry.error)) : entry.result_json && value(entry.result_json)];
  return table(['#Entry', 'Kind', 'Name', 'State', 'Finished', 'Result'], run.entries.map(row), 'None so far.');
}

export function runView(found) {
  const {run} = found;
  const waiting = FINISHED.has(run.status) ? [] : waits(found);
  const titled = (title, content) => [h('h3', null, title), content];
  const signalRow = (signal) => [mono(signal.name), value(signal.value_json)];
  return [
    figures(['Status', statusOf(run)],
      run.cancel_requested && run.status !== 'CANCELLED' && ['Cancellation', 'requested'],
      run.status !== 'PENDING' && isTime(run.started_ms) && ['Started', dateTime(run.started_ms)],
      isTime(run.ended_ms) && ['Ended', dateTime(run.ended_ms)], run.epoch > 0 && ['Restarts', number(run.epoch)]),
    run.parent && h('p', {id: 'run-parent'}, 'A child of ', link('actor', run.parent), '.'),
    compensationNotice(run),
    run.progress_json && titled('Progress', h('p', {id: 'run-progress'}, value(run.progress_json))),
    waiting.length > 0 && titled('Waiting for', h('ul', {id: 'run-waits'}, waiting.map((wait) => h('li', null, wait)))),
    run.status === 'COMPLETED' && titled('Result', h('p', {id: 'run-result'}, value(run.result_json))),
    run.error && titled('Error', h('p', {id: 'run-error', class: 'bad'}, errorText(run.error))),
    run.status !== 'PENDING' && titled('Input', h('p', {id: 'run-input'}, value(run.input_json))),
    titled('Steps', h('div', {id: 'run-log'}, logTable(run))),
    run.unread_signals.length > 0 && titled('Unread signals',
      h('div', {id: 'run-signals'}, table(['Signal', 'Value'], run.unread_signals.map(signalRow)))),
  ];
}
