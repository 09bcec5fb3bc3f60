//  staged: a map whose changes stay hidden until their commit becomes visible.
//
//  A commit may change millions of items in many such maps, which takes too long for one turn of the event loop. So the changes
//  are first stored beside the old items, a few at a time. Setting `commit.isVisible` then switches all readers to them at once,
//  and `settle` removes the old items afterwards. A map that was empty has no old items, so it stores the new ones directly.
//  SPDX-License-Identifier: MPL-2.0
'use strict';

/** @typedef {{ bytes: number, generation: number }} Item */
/** @typedef {{ size: number, bytes: number, owned: boolean, loading: boolean }} Summary The flags apply only to a hash. */
/**
 * @typedef {{ commit: { isVisible: boolean }, summary: Summary, ids: string[], clears: boolean, wasEmpty: boolean,
 *   isWithdrawn: boolean }} Draft
 */

//  Takes the place of an item that the open commit changes.
class Versions {
  /**
   * @param {Item | undefined} before
   * @param {Item | undefined} after
   */
  constructor(before, after) {
    this.before = before;
    this.after = after;
  }
}

class StagedMap {
  /** @type {Map<string, Item | Versions>} */
  #slots = new Map();
  /** @type {Summary} */
  #summary = { size: 0, bytes: 0, owned: false, loading: false };
  #generation = 0; // Each `clear` starts a new one, so that it need not visit the items.
  /** @type {Draft | undefined} */
  #draft;

  get #showsDraft() {
    return this.#draft !== undefined && this.#draft.commit.isVisible && !this.#draft.isWithdrawn;
  }

  #beforeOf(slot) {
    if (this.#draft?.wasEmpty) return undefined;
    return slot instanceof Versions ? slot.before : slot;
  }

  #afterOf(slot) {
    const item = slot instanceof Versions ? slot.after : slot;
    return this.#draft?.clears && item?.generation !== this.#generation ? undefined : item;
  }

  #visibleOf(slot) {
    return this.#showsDraft ? this.#afterOf(slot) : this.#beforeOf(slot);
  }

  /** @returns {Summary} What readers see. */
  get summary() {
    return this.#showsDraft ? this.#draft.summary : this.#summary;
  }

  /** @returns {Summary} The summary from before the commit, until that is settled. */
  get summaryBefore() {
    return this.#summary;
  }

  /** @returns {Summary} The summary with the changes so far. The caller may change its flags. */
  get summaryAfter() {
    return this.#draft.summary;
  }

  /** @param {string} id */
  get(id) {
    return this.summary.size ? this.#visibleOf(this.#slots.get(id)) : undefined;
  }

  * values() {
    for (const slot of this.#slots.values()) {
      const item = this.#visibleOf(slot);
      if (item) yield item;
    }
  }

  /**
   * Starts or resumes the changes of a commit. The previous commit must have been settled.
   * @param {{ isVisible: boolean }} commit
   */
  begin(commit) {
    this.#draft ??= { commit, summary: { ...this.#summary }, ids: [], clears: false, wasEmpty: !this.#slots.size, isWithdrawn: false };
    this.#draft.isWithdrawn = false;
  }

  /** Keeps the changes hidden even when their commit becomes visible. */
  withdraw() {
    if (this.#draft) this.#draft.isWithdrawn = true;
  }

  /**
   * Returns an item as the changes so far have left it.
   * @param {string} id
   */
  getStaged(id) {
    return this.#afterOf(this.#slots.get(id));
  }

  /**
   * @param {string} id
   * @param {Item | undefined} item Undefined removes it.
   * @returns {Item | undefined} What the earlier changes had left.
   */
  stage(id, item) {
    const { summary, ids, clears, wasEmpty } = this.#draft;
    const slot = this.#slots.get(id);
    const previous = this.#afterOf(slot);
    summary.size += (item ? 1 : 0) - (previous ? 1 : 0);
    summary.bytes += (item?.bytes ?? 0) - (previous?.bytes ?? 0);
    if (item) item.generation = this.#generation;
    if (slot === item) return previous;
    if (slot instanceof Versions) slot.after = item;
    else if (wasEmpty && item) this.#slots.set(id, item);
    else if (wasEmpty) this.#slots.delete(id);
    else {
      this.#slots.set(id, new Versions(slot, item));
      if (!clears) ids.push(id);
    }
    return previous;
  }

  /** Stages the removal of all items. */
  clear() {
    this.#generation++;
    if (this.#draft.wasEmpty) this.#slots.clear();
    Object.assign(this.#draft, { ids: [], clears: true });
    Object.assign(this.#draft.summary, { size: 0, bytes: 0 });
  }

  /**
   * Keeps only the visible items, which undoes a commit that has not become visible. Readers notice none of the steps.
   * @param {boolean} lists Whether the caller needs every item that has changed.
   * @returns {Generator<[string, Item | undefined, Item | undefined]>} The ID, the old item and the kept one, which may be the same.
   */
  * settle(lists) {
    if (!this.#draft) return;
    if (!this.#draft.wasEmpty) yield* this.#settleVersions();
    else if (!this.#showsDraft) this.#slots.clear();
    else if (lists) for (const [id, item] of this.#slots) yield [id, undefined, item];
    [this.#summary, this.#draft] = [this.summary, undefined];
  }

  * #settleVersions() {
    for (const id of this.#draft.clears ? this.#slots.keys() : this.#draft.ids) {
      const slot = this.#slots.get(id);
      const item = this.#visibleOf(slot);
      if (!item) this.#slots.delete(id);
      else if (item !== slot) this.#slots.set(id, item);
      yield [id, this.#beforeOf(slot), item];
    }
  }
}

module.exports = { StagedMap };
