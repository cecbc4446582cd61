#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

#include "stream_decoder.h"
#include "truss/tool/output.h"
#include "truss/tool/report.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/fields.h"
#include "truss/waltool/operation.h"

namespace truss::walctl {

/// How entries are shown.
struct EntryForm {
  bool live = false;     ///< what is committed is not known yet, and not said
  bool decoded = false;  ///< each entry comes with what a decoder says
  bool fields = false;   ///< the protobuf fields instead of the operation in words
  tool::Values values = tool::Values::kShown;
  bool effects = false;  ///< each entry comes with an Effect
};

/// What an entry did to one key.
struct Effect {
  std::int64_t revision = 0;  ///< 0: none, or not known
  std::string value;          ///< as shown
};

/// Prints entries as they come: text a line each, JSON an object a line; a table at the end.
class EntryOutput {
 public:
  EntryOutput(tool::Format format, std::ostream& out, const EntryForm& form);
  /// \param decoded  what a --stream-decoder says, null without one
  void add(const waltool::LogEntry& entry, const waltool::Operation& operation,
           const Decoded* decoded = nullptr, const Effect* effect = nullptr);
  /// Prints what is held back.
  void flush();
  void finish();

 private:
  std::string text_of(const waltool::LogEntry& entry, const waltool::Operation& operation) const;
  void add_json(const waltool::LogEntry& entry, const waltool::Operation& operation,
                const Decoded* decoded, const Effect* effect);

  const tool::Format format_;
  std::ostream& out_;
  const EntryForm form_;
  std::string held_;
  tool::Table table_;
};

}  // namespace truss::walctl
