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
#include "truss/waltool/readable_requests.h"

namespace truss::walctl {

/// How entries are shown.
struct EntryForm {
  bool live = false;                      ///< what is committed is not known yet, and not said
  bool decoded = false;                   ///< each entry comes with what a decoder says
  bool fields = false;                    ///< the protobuf fields instead of the operation in words
  bool effects = false;                   ///< each entry comes with an Effect
  std::vector<std::string> prefixes{""};  ///< of the keys whose objects --objects prints
  /// If not 0, the text has labelled columns, and is wrapped to a terminal of this width.
  std::size_t terminal_columns = 0;
  const waltool::EntryEffects* revisions = nullptr;  ///< fills the terminal's column REVISION
};

/// What an entry did to one key.
struct Effect {
  std::int64_t revision = 0;  ///< 0: none, or not known
  std::string value;          ///< as shown
  ByteView key;
  std::optional<ByteView> before;  ///< the previous value, if it is known
  std::optional<ByteView> after;   ///< set if the changed fields are to be listed
};

/// Prints entries as they come: text a line each, JSON an object a line.
class EntryOutput {
 public:
  EntryOutput(tool::Format format, std::ostream& out, waltool::ReadableRequests& requests,
              const EntryForm& form);
  /// \param decoded  what a --stream-decoder says, null without one
  void add(const waltool::LogEntry& entry, const waltool::Operation& operation,
           const Decoded* decoded = nullptr, const Effect* effect = nullptr);
  /// Prints what is held back.
  void flush();
  void finish();
  bool empty() const { return empty_; }

 private:
  std::string text_of(const waltool::LogEntry& entry, const waltool::Operation& operation) const;
  /// Returns the changed fields and the whole objects, if the user has asked for them.
  std::string details(const waltool::Operation& operation, const Effect* effect) const;
  void add_for_terminal(const waltool::LogEntry& entry, const waltool::Operation& operation);
  void add_json(const waltool::LogEntry& entry, const waltool::Operation& operation,
                const Decoded* decoded, const Effect* effect);

  const tool::Format format_;
  std::ostream& out_;
  waltool::ReadableRequests& requests_;
  const display::ValueDisplay& shown_;
  const EntryForm form_;
  bool empty_ = true;
  bool has_titles_ = false;
  std::string held_;
  tool::TableStream table_;
};

}  // namespace truss::walctl
