// Runs one target under libFuzzer. Build it with --config=fuzz.
//   fuzz                                  lists the targets
//   fuzz TARGET [-FLAG=VALUE...] CORPUS   adds the seeds to the directory CORPUS, then fuzzes
//   fuzz TARGET FILE                      runs one input
#include <glog/logging.h>
#include <google/protobuf/message_lite.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "tests/fuzz/mutate.h"
#include "tests/fuzz/targets.h"

// Since release 22, Protobuf logs through Abseil.
#if GOOGLE_PROTOBUF_VERSION >= 4022000
#include "absl/log/globals.h"
static void SilenceProtobuf() { absl::SetMinLogLevel(absl::LogSeverityAtLeast::kFatal); }
#else
static void SilenceProtobuf() { google::protobuf::SetLogHandler(nullptr); }
#endif

extern "C" int LLVMFuzzerRunDriver(int* argc, char*** argv, int (*run)(const uint8_t* data, size_t size));
extern "C" size_t LLVMFuzzerMutate(uint8_t* data, size_t size, size_t max_size);

namespace {

const troupe::fuzz::Target* target = nullptr;

// libFuzzer reads this section as coverage, and reports it as "ft".
[[gnu::section("__libfuzzer_extra_counters"), gnu::used]] uint8_t block_counters[1 << 17];

std::vector<std::string> DefaultFlags() {
  return {// Inputs are short, so a large allocation means that a length in one was trusted.
          "-max_len=8192", "-malloc_limit_mb=64", "-timeout=60",
          // Seeds of different kinds may cover the same code until they are mutated.
          "-keep_seed=1",
          // Each of these would take more time than the slow targets do. Leaks are still reported at exit.
          "-entropic=0", "-detect_leaks=0"};
}

void MutateWithLibFuzzer(std::string& bytes) {
  const size_t size = bytes.size();
  bytes.resize(size + 64);
  bytes.resize(LLVMFuzzerMutate(reinterpret_cast<uint8_t*>(bytes.data()), size, bytes.size()));
}

void WriteSeeds(const std::filesystem::path& corpus) {
  int number = 0;
  for (const std::string& seed : target->seeds()) {
    CHECK(std::ofstream(corpus / absl::StrCat("seed-", number++), std::ios::binary) << seed)
        << "cannot write to " << corpus;
  }
}

}  // namespace

// GCC has no inline counters, and calls a hook in each basic block instead. libFuzzer's own hook refuses to work, so
// the linker's --wrap sends the calls here.
void CountBlock() asm("__wrap___sanitizer_cov_trace_pc");
void CountBlock() {
  const auto offset = reinterpret_cast<uintptr_t>(__builtin_return_address(0)) - reinterpret_cast<uintptr_t>(&target);
  uint8_t& counter = block_counters[(offset * 0x9E3779B97F4A7C15) >> 47];
  if (counter != UINT8_MAX) ++counter;
}

extern "C" size_t LLVMFuzzerCustomMutator(uint8_t* data, size_t size, size_t max_size, unsigned seed) {
  troupe::Random random(seed);
  if (!target->protobuf || size < target->header_bytes || random.PerMille(50)) {
    return LLVMFuzzerMutate(data, size, max_size);
  }
  std::string message(data + target->header_bytes, data + size);
  troupe::fuzz::MutateMessage(message, random, MutateWithLibFuzzer);
  if (target->header_bytes + message.size() > max_size) return size;
  std::copy(message.begin(), message.end(), data + target->header_bytes);
  return target->header_bytes + message.size();
}

int main(int argc, char** argv) {
  static const std::vector<troupe::fuzz::Target> targets = troupe::fuzz::AllTargets();
  for (const troupe::fuzz::Target& each : targets) {
    if (argc == 1) std::cout << each.name << "\n";
    if (argc > 1 && each.name == argv[1]) target = &each;
  }
  if (argc == 1) return 0;
  if (target == nullptr) {
    std::cerr << "error: there is no target " << argv[1] << "; run without arguments to list them\n";
    return 2;
  }
  FLAGS_minloglevel = google::FATAL;
  FLAGS_logtostderr = true;
  SilenceProtobuf();
  if (std::filesystem::is_directory(argv[argc - 1])) WriteSeeds(argv[argc - 1]);
  std::vector<std::string> defaults = DefaultFlags();
  std::vector<char*> arguments = {argv[0]};
  for (std::string& flag : defaults) arguments.push_back(flag.data());
  arguments.insert(arguments.end(), argv + 2, argv + argc + 1);
  argc = static_cast<int>(arguments.size()) - 1;
  argv = arguments.data();
  return LLVMFuzzerRunDriver(&argc, &argv, [](const uint8_t* data, size_t size) {
    target->run(std::string(data, data + size));
    return 0;
  });
}
