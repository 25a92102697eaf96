// Text that the user has typed, and that is stored nowhere else. Whatever replaces a part of the page asks here first.
import {confirmed, finishedIn} from './action.js';
import {code} from './dom.js';

const drafts = new Map();

// `section` holds a draft whenever `isUnsaved` says so. `subject` returns the name of what the draft is for.
export const guardDraft = (section, subject, isUnsaved) => drafts.set(section, {subject, isUnsaved});
export const hasDrafts = () => [...drafts.values()].some(({isUnsaved}) => isUnsaved());

// Resolves with whether what is typed in `place` may be discarded, which the user decides if any of it is unsaved.
export async function mayDiscard(place) {
  for (const [section, {subject, isUnsaved}] of drafts) {
    if (!place.contains(section)) continue;
    // If the draft is being saved, the outcome decides whether there is anything to ask.
    if (isUnsaved()) await finishedIn(section);
    if (isUnsaved() && !(await confirmed('Discard', 'what you have typed for ', code(subject())))) return false;
  }
  return true;
}

// Call this when `place` is gone for good.
export function forgetDrafts(place) {
  for (const section of drafts.keys()) if (place.contains(section)) drafts.delete(section);
}

addEventListener('beforeunload', (event) => hasDrafts() && event.preventDefault());
