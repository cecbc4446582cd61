// Encodes and decodes an append of 16 entries, with the handwritten codec and with generated code.
// Both begin and end with raft's own entries, whose data the log, the WAL and the peers share. The
// argument is the size of an entry in bytes.
#include <benchmark/benchmark.h>

#include "truss/proto/raft.pb.h"
#include "truss/raft/codec.h"

namespace truss::raft {
namespace {

Message append_of(const benchmark::State& state) {
  Message append;
  const std::string data(static_cast<std::size_t>(state.range(0)), 'x');
  for (std::uint64_t i = 0; i < 16; ++i) {
    append.entries.push_back({Term(3), Index(1'000'000 + i), {}, SharedBytes::copy(data)});
  }
  return append;
}

void handwritten(benchmark::State& state) {
  const Message append = append_of(state);
  std::string wire;
  while (state.KeepRunning()) {
    wire.clear();
    encode(append, MessageForm::k36, wire);
    auto received = decode_message(wire);
    benchmark::DoNotOptimize(received);
  }
}

/// The generated messages are reused, so that they allocate nothing.
void generated(benchmark::State& state) {
  const Message append = append_of(state);
  std::string wire;
  raftpb::Message sent, parsed;
  while (state.KeepRunning()) {
    sent.Clear();
    for (const Entry& entry : append.entries) {
      raftpb::Entry& copy = *sent.add_entries();
      copy.set_type(raftpb::EntryNormal);
      copy.set_term(entry.term.value());
      copy.set_index(entry.index.value());
      copy.mutable_data()->assign(entry.data.view());
    }
    if (!sent.SerializeToString(&wire) || !parsed.ParseFromString(wire))
      state.SkipWithError("malformed");
    Message received;
    for (const raftpb::Entry& entry : parsed.entries()) {
      received.entries.push_back(
          {Term(entry.term()), Index(entry.index()), {}, SharedBytes::copy(entry.data())});
    }
    benchmark::DoNotOptimize(received);
  }
}

BENCHMARK(handwritten)->Arg(256)->Arg(16 << 10);
BENCHMARK(generated)->Arg(256)->Arg(16 << 10);

}  // namespace
}  // namespace truss::raft

BENCHMARK_MAIN();
