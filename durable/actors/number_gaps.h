// Arithmetic on sequence numbers that have gaps: those of a topic's messages, and of an actor's events and inbox.
//
// The first number after a restore or a recovery leaves a gap, so that no number of the earlier cluster is used again.
// A *position* is a number with the gaps left out, so positions are consecutive.
#ifndef TROUPE_DURABLE_ACTORS_NUMBER_GAPS_H_
#define TROUPE_DURABLE_ACTORS_NUMBER_GAPS_H_

#include <google/protobuf/repeated_field.h>

#include <algorithm>
#include <cstdint>

#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// Ascending.
using NumberGaps = google::protobuf::RepeatedPtrField<actor::v1::NumberGap>;

// The number after the gap must be used in the same commit.
inline void AddGap(NumberGaps& gaps, uint64_t first, uint64_t last) {
  actor::v1::NumberGap& gap = *gaps.Add();
  gap.set_first(first);
  gap.set_last(last);
}

inline uint64_t SequenceAt(const NumberGaps& gaps, uint64_t position) {
  uint64_t sequence = position;
  for (const actor::v1::NumberGap& gap : gaps) {
    if (sequence >= gap.first()) sequence += gap.last() + 1 - gap.first();
  }
  return sequence;
}

// For a number in a gap, this is the position of the number after the gap.
inline uint64_t PositionOf(const NumberGaps& gaps, uint64_t sequence) {
  uint64_t position = sequence;
  for (const actor::v1::NumberGap& gap : gaps) {
    position -= std::clamp(sequence, gap.first(), gap.last() + 1) - gap.first();
  }
  return position;
}

// The next number that is in no gap.
inline uint64_t SequenceAfter(const NumberGaps& gaps, uint64_t sequence) {
  return SequenceAt(gaps, PositionOf(gaps, sequence + 1));
}

// How many numbers from `begin` up to, but not including, `end` are in no gap.
inline uint64_t UsedBetween(const NumberGaps& gaps, uint64_t begin, uint64_t end) {
  return begin < end ? PositionOf(gaps, end) - PositionOf(gaps, begin) : 0;
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_NUMBER_GAPS_H_
