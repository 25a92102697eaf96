// Joining: how this node comes into its cluster, and how it lets others in.
//
// The joiner is in one of these states:
//
//   outside   the node is in no cluster and has no id of one. It drops all but join answers, and refuses joiners.
//   asking    it sends JoinRequest to all seeds, again and again, ever more rarely. A member that starts again asks
//             too, and is meanwhile a member like any other.
//   in        it has nothing to ask for. There are two ways here from `asking`: a seed admits the node; or it has a
//             cluster's id and hears of an active member, for then it is in its own cluster. The second way is closed
//             while it knows of a later run of itself (its disk was restored from a backup): only a seed finds out
//             whether that run lives and which generation is free (`needs_grant`).
//   refused   final: it says and does nothing any more.
//
// With an admission the joiner takes the cluster's id, if it has none, and the generation granted, if that is higher
// than its own; both are on its disk before it sends anything (effects.h). It tells of the first admission only, but an
// answer counts until join_answer_limit after the question: a second seed, which knows more, may still grant a higher
// generation.
//
// Each seed decides alone, from its own table. It checks these cases in turn:
//
//   1. the joiner is this very run, under another spelling of its address              no answer
//   2. this node is in no cluster, or is leaving it                                    refused for now
//   3. the joiner belongs to another cluster, or its release is too old                refused
//   4. it has the name of this node: if it is a later run in this place, this one      refused, unless this node
//      ends; else two would speak under one name                                      ends itself
//   5. too many new names in this second, or counts that are made up (kMaxLead)        no answer
//   6. it has this node's address                                                      refused
//   7. another active member has its address                                           held
//   8. nobody has its name                                                             admitted; refused for now when
//                                                                                      there are too many members
//   9. the same data directory at the same place, in this or a later run; or at        admitted
//      another place in a later run, when the run that is known is not active
//  10. the holder of its name is active                                                held
//  11. the holder is dead or has left                                                  admitted, a generation later
//
// Held: the seed pings the holder twice while the joiner waits. If the holder answers within two probe timeouts, the
// joiner is refused: two nodes under one name, or at one address, would acknowledge for each other, and a copied data
// directory looks just like a node that has moved. If the holder is silent, what it held is free: case 7 goes on with
// case 8, and case 10 with case 11. The table alone cannot decide this: it says "active" for some seconds after a
// crash, and a node that restarts elsewhere should not wait for its own death.
//
// A seed writes a granted generation into its table only when it hears from the joiner under that generation: the
// joiner may take another seed's grant instead.
//
// After a refusal "for now" the joiner asks again; the operator is told the words of the refusal with the next
// complaint (kNoAnswer). Any other refusal is final and ends the node, with one exception: a refusal by a foreign
// cluster ends a member only if the member knows no other one and every seed has refused it in the same round, since
// one wrong address among the seeds must not end it. A refusal names the node that it refuses; a refusal of a node that
// served at this address before is dropped. The words are written by the node that refuses, since only it knows why,
// and the joiner may be of another release.
//
// A recovery gives its survivors a cluster id that supersedes the old one. A refusal by such a cluster ends a member of
// the old one at once, and a refusal by the old one never ends a survivor.
//
// An admission does not yet make the node Joined: see membership/join_gate.h.
#include <algorithm>
#include <charconv>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/swim/swim.h"

namespace troupe::swim {
namespace {

// Nodes that wait for each other need the operator, so the next report comes early: after one more retry.
void NoteUnjoinedSeed(const std::string& address, Instant now, const Config& config, Joining& joining) {
  if (!joining.unjoined_seeds.contains(address)) {
    if (joining.unjoined_seeds.size() >= config.max_seeds) return;
    joining.next_complaint = std::min(joining.next_complaint, now + 2 * config.join_retry);
  }
  joining.unjoined_seeds[address] = now;
}

}  // namespace

// A recovery keeps the second half of the id's 32 hex digits, and raises the number in the eight digits before it.
bool Swim::Supersedes(const std::string& cluster_id, const std::string& other) {
  if (cluster_id.size() != 32 || other.size() != 32 || cluster_id.substr(16) != other.substr(16)) return false;
  const auto counter = [](const std::string& id) {
    uint32_t number = 0;
    std::from_chars(id.data() + 8, id.data() + 16, number, /*base=*/16);
    return number;
  };
  return static_cast<int32_t>(counter(cluster_id) - counter(other)) > 0;
}

void Swim::Join(Instant now, std::vector<std::string> seeds, Effects& effects) {
  if (refused_ || leaving_) return;
  Step step{now, effects};
  std::sort(seeds.begin(), seeds.end());
  seeds.erase(std::unique(seeds.begin(), seeds.end()), seeds.end());
  std::erase(seeds, self_.address);
  if (seeds.size() > config_.max_seeds) seeds.resize(config_.max_seeds);
  seeds_ = std::move(seeds);
  // A node that belongs to a cluster and has nobody to ask is in its cluster already.
  if (seeds_.empty() && !cluster_id_.empty()) return;
  StartJoin(step);
  Arm(step);
}

void Swim::RequireVersion(uint32_t version) { required_version_ = std::max(required_version_, version); }

void Swim::StartJoin(Step step) {
  joining_ = Joining{.next_ask = step.now,
                     .wait = config_.join_retry,
                     .next_complaint = step.now + config_.no_answer_first,
                     .last_refusal = "",
                     .strangers = {}};
  AskSeeds(step);
}

void Swim::AskSeeds(Step step) {
  for (const std::string& seed : seeds_) Send(step, seed, JoinRequest{config_.version});
  joining_->strangers.clear();
  joining_->next_ask = step.now + joining_->wait;
  joining_->wait = std::min(2 * joining_->wait, config_.join_retry_limit);
  join_answers_until_ = step.now + config_.join_answer_limit;
}

void Swim::Complain(Step step) {
  joining_->next_complaint = step.now + config_.no_answer_again;
  const auto is_stale = [&](const auto& seed) { return step.now - seed.second > 2 * config_.join_retry_limit; };
  std::erase_if(joining_->unjoined_seeds, is_stale);
  Event event{
      .kind = Event::Kind::kNoAnswer, .member = *Find(self_.name), .words = joining_->last_refusal, .seeds = seeds_};
  for (const auto& [address, answered] : joining_->unjoined_seeds) event.unjoined_seeds.push_back(address);
  step.effects.events.push_back(std::move(event));
}

void Swim::OnJoinAnswer(Step step, const Message& message, const JoinAnswer& answer) {
  const bool asked = joining_ || (!seeds_.empty() && step.now <= join_answers_until_);
  if (!asked || leaving_) {
    ++counters_.dropped;
    return;
  }
  if (!answer.refusal.empty()) {
    OnRefusal(step, message, answer);
    return;
  }
  const bool other_cluster = !cluster_id_.empty() && message.cluster_id != cluster_id_;
  if (message.cluster_id.empty() || other_cluster || message.from.name == self_.name ||
      answer.generation > self_.generation + kMaxLead) {
    ++counters_.dropped;
    return;
  }
  if (cluster_id_.empty()) {
    cluster_id_ = message.cluster_id;
    step.effects.cluster_id = cluster_id_;
  }
  if (answer.generation > self_.generation) RaiseGeneration(step, answer.generation);
  Learn(step, Update{.node = message.from, .incarnation = message.incarnation, .state = State::kAlive, .from = ""});
  LearnTable(step, answer.table);
  if (refused_ || !joining_) return;
  FinishJoin(step);
  queue_.Put(SelfFact(), GossipQueue::Urgency::kOrdinary);
  // The seed granted a generation, and learns from this message that it is taken.
  Send(step, message.from.address, Gossip{});
}

void Swim::OnRefusal(Step step, const Message& message, const JoinAnswer& answer) {
  if (!answer.table.empty()) {
    const Node& refused = answer.table.front().node;
    if (refused.name != self_.name || refused.id != self_.id) {
      ++counters_.dropped;
      return;
    }
  }
  if (joining_ && cluster_id_.empty() && message.cluster_id.empty()) {
    // Its words would only repeat that list, and hide the reason of a seed that has a cluster.
    NoteUnjoinedSeed(message.from.address, step.now, config_, *joining_);
  } else if (joining_) {
    joining_->last_refusal = answer.refusal;
  }
  if (!answer.final) return;
  if (cluster_id_.empty() || message.cluster_id == cluster_id_ || Supersedes(message.cluster_id, cluster_id_)) {
    Refuse(step, Event::Reason::kSeedRefuses, std::nullopt, answer.refusal);
    return;
  }
  // One wrong address among the seeds must not end a member while the other seeds may be of its own cluster.
  if (!joining_ || table_.active() > 0 || Supersedes(cluster_id_, message.cluster_id)) return;
  joining_->strangers.insert(message.from.address);
  if (joining_->strangers.size() >= seeds_.size()) {
    Refuse(step, Event::Reason::kSeedRefuses, std::nullopt, answer.refusal);
  }
}

void Swim::FinishJoin(Step step) {
  joining_.reset();
  if (!admitted_) Tell(step, Event::Kind::kAdmitted, *Find(self_.name));
  admitted_ = true;
}

void Swim::OnJoinRequest(Step step, const Message& message) {
  const Node& joiner = message.from;
  if (joiner.name == self_.name && CompareRuns(joiner, self_) == 0) {
    ++counters_.dropped;  // this node asked itself: a seed is its own address in another spelling
  } else if (cluster_id_.empty() || leaving_) {
    const char* why = leaving_ ? " is leaving its cluster" : " is in no cluster yet";
    RefuseJoin(step, joiner, absl::StrCat(self_.name, " at ", self_.address, why), /*final=*/false);
  } else if (Supersedes(cluster_id_, message.cluster_id)) {
    RefuseJoin(step, joiner,
               absl::StrCat(
                   "cluster ", message.cluster_id, " was recovered without ", joiner.name, ", and is now ", cluster_id_,
                   "\n  if this node is in the recovery plan, apply the plan to it; otherwise keep this directory, "
                   "and start it with another, empty --data-dir and --join=",
                   self_.address),
               /*final=*/true);
  } else if (!message.cluster_id.empty() && message.cluster_id != cluster_id_) {
    RefuseJoin(
        step, joiner,
        absl::StrCat(joiner.name, " belongs to cluster ", message.cluster_id, ", ", self_.name, " at ", self_.address,
                     " to cluster ", cluster_id_,
                     "\n  join it to its own cluster, or keep this directory and give it another, empty --data-dir"),
        /*final=*/true);
  } else if (std::get<JoinRequest>(message.body).version < required_version_) {
    RefuseJoin(step, joiner,
               absl::StrCat(joiner.name, " runs a release that is too old for cluster version ", required_version_,
                            "\n  upgrade its troupe-node to the release of ", self_.name, " at ", self_.address),
               /*final=*/true);
  } else if (joiner.name == self_.name) {
    // A later run in this very place ends this one. Any other joiner of this name is refused: the holder is here, and
    // alive.
    if (joiner.id == self_.id && joiner.address == self_.address) {
      LearnOfSelf(step, Update{.node = joiner, .incarnation = message.incarnation, .from = ""});
    }
    if (!refused_) HolderAnswered(step, joiner, self_);
  } else {
    JudgeJoin(step, joiner, message.incarnation);
  }
}

void Swim::JudgeJoin(Step step, const Node& joiner, uint64_t incarnation) {
  const MemberRecord* record = table_.Find(joiner.name);
  const bool sane = record == nullptr ? MayBeNew(step)
                                      : IsWithinReach(Update{.node = joiner, .incarnation = incarnation, .from = ""},
                                                      record->member.node, record->member.incarnation);
  if (!sane) {
    ++counters_.dropped;
  } else if (joiner.address == self_.address) {
    HolderAnswered(step, joiner, self_);
  } else if (const Node* holder = ActiveAt(joiner.address, joiner.name)) {
    HoldJoin(step, joiner, incarnation, *holder);
  } else {
    JudgeName(step, joiner, incarnation);
  }
}

void Swim::JudgeName(Step step, const Node& joiner, uint64_t incarnation) {
  const MemberRecord* record = table_.Find(joiner.name);
  if (record == nullptr) {
    if (table_.size() < config_.max_members) {
      Admit(step, joiner, incarnation, joiner.generation);
    } else {
      RefuseJoin(step, joiner, absl::StrCat(self_.name, " knows ", table_.size(), " members: no more can join"), false);
    }
    return;
  }
  const Node known = record->member.node;
  const bool is_active = IsActive(record->member.state);
  const bool same_place = joiner.id == known.id && joiner.address == known.address;
  const bool later_run = joiner.id == known.id && joiner.generation > known.generation;
  // A later run elsewhere may come from a copy of the data directory: two nodes would acknowledge under one name.
  if ((same_place && joiner.generation >= known.generation) || (later_run && !is_active)) {
    Admit(step, joiner, incarnation, joiner.generation);
  } else if (is_active) {
    HoldJoin(step, joiner, incarnation, known);
  } else {
    AdmitAfter(step, joiner, incarnation, known);
  }
}

// Limits how many members are new in a second: anybody who reaches this node can make up names, and each takes room at
// every member for a day.
bool Swim::MayBeNew(Step step) {
  if (step.now >= new_members_until_) {
    new_members_until_ = step.now + absl::Seconds(1);
    new_members_ = 0;
  }
  if (new_members_ >= config_.max_new_members) return false;
  ++new_members_;
  return true;
}

const Node* Swim::ActiveAt(const std::string& address, const std::string& but_name) const {
  for (const auto& [name, record] : table_.records()) {
    const Member& member = record.member;
    if (IsActive(member.state) && member.node.address == address && name != but_name) return &member.node;
  }
  return nullptr;
}

void Swim::HoldJoin(Step step, const Node& joiner, uint64_t incarnation, const Node& holder) {
  auto is_same = [&](const HeldJoin& held) { return held.joiner == joiner; };
  // The joiner has asked again while it waits.
  if (std::any_of(held_joins_.begin(), held_joins_.end(), is_same)) return;
  if (held_joins_.size() >= config_.max_held_joins) {
    ++counters_.dropped;
    return;
  }
  held_joins_.push_back(HeldJoin{.joiner = joiner,
                                 .incarnation = incarnation,
                                 .holder = holder,
                                 .seq = next_seq_++,
                                 .ping_again = step.now + config_.probe_timeout,
                                 .end = step.now + 2 * config_.probe_timeout});
  PingHolder(step, held_joins_.back());
}

void Swim::PingHolder(Step step, const HeldJoin& held) {
  Send(step, held.holder.address, Ping{.seq = held.seq, .target = held.holder.name});
}

void Swim::HolderAnswered(Step step, const Node& joiner, const Node& holder) {
  if (holder.name != joiner.name) {
    RefuseJoin(step, joiner,
               absl::StrCat("the address ", joiner.address, " is that of node ", holder.name,
                            "\n  give this node another address, or stop that one first"),
               /*final=*/true);
    return;
  }
  const bool same_id = holder.id == joiner.id;
  // The holder is the joiner itself, which another seed has let in meanwhile.
  if (same_id && holder.address == joiner.address) return;
  const char* advice =
      same_id ? "its data directory was copied? give this node another name and another, empty --data-dir, "
                "or stop that one first"
              : "give this node another name, or stop that one first";
  if (const std::optional<Member> held = Find(holder.name)) TellConflict(step, *held, joiner);
  RefuseJoin(step, joiner,
             absl::StrCat("the name ", joiner.name, " is held by a living node at ", holder.address, "\n  ", advice),
             /*final=*/true);
}

void Swim::HeldJoinTick(Step step) {
  for (HeldJoin& held : held_joins_) {
    if (step.now < held.ping_again) continue;
    held.ping_again = Instant::Never();
    PingHolder(step, held);
  }
  std::vector<HeldJoin> ended;
  std::erase_if(held_joins_, [&](const HeldJoin& held) {
    if (step.now >= held.end) ended.push_back(held);
    return step.now >= held.end;
  });
  for (const HeldJoin& held : ended) {
    const MemberRecord* record = table_.Find(held.holder.name);
    // Another run has taken the holder's place since: the joiner asks again and is judged anew.
    if (record == nullptr || CompareRuns(record->member.node, held.holder) != 0) continue;
    if (held.holder.name == held.joiner.name) {
      AdmitAfter(step, held.joiner, held.incarnation, held.holder);
    } else {
      JudgeName(step, held.joiner, held.incarnation);  // the address is free
    }
  }
}

void Swim::AdmitAfter(Step step, const Node& joiner, uint64_t incarnation, const Node& former) {
  uint64_t generation = former.generation + 1;
  if (former.generation > joiner.generation + kMaxLead) {
    // No node restarts so often: the generation was made up, and the joiner takes no grant from so far ahead.
    Forget(step, former.name);
    generation = joiner.generation;
  }
  Admit(step, joiner, incarnation, generation);
}

void Swim::Admit(Step step, const Node& joiner, uint64_t incarnation, uint64_t generation) {
  generation = std::max(generation, joiner.generation);
  if (generation > kMaxCount) {
    ++counters_.dropped;
    return;
  }
  std::vector<Update> table = TableFor(step, joiner.address, {Update{.node = joiner, .from = ""}});
  // A granted generation is not entered yet, since the joiner may take that of another seed. It will be heard from.
  if (generation == joiner.generation) {
    Learn(step, Update{.node = joiner, .incarnation = incarnation, .state = State::kAlive, .from = ""});
  }
  Send(step, joiner.address, JoinAnswer{.refusal = "", .generation = generation, .table = std::move(table)});
}

void Swim::RefuseJoin(Step step, const Node& joiner, std::string why, bool final) {
  Update refused{.node = joiner, .incarnation = 0, .state = State::kAlive, .from = ""};
  Send(step, joiner.address,
       JoinAnswer{.refusal = std::move(why), .final = final, .generation = 0, .table = {std::move(refused)}});
}

}  // namespace troupe::swim
