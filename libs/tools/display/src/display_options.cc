#include "truss/display/display_options.h"

#include <ostream>
#include <set>

namespace truss::display {

void DisplayOptions::add_to(tool::Command& command) {
  command
      .add(
          {"--pretty",
           "",
           "summarize Kubernetes objects, without the contents of Secrets, and spell out "
           "transactions; this is the default on a terminal, where --pretty=false prints the bytes",
           &pretty_,
           {},
           tool::Hint::kNone,
           ""})
      .flag("--objects",
            "print all fields of Kubernetes and JSON objects, including the contents of Secrets; "
            "implies --pretty",
            &objects_)
      .option("--descriptors", "FILE",
              "print protobuf fields with the names from this descriptor set (protoc "
              "--include_imports -o FILE) instead of their numbers",
              &descriptors_, tool::Hint::kFile);
  const bool compares = command.has_option("changes");
  const std::string decoding =
      compares ? "--objects,--descriptors,--changes" : "--objects,--descriptors";
  command.ignores("--descriptors",
                  compares ? "without --objects or --changes" : "without --objects",
                  [this] { return !objects_ && !changes_; });
  if (command.has_option("redact")) command.ignores_with(decoding, "--redact");
  if (command.has_option("raw")) command.ignores_with("--pretty," + decoding, "--raw");
}

void DisplayOptions::add_with_changes_to(tool::Command& command) {
  add_to(command.flag("--changes",
                      "list the fields that changed in Kubernetes and JSON objects, without the "
                      "contents of Secrets; implies --pretty",
                      &changes_));
}

Result<ValueDisplay> DisplayOptions::open(const tool::Session& session, tool::Console& console,
                                          bool redact) const {
  constexpr std::uint64_t kMaxDescriptorBytes = 64U << 20;
  const bool pretty = pretty_ && (console.out_is_tty || tool::was_given("--pretty"));
  ValueDisplay out{tool::values_if(redact), pretty || objects_ || changes_, objects_, changes_,
                   session.format() == tool::Format::kTable};
  if (!pretty_ && out.readable)
    console.err << program_ << ": warning: --pretty=false has no effect with "
                << (objects_ ? "--objects\n" : "--changes\n");
  const bool named = !descriptors_.empty();
  if (named) {
    auto parsed =
        read_file(session.files, descriptors_, kMaxDescriptorBytes).and_then(parse_descriptors);
    if (!parsed) {
      return fail(Code::kInvalidArgument,
                  "--descriptors " + printable(descriptors_) + ": " + parsed.error().message +
                      "; create the file with protoc --include_imports -o FILE");
    }
    out.descriptors = *std::move(parsed);
  }
  // Report unnamed fields once without --descriptors, and otherwise once for each of up to 20
  // types.
  out.on_numbered = [&console, named, program = program_,
                     seen = std::set<std::string>()](const std::string& type) mutable {
    if (seen.size() >= (named ? 20U : 1U) || !seen.insert(type).second) return;
    console.err
        << program << ": "
        << (named ? "no message in the descriptor set matches " + type +
                        ", so its fields are shown by number\n"
                  : "protobuf fields are shown by number; --descriptors FILE gives them names\n");
  };
  return out;
}

}  // namespace truss::display
