#include "tests/fuzz/mutate.h"

#include <google/protobuf/unknown_field_set.h>

#include <optional>

namespace troupe::fuzz {
namespace {

using google::protobuf::UnknownField;
using google::protobuf::UnknownFieldSet;

// Our formats put a version byte, a clock of eight bytes, or both before the message. Returns the length of that.
std::optional<size_t> ParseAfterPrefix(const std::string& bytes, UnknownFieldSet& fields) {
  for (const size_t prefix : {0, 1, 9, 8}) {
    if (prefix < bytes.size() && fields.ParseFromString(bytes.substr(prefix))) return prefix;
  }
  return std::nullopt;
}

// A neighbour of `old`, a small number, or a number next to a power of two.
uint64_t MutatedNumber(uint64_t old, Random& random) {
  const uint64_t bases[] = {old, random.Below(8), uint64_t{1} << random.Below(64), uint64_t{1} << 63, 0};
  return bases[random.Below(std::size(bases))] + random.Below(3) - 1;
}

// Nested messages hold most of the fields, so they are picked more often.
int PickField(const UnknownFieldSet& fields, Random& random) {
  for (int tries = 1;; ++tries) {
    const auto picked = static_cast<int>(random.Below(static_cast<uint64_t>(fields.field_count())));
    const UnknownField& field = fields.field(picked);
    UnknownFieldSet nested;
    const bool is_message = field.type() == UnknownField::TYPE_LENGTH_DELIMITED &&
                            ParseAfterPrefix(std::string(field.length_delimited()), nested).has_value();
    if (is_message || tries == 4) return picked;
  }
}

void MutateField(UnknownField& field, Random& random, const MutateBytes& mutate_bytes) {
  if (field.type() == UnknownField::TYPE_VARINT) {
    field.set_varint(MutatedNumber(field.varint(), random));
  } else if (field.type() == UnknownField::TYPE_FIXED64) {
    field.set_fixed64(MutatedNumber(field.fixed64(), random));
  } else if (field.type() == UnknownField::TYPE_LENGTH_DELIMITED) {
    std::string content(field.length_delimited());
    MutateMessage(content, random, mutate_bytes);
    field.set_length_delimited(content);
  }
}

}  // namespace

void MutateMessage(std::string& bytes, Random& random, const MutateBytes& mutate_bytes) {
  UnknownFieldSet fields;
  const std::optional<size_t> prefix = ParseAfterPrefix(bytes, fields);
  if (!prefix.has_value() || fields.empty() || random.PerMille(50)) return mutate_bytes(bytes);
  const int picked = PickField(fields, random);
  const int new_number = 1 + static_cast<int>(random.Below(random.PerMille(500) ? 6 : 20));
  switch (random.Below(16)) {
    case 0:
      fields.DeleteSubrange(picked, 1);
      break;
    case 1:
      fields.AddField(UnknownField(fields.field(picked)));
      break;
    case 2:
      fields.AddVarint(new_number, MutatedNumber(1, random));
      break;
    case 3: {
      std::string content;
      mutate_bytes(content);
      fields.AddLengthDelimited(new_number, content);
      break;
    }
    default:
      MutateField(*fields.mutable_field(picked), random, mutate_bytes);
  }
  std::string message;
  (void)fields.SerializeToString(&message);
  bytes.replace(*prefix, std::string::npos, message);
}

}  // namespace troupe::fuzz
